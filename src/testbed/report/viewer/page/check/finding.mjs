// One finding: its evidence beside the programs' log, and the state of its trial at the chosen event.

import { html, useLayoutEffect, useMemo, useRef, useState } from "preact";
import { data } from "data";
import { Picture, Story } from "events";
import { Sign, address, columnName, consequence, count, report, toneOf } from "report";
import { Run } from "run";
import { Tables } from "tables";
import { seconds } from "time";

/** A terminal's escape sequences, other control characters, and those that reverse the direction of text. */
const CONTROLS = /\x1b\[[0-?]*[ -/]*[@-~]|[\x00-\x08\x0b-\x1f\x7f\u202a-\u202e\u2066-\u2069]/g;

const plain = (text) => text.replace(CONTROLS, "");

/** Calls the action that has the name of a pressed key. */
const useKeys = (actions) =>
  useLayoutEffect(() => {
    const press = (it) => !(it.altKey || it.ctrlKey || it.metaKey || it.shiftKey) && actions[it.key]?.();
    addEventListener("keydown", press);
    return () => removeEventListener("keydown", press);
  });

/** Returns a reference for a box that scrolls to its `.now` whenever `moment` changes. */
const useFollowing = (moment) => {
  const box = useRef(null);
  useLayoutEffect(() => {
    const now = box.current?.querySelector(".now");
    if (now) box.current.scrollTop = now.offsetTop - box.current.clientHeight * 0.7;
  }, [moment]);
  return box;
};

const Log = ({ run, event }) => {
  const box = useFollowing(event);
  const { printed, totals } = run;
  const line = ([index, text]) => {
    const [at, lane] = run.events[index];
    return html`<li key=${index}><time>${seconds(at)}</time><span class="dim">${run.lanes[lane]}</span><samp>${plain(text)}</samp></li>`;
  };
  const lines = useMemo(() => printed.map(line), [run]);
  const past = printed.findLastIndex(([index]) => index <= event) + 1;
  const now = html`<li key="now" class="now">${seconds(run.events[event][0])}</li>`;
  return html`<section class="card log">
    <header>
      <h2>What the programs printed</h2>
      ${printed.length < totals.printed && html`<span>${count(printed.length, "line")} of ${totals.printed.toLocaleString("en")}; replay with --logs for all</span>`}
    </header>
    ${printed.length > 0
      ? html`<ol ref=${box} tabindex="0" aria-label="Log">${[...lines.slice(0, past), now, ...lines.slice(past)]}</ol>`
      : html`<p class="dim">Nothing, in this trial.</p>`}
  </section>`;
};

/** The lines of the program's own code at the moment of the finding, and the whole stack of that thread. */
const Where = ({ location }) => html`<section class="card where">
  <header><h2>Where</h2><span>${plain(location.what)}, at ${location.at.toFixed(3)}s</span></header>
  <div class="beside">
    <ol aria-label="Own code">
      ${location.code.map(
        ({ file, line, function: name, source }) => html`<li><b>${file}:${line}</b> in ${plain(name)}<pre>${plain(source)}</pre></li>`,
      )}
    </ol>
    <ol tabindex="0" aria-label="Stack">${location.stack.map((frame) => html`<li><samp>${plain(frame)}</samp></li>`)}</ol>
  </div>
</section>`;

/** `start` is the event that the address names, if any. `link` returns the address of an event. `named` is the affected record. */
const Trial = ({ run, start, link, named }) => {
  const [event, setEvent] = useState(run.events[start] ? start : run.scenes[run.opens][0]);
  const [all, setAll] = useState(false);
  const box = useFollowing(event);
  const go = (to) => {
    if (to === undefined) return;
    setEvent(to);
    // Steps add nothing to the history, so that the back button returns to the matrix.
    history.replaceState(null, "", link(to));
  };
  const stops = run.scenes.map(([at]) => at);
  const [earlier, later] = [d3.max(stops.filter((it) => it < event)), d3.min(stops.filter((it) => it > event))];
  useKeys({ ArrowLeft: () => go(earlier), ArrowRight: () => go(later) });
  // What follows from an event, such as that a record counts as processed, is recorded after it at the same instant.
  let settled = event;
  while (run.events[settled + 1]?.[0] === run.events[event][0]) settled += 1;
  const kept = Object.keys(run.events).length;
  return html`
    ${run.result.escapes?.map((why) => html`<p class="notice allowed"><b>This trial cannot be repeated exactly:</b> ${why}</p>`)}
    <div class="beside">
      <section class="card evidence">
        <header>
          <h2>${run.hasEvidence ? "Evidence" : "Steps of the trial"}</h2>
          <button aria-disabled=${`${earlier === undefined}`} aria-keyshortcuts="ArrowLeft" onClick=${() => go(earlier)}>← earlier</button>
          <button aria-disabled=${`${later === undefined}`} aria-keyshortcuts="ArrowRight" onClick=${() => go(later)}>later →</button>
        </header>
        <ol ref=${box}>
          ${run.scenes.map(
            ([at, says]) => html`<li>
              <button class=${at === event ? "now" : ""} aria-current=${at === event ? "step" : "false"} onClick=${() => go(at)}>
                <time>${seconds(run.events[at][0])}</time><span>${plain(says)}</span>
              </button>
            </li>`,
          )}
        </ol>
      </section>
      <${Log} ...${{ run, event }} />
    </div>
    <section class="card state">
      <header aria-live="polite"><h2>Partitions at ${seconds(run.events[event][0])}</h2><span>${plain(run.says(event))}</span></header>
      <${Tables} ...${{ run, named }} event=${settled} height=${190} />
    </section>
    <section class="card">
      <header>
        <h2>Timeline</h2>
        ${kept < run.totals.events && html`<span>${count(kept, "event")} of ${run.totals.events.toLocaleString("en")}; replay with --html for all</span>`}
        <label><input type="checkbox" checked=${all} onChange=${(it) => setAll(it.target.checked)} /> single events and messages</label>
      </header>
      <${Picture} ...${{ run, event, all, go }} />
      <${Story} ...${{ run, event, all, go }} />
    </section>
    <footer>${run.head.engine}, trace ${run.result.digest}</footer>
  `;
};

const Command = ({ command }) => {
  const [label, setLabel] = useState("copy");
  const copy = () => navigator.clipboard.writeText(command).then(() => setLabel("copied"), () => setLabel("not copied"));
  return html`<code>${command}</code> ${navigator.clipboard && html`<button aria-live="polite" onClick=${copy}>${label}</button>`}`;
};

const Fact = ({ name, children }) => (children ? html`<dt>${name}</dt><dd>${children}</dd>` : null);

/** Says which cell led here, because a finding has one trial for all of its cells, and a cell may have several findings. */
const FromCell = ({ index, row, column }) => {
  const { title, cells } = report.matrix.rows[row];
  const others = cells[column].findings.filter((it) => it !== index);
  return html`${title}, ${columnName(report.matrix.columns[column])}.
    ${report.findings[index].under.join() !== title && html` <span class="dim">One trial stands for all faults with this finding.</span>`}
    ${others.map((it) => html` Also: <a href=${address(it, { row, column })}>${report.findings[it].title}</a>.`)}`;
};

export const FindingView = ({ index, row, column, event }) => {
  const finding = report.findings[index];
  const run = useMemo(() => data.runs[index] && new Run({ ...data.runs[index], name: finding.title }), []);
  const cell = report.matrix.rows[row]?.cells[column]?.findings.includes(index) && { row, column };
  const named = finding.violation?.match(/[\w.-]+-\d+@\d+/)?.[0];
  useKeys({ Escape: () => (location.hash = "overview") });
  return html`<article class="detail ${toneOf(finding)}">
    <nav>
      <a href="#overview" aria-keyshortcuts="Escape">← Check of ${report.name}</a>
      ${index > 0 && html`<a href=${address(index - 1)}>previous</a>`}
      <span class="dim">finding ${index + 1} of ${report.findings.length}</span>
      ${index + 1 < report.findings.length && html`<a href=${address(index + 1)}>next</a>`}
    </nav>
    <header class="result">
      <${Sign} tone=${toneOf(finding)} />
      <div>
        <h1 tabindex="-1">${finding.title}</h1>
        <p>${finding.violation}</p>
      </div>
      <span class="tag ${finding.severity}">${consequence(finding)}</span>
    </header>
    <dl class="card">
      <${Fact} name="Accepted">${finding.reason}<//>
      <${Fact} name=${finding.status === "unknown" ? "Why" : "Remedy"}>${finding.advice && html`<b>${finding.advice}</b>`}<//>
      <${Fact} name="Seen under">${finding.under.join(", ")}; in ${count(finding.rounds, "round")}<//>
      <${Fact} name="Not tried alone">${finding.seen_with?.join(", ")}<//>
      <${Fact} name="Chosen cell">${cell && html`<${FromCell} ...${{ index, row, column }} />`}<//>
      <${Fact} name="This trial">${finding.trigger}<//>
      <${Fact} name="Replay">${finding.command && html`<${Command} command=${finding.command} />`}<//>
    </dl>
    ${finding.location && html`<${Where} location=${finding.location} />`}
    ${!run?.hasEvidence && finding.evidence.length > 0 &&
    html`<section class="card recorded"><h2>Evidence from the check</h2><pre>${plain(finding.evidence.join("\n"))}</pre></section>`}
    ${run?.result.passed && html`<p class="notice allowed"><b>Warning:</b> the trial was run again for this page, and did not fail that time.</p>`}
    ${run
      ? html`<${Trial} ...${{ run, named }} start=${event} link=${(to) => address(index, { ...cell, event: to })} />`
      : html`<p class="dim">This page has no recording of the trial.${finding.command && " To step through it, replay it with --html."}</p>`}
  </article>`;
};
