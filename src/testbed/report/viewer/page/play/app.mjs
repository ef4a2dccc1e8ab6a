// The page of `retrial play`: the cluster and its time, beside the scenario file that each click changes.

import { html, render, useEffect, useState } from "preact";
import { data, t } from "data";
import { Story } from "events";
import { Panel } from "panel";
import { Player, useClock } from "player";
import { RecordStory } from "record";
import { Question } from "scenes";
import { useSession } from "session";
import { Stage } from "stage";
import { Verdicts } from "verdicts";

const MILLISECOND = 1e6;

/** For each verdict on a delivery guarantee: its tone and its sign. */
const VERDICTS = { holds: ["good", "✓"], violated: ["bad", "✗"], unknown: ["doubt", "?"] };

/** What each verdict means, in plain words. */
const MEANINGS = {
  "at least once": { holds: "no record is lost", violated: "records are lost" },
  "at most once": { holds: "no result is duplicated", violated: "results are duplicated" },
  "in order": { holds: "per partition and key", violated: "records are reordered" },
};

const Semantics = ({ run }) => html`<section class="semantics" aria-live="polite" aria-label="Verdicts on the whole run">
  ${run.semantics.map(([name, verdict]) => {
    const [tone, sign] = VERDICTS[verdict];
    return html`<p key=${name} class=${tone}><b>${sign} ${name}: ${verdict}</b><span>${MEANINGS[name][verdict] ?? "this run does not show it"}</span></p>`;
  })}
  <p class="outcome"><span>At the end of this run:</span> ${run.finding.join(" ")}</p>
</section>`;

/** Returns what has just happened to a record or a machine. */
const latest = (run, event) => {
  const ofRecords = run.records.flatMap(({ label, story }) => {
    const [id, , text, machine, detail] = story.findLast(([id]) => id <= event) ?? [];
    return text ? [[id, `${label}: ${t(text, machine, detail)}.`]] : [];
  });
  // Longer lines sum up what is still to come.
  const line = run.timeline.findLast(([id, at, until]) => id <= event && at === until);
  const ofMachines = line ? [[line[0], `${run.lanes[line[3]] ?? ""} ${line[4]} ${line[5]}`]] : [];
  return d3.greatest([...ofRecords, ...ofMachines], ([id]) => id)?.[1] ?? "The cluster starts.";
};

/** Returns the comment on the last step. That of a lesson is true only until its file is changed. */
const narration = (run, event, isOriginal) => {
  if (event >= run.cluster.heal) return "The time for faults is over. Retrial has repaired them all, and lets the clients finish. A click now takes effect just before that.";
  const fired = [...run.steps.keys()].findLast((step) => step <= event);
  return isOriginal ? run.scenes.find(([at, , isNarration]) => isNarration && at >= fired)?.[1] : "";
};

const Playground = ({ session }) => {
  const { run, exercise, text } = session.shown;
  const clock = useClock(run);
  const [chosen, choose] = useState(null);
  const record = run.records.find(({ name }) => name === chosen);
  const go = (event) => clock.go(run.events[event][0]);
  const inject = (edit) => {
    // A later step would postpone the repair of all faults, which is a part of the past by then.
    const last = Math.floor(run.events[run.cluster.heal][0] / MILLISECOND);
    const at = Math.min(Math.ceil(clock.time / MILLISECOND), last);
    const [[kind, keys]] = Object.entries(edit);
    clock.go((at + 0.1) * MILLISECOND);
    session.edit({ [kind]: { at: `${at / 1000}s`, ...keys } });
  };
  useEffect(() => {
    const press = (pressed) => {
      if (pressed.target.matches("input, select, textarea, [role=menuitem]") || pressed.ctrlKey || pressed.metaKey || pressed.altKey) return;
      const toggle = pressed.target.matches("button, summary") ? undefined : clock.toggle;
      const action = { " ": toggle, ArrowRight: () => clock.step(1), ArrowLeft: () => clock.step(-1) }[pressed.key];
      if (action) pressed.preventDefault();
      action?.();
    };
    document.addEventListener("keydown", press);
    return () => document.removeEventListener("keydown", press);
  });
  const mayInject = session.problems.length === 0 && (exercise?.hasSteps ?? true);
  return html`<${Semantics} run=${run} />
    <div class="transport">
      <${Player} ...${{ run, clock }} />
      <p class="latest">${latest(run, clock.event)}</p>
      <p class="narration">${narration(run, clock.event, text === data.file.text)}</p>
    </div>
    <${Stage} ...${{ run, clock, chosen, choose }} inject=${mayInject ? inject : undefined} mayAddMembers=${!exercise} />
    <p class="dim">
      ${mayInject && "Click the name of a machine, or a line between two, to inject a fault at the current time. "}Click a record to see its
      story. Space plays and pauses; ← and → step.
    </p>
    ${record && html`<${RecordStory} ...${{ record, go }} event=${clock.event} close=${() => choose(null)} />`}
    <div class="columns">
      <section><h2>What happened</h2><${Story} ...${{ run, go }} event=${clock.event} all=${false} /></section>
      <section><h2>Verdicts and their evidence</h2><${Verdicts} ...${{ run, go }} event=${clock.event} /></section>
    </div>`;
};

const App = () => {
  const session = useSession();
  const [answer, setAnswer] = useState(0);
  const [isAsking, setAsking] = useState(Boolean(data.predict) && !data.file.exists);
  useEffect(() => {
    const press = (pressed) => {
      const action = { s: session.save, z: pressed.target.matches("textarea, input") ? undefined : session.undo }[pressed.key];
      if (!(pressed.ctrlKey || pressed.metaKey) || !action) return;
      pressed.preventDefault();
      action();
    };
    document.addEventListener("keydown", press);
    return () => document.removeEventListener("keydown", press);
  }, []);
  const isUnsaved = session.text !== session.saved;
  useEffect(() => {
    const warn = (leaving) => isUnsaved && leaving.preventDefault();
    addEventListener("beforeunload", warn);
    return () => removeEventListener("beforeunload", warn);
  }, [isUnsaved]);
  // The title and the file would give away the answer.
  if (isAsking) {
    return html`<main class="asking">
      <${Question} chosen=${answer} choose=${setAnswer} />
      <button class=${answer ? "primary" : ""} onClick=${() => setAsking(false)}>${answer ? "See it happen" : "Skip the question"}</button>
    </main>`;
  }
  return html`<main class="play">
    <div>
      <header><h1>${data.title}</h1></header>
      ${data.summary && html`<p class="summary">${data.summary}</p>`}
      ${session.shown && html`<${Playground} session=${session} />`}
    </div>
    <${Panel} session=${session} />
  </main>`;
};

render(html`<${App} />`, document.getElementById("page"));
