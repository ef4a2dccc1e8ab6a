// The scenario file: its editor, its errors, and saving it.

/** @import { Input, Obstacle, Problem, Session } from "./types.d.ts" */
import { html, useEffect, useRef } from "preact";
import { data, t } from "data";

/** Splits off the table `[exercise]`, which has the solution, if it ends the file.
 * @type {(text: string) => [string, string]} */
const withoutHints = (text) => {
  const at = text.lastIndexOf("\n[");
  return text.startsWith("\n[exercise]", at) ? [text.slice(0, at), text.slice(at)] : [text, ""];
};

/** @type {(text: string, problem: Problem) => void} */
const showInEditor = (text, { line, column }) => {
  const lines = text.split("\n");
  // Columns count code points, but JavaScript strings are indexed by UTF-16 code units.
  const inside = [...(lines[line - 1] ?? "")].slice(0, column - 1).join("");
  const place = [...lines.slice(0, line - 1), inside].join("\n").length;
  const area = document.querySelector("textarea");
  area?.focus();
  area?.setSelectionRange(place, place);
};

/** Asks what to do about a file that was not saved. No answer loses the student's text.
 * @type {(props: { obstacle: Obstacle, session: Session }) => unknown} */
const SaveQuestion = ({ obstacle, session: { save, load, dismiss } }) => {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => box.current?.querySelector("button")?.focus(), [obstacle]);
  const isBroken = obstacle.result === "broken";
  return html`<div class="obstacle" role="alertdialog" aria-labelledby="obstacle" ref=${box}>
    <p id="obstacle">
      ${isBroken ? t("Not saved: this text has errors, and {} has none.", data.file.name) : t("Not saved: {} has changed on disk.", data.file.name)}
    </p>
    <button onClick=${() => save("as-copy")}>${t("Save as a new file")}</button>
    <button onClick=${() => (isBroken ? save("with-errors") : save(undefined, obstacle.text))}>${t("Replace it")}</button>
    ${!isBroken && html`<button onClick=${() => load(obstacle.text)}>${t("Load it (Undo brings this text back)")}</button>`}
    <button onClick=${dismiss}>${t("Cancel")}</button>
  </div>`;
};

/** The buttons of the file, and what keeps it from running or from being saved.
 * @type {(props: { session: Session }) => unknown} */
export const FileActions = ({ session }) => {
  const { text, saved, exists, earlier, later, problems, view, shown, isBusy, message, obstacle } = session;
  const status = isBusy ? t("Running …") : problems.length > 0 && shown ? t("The picture shows the last valid file.") : "";
  const mayRemove = view?.mayRemoveSteps && problems.length === 0 && (view.exercise?.hasSteps ?? true);
  return html`<div class="actions">
      <button disabled=${earlier.length === 0} onClick=${session.undo}>${t("Undo")}</button>
      <button disabled=${later.length === 0} onClick=${session.redo}>${t("Redo")}</button>
      <button disabled=${text === saved && exists} onClick=${() => session.save()}>${t("Save")}</button>
      ${mayRemove && html`<button onClick=${() => session.edit("remove-steps")}>${t("Remove all steps")}</button>`}
      <output aria-live="polite" aria-busy=${isBusy}>${message || status}</output>
    </div>
    ${obstacle && html`<${SaveQuestion} ...${{ obstacle, session }} />`}
    <ul class="problems" aria-live="polite">
      ${problems.map((problem, index) => html`<li key=${index}>
        <button onClick=${() => showInEditor(text, problem)}>✗ ${t("line {}: {}", problem.line, problem.message)}</button>
        ${problem.help && html`<p class="dim">${problem.help}</p>`}
      </li>`)}
    </ul>`;
};

/** @type {(props: { session: Session }) => unknown} */
export const Editor = ({ session }) => {
  const [text, hidden] = withoutHints(session.text);
  const area = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  // The first line that a click has changed is scrolled into view, and at first the clients are.
  useEffect(() => {
    const editor = area.current;
    if (!editor || document.activeElement === editor) return;
    const before = session.earlier.at(-1);
    const place = before ? text.split("").findIndex((letter, index) => letter !== before[index]) : text.indexOf("[producers");
    editor.value = text.slice(0, place < 0 ? text.length : place);
    const top = editor.scrollHeight - editor.clientHeight / 2;
    editor.value = text;
    editor.scrollTop = top;
  }, [text]);
  const result = session.shown?.text === session.text && session.shown.run.result;
  return html`<section class="file">
    <h2>${t("Scenario file")}</h2>
    <textarea ref=${area} aria-label=${t("Scenario file")} spellcheck="false" value=${text}
      onInput=${(/** @type {Input} */ { target }) => session.type(target.value + hidden)}></textarea>
    ${result && html`<p class="dim repeat">${t("After saving, this command repeats the run, with this trace:")} <code>${result.reproduce}</code> <code>${result.digest}</code></p>`}
  </section>`;
};
