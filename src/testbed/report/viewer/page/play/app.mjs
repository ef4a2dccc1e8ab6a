// The page of `retrial play`: the cluster and its time, beside the scenario file that each click changes.

/** @import { Fault, Run, Session, View } from "./types.d.ts" */
import { html, render, useEffect, useState } from "preact";
import { t } from "data";
// @ts-expect-error The type checker takes this for the module of Node.js.
import { Story } from "events";
import { Editor, FileActions } from "file";
import { GoTo, focus, isTextField, useKeys } from "keys";
import { Cards, Exercise, LanguageSwitch, Narration } from "lesson";
import { Player, useClock } from "player";
import { RecordStory } from "record";
import { Question } from "scenes";
import { useSession } from "session";
import { Settings } from "settings";
import { Stage } from "stage";
import { seconds } from "time";
import { Verdicts } from "verdicts";

const MILLISECOND = 1e6;

/** @type {(props: { session: Session, run: Run, view: View }) => unknown} */
const Playground = ({ session, run, view }) => {
  const clock = useClock(run);
  const [chosen, choose] = useState(/** @type {string | null} */ (null));
  const record = run.records.find(({ name }) => name === chosen);
  const go = (/** @type {number} */ event) => clock.go(run.events[event][0]);
  const judged = session.shown?.judged;
  useEffect(() => void (judged && go(run.scenes[run.opens][0])), [judged]);
  // A later step would postpone the repair of all faults, which is a part of the past by then.
  const repair = run.events[run.cluster.heal][0];
  const last = Math.ceil(repair / MILLISECOND) - 2;
  const inject = (/** @type {Fault} */ fault) => {
    // The picture is about to change, so the student has not seen what the click would apply to.
    if (session.isBusy) return;
    const at = Math.max(Math.min(Math.ceil(clock.time / MILLISECOND), last), 0);
    const [[kind, keys]] = Object.entries(fault);
    clock.go((at + 0.1) * MILLISECOND);
    session.edit({ [kind]: { at: `${at / 1000}s`, ...keys } });
  };
  useKeys(({ key, target, ctrlKey, metaKey, altKey }) => {
    if (ctrlKey || metaKey || altKey) return undefined;
    if (isTextField(target)) return key === "Escape" ? () => focus(".player button") : undefined;
    const usesArrows = target instanceof Element && target.matches("select, [type=radio]");
    const moves = { ArrowRight: () => clock.step(1), ArrowLeft: () => clock.step(-1), PageDown: () => clock.skip(1), PageUp: () => clock.skip(-1) };
    return { " ": clock.toggle, "/": () => focus(".goto input"), ...(!usesArrows && moves) }[key];
  });
  const mayInject = session.problems.length === 0 && (view.exercise?.hasSteps ?? true);
  const hint = clock.time < repair
    ? t("Click the name of a machine, or the dot on a link, to inject a fault at this time.")
    : t("Faults can be injected only until {}. A click goes back to that time.", seconds(last * MILLISECOND));
  const faultTime = Math.min(clock.time, (last + 0.1) * MILLISECOND);
  return html`<div class="playground">
      <${Cards} run=${run} />
      <div class="transport">
        <div class="bar"><${Player} ...${{ run, clock }} /><${GoTo} ...${{ run, view, choose }} /></div>
        <${Narration} ...${{ run, view, clock }} />
      </div>
      <${Stage} ...${{ run, clock, faultTime, chosen, choose }} inject=${mayInject ? inject : undefined} mayAddMembers=${!view.exercise} />
      <p class="dim help">${mayInject && hint} ${t("Click a record to see its story. Space plays and pauses; ← and → step.")}</p>
      ${record && html`<${RecordStory} ...${{ record, go }} event=${clock.event} close=${() => choose(null)} />`}
    </div>
    <div class="columns">
      <section><h2>${t("What happened")}</h2><${Story} ...${{ run, go }} event=${clock.event} all=${false} /></section>
      <section><h2>${t("Verdicts and their evidence")}</h2><${Verdicts} ...${{ run, go }} event=${clock.event} /></section>
    </div>`;
};

const App = () => {
  const session = useSession();
  const { view, shown, text, saved, earlier, isBusy } = session;
  const [answer, setAnswer] = useState(0);
  const [hasAsked, setAsked] = useState(false);
  useKeys(({ key, target, ctrlKey, metaKey, shiftKey }) => {
    /** @type {Record<string, () => void>} */
    const history = isTextField(target) ? {} : { z: shiftKey ? session.redo : session.undo, y: session.redo };
    return ctrlKey || metaKey ? { ...history, s: () => session.save() }[key.toLowerCase()] : undefined;
  });
  useEffect(() => {
    const warn = (/** @type {Event} */ leaving) => text !== saved && leaving.preventDefault();
    addEventListener("beforeunload", warn);
    return () => removeEventListener("beforeunload", warn);
  }, [text !== saved]);
  // The title and the file would give away the answer. Whether the question still fits the file is known once that has run.
  const isAsWritten = (shown?.run.narrationEnd ?? 1) > 0;
  const isAsking = !hasAsked && earlier.length === 0 && view?.predict && isAsWritten;
  document.title = isAsking ? t("Make a prediction") : (view?.title ?? "retrial play");
  if (!view && isBusy && earlier.length === 0 && session.problems.length === 0) return null;
  if (isAsking) {
    return html`<main class="asking">
      <${LanguageSwitch} session=${session} />
      ${(shown || !isBusy) && html`<${Question} predict=${view.predict} chosen=${answer} choose=${setAnswer} />`}
      <button class=${answer ? "primary" : ""} onClick=${() => setAsked(true)}>${answer ? t("See it happen") : t("Skip the question")}</button>
    </main>`;
  }
  return html`<main class="play ${isBusy ? "busy" : ""}">
    <div class="top">
      <header><h1>${view?.title}</h1><${LanguageSwitch} session=${session} /></header>
      ${view?.summary && isAsWritten && html`<p class="summary">${view.summary}</p>`}
    </div>
    ${view && shown && html`<${Playground} ...${{ session, view }} run=${shown.run} />`}
    <aside>
      <div class="controls ${view && !view.exercise && view.controls.length > 3 ? "many" : ""}">
        ${view?.exercise && html`<${Exercise} ...${{ session, view }} hints=${view.exercise.hints} />`}
        <${Settings} controls=${view?.controls ?? []} session=${session} />
        <${FileActions} session=${session} />
      </div>
      <${Editor} session=${session} />
    </aside>
  </main>`;
};

render(html`<${App} />`, document.getElementById("page"));
