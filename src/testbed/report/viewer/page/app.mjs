// The page: one run, its current event, and below that the details of the run.

import { html, render, useEffect, useMemo, useState } from "preact";
import { data, t } from "data";
import { Picture, Story } from "events";
import { Run } from "run";
import { Scenes, asksAt, hasQuestion } from "scenes";
import { Tables } from "tables";
import { seconds } from "time";
import { Finding, Verdicts } from "verdicts";

const runs = data.runs.map((one) => new Run(one));

/** Returns the event of the key moment of a run. */
const keyMoment = (run) => run.scenes[run.opens][0];

/** The output of the real programs, with the time and the machine of each line. */
const Output = ({ run }) => {
  const width = Math.max(...run.lanes.map((lane) => lane.length));
  const lines = run.printed.map(([event, line]) => {
    const [at, lane] = run.events[event];
    return `${seconds(at).padStart(10)}  ${run.lanes[lane].padEnd(width)}  ${line}`;
  });
  return html`<section class="output">
    <h2>${t("What the programs printed")}</h2>
    <pre tabindex="0">${lines.join("\n")}</pre>
  </section>`;
};

/** A second run for comparison, at its own key moment. */
const Other = ({ other }) => html`<section class="other">
  <h2>${other.name}</h2>
  <p>${other.about}</p>
  <${Finding} run=${other} />
  <${Tables} run=${other} event=${keyMoment(other)} height=${innerHeight * 0.6} />
  <${Verdicts} run=${other} event=${-1} go=${() => {}} />
</section>`;

const help = () => [
  t("This is a recording of one run of a simulated Kafka cluster, not an illustration. Press → to go forward, ← to go back, and Home to go to the start."),
  t("Each partition has a row for each replica, and one for each group that reads it. A cell shows which record it holds; click it for the story of that record. Below the partitions is the timeline of the whole run, with a lane for each machine; idle periods are compressed. Click an event to go to it. Hold Shift and scroll to zoom the timeline, and drag to pan."),
];

const App = () => {
  const [chosen, setChosen] = useState(0);
  const [beside, setBeside] = useState(-1);
  const [all, setAll] = useState(false);
  const run = runs[chosen];
  const [event, go] = useState(hasQuestion(run) ? run.scenes[0][0] : keyMoment(run));
  const [answer, setAnswer] = useState(0);
  // The title, the names of the variants and the details of the run would give away the answer.
  const isAsking = asksAt(run, event) && !answer;
  const title = isAsking ? t("Make a prediction") : data.title;
  document.title = title;

  useEffect(() => {
    const scene = (now) => run.sceneAt(now);
    const at = (index) => run.scenes[Math.min(Math.max(index, 0), run.scenes.length - 1)][0];
    const next = (now) => at(scene(now) + 1);
    const back = (now) => (run.scenes[scene(now)][0] < now ? at(scene(now)) : at(scene(now) - 1));
    // A presentation remote sends PageDown and PageUp.
    const moves = { ArrowRight: next, PageDown: next, ArrowLeft: back, PageUp: back, Home: () => at(0), End: () => at(Infinity) };
    const press = (pressed) => {
      const isTyping = pressed.target.matches?.("select, input");
      if (isTyping || pressed.altKey || pressed.ctrlKey || pressed.metaKey || !moves[pressed.key]) return;
      pressed.preventDefault();
      go(moves[pressed.key]);
    };
    document.addEventListener("keydown", press);
    return () => document.removeEventListener("keydown", press);
  }, [run]);

  const choose = (index) => {
    setChosen(index);
    if (index === beside) setBeside(-1);
    go(keyMoment(runs[index]));
  };
  // The output may be long, and does not change with the moment.
  const output = useMemo(() => run.printed.length > 0 && html`<${Output} run=${run} />`, [run]);
  const name = (one) => (one.name === "base" ? t("the base scenario") : one.name);
  const options = runs.map((one, index) => html`<option key=${index} value=${index}>${name(one)}</option>`);
  return html`<main>
    <header>
      <h1>${title}</h1>
      ${!isAsking && runs.length > 1 &&
      html`<label>${t("Run")} <select value=${chosen} onChange=${(it) => choose(+it.target.value)}>${options}</select></label>`}
    </header>
    <${Scenes} ...${{ run, event, go, answer, setAnswer }} />
    ${!isAsking && html`<div class="closer">
      <${Picture} ...${{ run, event, all, go }} />
      <div class="columns">
        <section>
          <h2>${t("What happened")}</h2>
          <label><input type="checkbox" checked=${all} onChange=${(it) => setAll(it.target.checked)} /> ${t("all events and messages")}</label>
          <${Story} ...${{ run, event, all, go }} />
        </section>
        <section>
          <h2>${t("Verdicts")}</h2>
          <${Verdicts} ...${{ run, event, go }} />
        </section>
      </div>
      ${output}
      <div class="about">
        ${run.about && html`<p>${run.about}</p>`}
        <details><summary>${t("How to read this page")}</summary>${help().map((text) => html`<p key=${text}>${text}</p>`)}</details>
        ${runs.length > 1 &&
        html`<label>${t("Show another run below:")} <select value=${beside} onChange=${(it) => setBeside(+it.target.value)}>
          <option value="-1">${t("none")}</option>
          ${options.filter((_, index) => index !== chosen)}
        </select></label>`}
      </div>
      ${beside >= 0 && html`<${Other} other=${runs[beside]} />`}
      <footer>
        <p>${run.result.escapes ? t("To try again:") : t("To reproduce this run:")} <code>${run.result.reproduce}</code></p>
        ${run.result.escapes?.map((why) => html`<p>${t("It cannot be repeated exactly: {}", why)}</p>`)}
        ${run.result.unsupported?.map((call) => html`<p>${call}</p>`)}
        ${run.result.stuck?.map((how) => html`<p>${how}</p>`)}
        <p>${t("{}, trace {}", run.head.engine, run.result.digest)}</p>
      </footer>
    </div>`}
  </main>`;
};

render(html`<${App} />`, document.getElementById("page"));
