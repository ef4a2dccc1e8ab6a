// The finding of a run and its verdicts, each with the events that prove it.

import { html } from "preact";
import { t } from "data";
import { seconds } from "time";

/** The result of the run in plain language, in the tone of its worst verdict. */
export const Finding = ({ run }) => {
  const [worst] = run.verdicts.length > 0 ? toneOf(run.verdicts[0]) : ["doubt"];
  const tone = worst === "good" && !run.result.passed ? "doubt" : worst;
  return html`<p class="finding ${tone}"><b>${run.finding.join(" ")}</b></p>`;
};

/** The violations of one cause. They are alike, so the first is shown and the others are counted. */
const Cause = ({ violations: [violation, ...rest], isFolded, event, go }) => html`<details class="violation" open=${!isFolded}>
  <summary>${t("{}.", violation.what)} <b>${t("Cause: {}", violation.cause)}</b></summary>
  <ol>
    ${violation.why.map(
      (why, index) =>
        html`<li key=${index}>
          <button class=${why.event === event ? "now" : ""} onClick=${() => go(why.event)}>
            <time>${seconds(why.at)}</time> ${why.says}
          </button>
        </li>`,
    )}
  </ol>
  ${rest.length > 0 && html`<p class="dim">${t("and {} more of this kind", rest.length)}</p>`}
  ${violation.remedy && html`<p class="remedy">→ ${violation.bug} ${violation.remedy}</p>`}
</details>`;

/** The tone of a result. A violation is never green, even if the scenario expects it. */
const toneOf = (one) => {
  if (one.verdict === "violated") return ["bad", "✗"];
  if (one.verdict === "unknown") return ["doubt", "?"];
  return one.met === false ? ["bad", "✗"] : ["good", "✓"];
};

/** A verdict or a fact. The evidence of a cause is folded if one of the `earlier` verdicts has shown that cause. */
const Result = ({ one, earlier = [], event, go }) => {
  const [tone, sign] = toneOf(one);
  const expected = one.met ? t("as this scenario expects") : one.expected && t("expected: {}", one.expected);
  const causes = [...new Set(one.violations.map((violation) => violation.cause))];
  const isShown = (cause) => earlier.some((other) => other.violations.some((violation) => violation.cause === cause));
  return html`<li class=${tone}>
    <b>${sign} ${one.guarantee ?? one.subject}</b> ${t("{}: {}", one.of, one.actual)}
    ${expected && html` <span class=${one.met ? "dim" : "wrong"}>(${expected})</span>`}
    ${causes.map((cause) => {
      const violations = one.violations.filter((violation) => violation.cause === cause);
      return html`<${Cause} key=${cause} isFolded=${isShown(cause)} ...${{ violations, event, go }} />`;
    })}
  </li>`;
};

export const Verdicts = ({ run, event, go }) => {
  const prominent = run.verdicts.filter((one) => one.prominent);
  const rest = run.verdicts.filter((one) => !one.prominent);
  return html`<ul class="verdicts">
      ${run.result.end !== "finished" && html`<li class="bad"><b>✗ ${run.result.end}</b></li>`}
      ${[...prominent, ...run.facts].map(
        (one, index) => html`<${Result} key=${index} earlier=${prominent.slice(0, index)} ...${{ one, event, go }} />`,
      )}
      ${run.result.unfired.map((what) => html`<li class="bad" key=${what}><b>✗ ${t("never fired:")}</b> ${what}</li>`)}
      ${run.result.problems.map((what) => html`<li class="bad" key=${what}><b>✗ ${what}</b></li>`)}
    </ul>
    ${rest.length > 0 &&
    html`<details>
      <summary>${t("Other guarantees that hold: {}", rest.length)}</summary>
      <ul class="verdicts">${rest.map((one, index) => html`<${Result} key=${index} one=${one} />`)}</ul>
    </details>`}`;
};
