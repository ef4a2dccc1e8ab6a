// What the page says about a run: its cards, its narration, and the task of an exercise.

/** @import { Clock, Run, Session, View } from "./types.d.ts" */
import { html, useState } from "preact";
import { data, t } from "data";
import { narrationOf } from "player";
import { seconds } from "time";

/** @type {(props: { run: Run }) => unknown} */
export const Cards = ({ run }) => {
  const looks = { holds: ["good", "✓", t("holds")], violated: ["bad", "✗", t("violated")], unknown: ["doubt", "?", t("unknown")] };
  return html`<section class="semantics" aria-live="polite" aria-label=${t("Verdicts on the whole run")}>
    ${run.cards.map(([name, verdict, meaning]) => {
      const [tone, sign, word] = looks[verdict];
      return html`<p key=${name} class=${tone}><b>${sign} ${t("{}: {}", name, word)}</b><span>${meaning}</span></p>`;
    })}
    <p class="outcome"><span>${t("At the end of this run:")}</span><b>${run.finding.join(" ")}</b></p>
  </section>`;
};

/** Returns what has just happened to a record or a machine.
 * @type {(run: Run, event: number) => string} */
const latest = (run, event) => {
  /** @type {[number, string][]} */
  const all = run.records.flatMap(({ label, story }) => {
    const last = story.findLast(([id, , , , , isCause]) => id <= event && !isCause);
    return last ? [[last[0], t("{}: {}", label, last[2])]] : [];
  });
  // Longer lines sum up what is still to come.
  const line = run.timeline.findLast(([id, at, until]) => id <= event && at === until);
  if (line) all.push([line[0], `${run.lanes[line[3] ?? -1] ?? ""} ${line[4]} ${line[5]}`]);
  return all.reduce((one, other) => (other[0] > one[0] ? other : one), [-1, t("The cluster starts.")])[1];
};

/** The links to what follows a lesson or an exercise. They keep the secret of the address, and the language.
 * @type {(props: { view: View }) => unknown} */
const Next = ({ view }) =>
  view.next.map(([text, number]) => html`${" "}<a key=${number} rel="next" href="/${location.pathname.split("/")[1]}/${number}/${location.search}">${text} →</a>`);

/** The last event, and the last sentences of the narration. At the end they give way to the conclusion.
 * @type {(props: { run: Run, view: View, clock: Clock }) => unknown} */
export const Narration = ({ run, view, clock: { event, time } }) => {
  const told = narrationOf(run).filter((sentence) => sentence.event <= event);
  const at = told.at(-1)?.at ?? 0;
  const sentences = told.filter((sentence) => sentence.at === at).map(({ text }) => text);
  const hasEnded = time >= run.end && !view.exercise;
  const text = () => {
    if (event >= run.narrationEnd) return html`<span class="dim">${t("You have changed this lesson, so its narration no longer applies.")}</span>`;
    if (hasEnded) return html`<b>${view.takeaway ?? t("The run has ended.")}</b>`;
    return sentences.length > 0 && html`<time>${seconds(at)}</time> <span>${sentences.join(" ")}</span>`;
  };
  const isNarrated = run.scenes.some(([, , isNarration]) => isNarration) || view.takeaway;
  return html`<p class="latest">${latest(run, event)}</p>
    <p class="narration ${isNarrated ? "tall" : ""}" aria-live="polite">${text()}${hasEnded && html`<${Next} view=${view} />`}</p>`;
};

/** @type {(props: { session: Session, view: View, hints: string[] }) => unknown} */
export const Exercise = ({ session: { shown, text, problems, isBusy, judge }, view, hints }) => {
  const [count, setCount] = useState(0);
  const result = () => {
    if (isBusy) return html`<span class="dim">${t("Running …")}</span>`;
    if (shown?.text !== text || !shown.judged) return "";
    const { isSolved, seed, seeds, feedback } = shown.judged;
    const head = seeds > 1 ? t("Solved, in all {} runs.", seeds) : t("Solved.");
    return isSolved
      ? html`<b class="won">✓ ${head}</b> ${feedback.join(" ")}<${Next} view=${view} />`
      : html`<b class="wrong">✗ ${t("Not solved yet.")}</b> ${feedback.join(" ")} ${t("The picture shows that run, with the seed {}.", seed)}`;
  };
  return html`<section class="exercise">
    <button class="primary" disabled=${problems.length > 0} onClick=${judge}>${t("Check my solution")}</button>
    ${" "}<button disabled=${count >= hints.length} onClick=${() => setCount(count + 1)}>${t("Show a hint")}</button>
    <p class="result" aria-live="polite">${result()}</p>
    <ol aria-live="polite">${hints.slice(0, count).map((hint) => html`<li key=${hint}>${hint}</li>`)}</ol>
  </section>`;
};

/** @type {(props: { session: Session }) => unknown} */
export const LanguageSwitch = ({ session }) =>
  html`<button class="language" lang=${data.words ? "en" : "zh"} onClick=${session.switchLanguage}>${data.words ? "English" : "中文"}</button>`;
