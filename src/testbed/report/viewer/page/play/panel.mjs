// Beside the picture: the task of an exercise, the settings, and the scenario file.

import { html, useEffect, useRef, useState } from "preact";
import { data } from "data";

/** `producers.shop.config.acks` is `shop: acks`. */
const labelOf = (key) => {
  const [, name, ...rest] = key.split(".");
  return `${name}: ${rest.join(".").replace(/^config\./, "").replace(/^app\.loop$/, "poll loop")}`;
};

/** Writes a list of steps as `poll → commit`. */
const shown = (value) => (value.startsWith("[") ? JSON.parse(value).join(" → ") : value || "default");

const Control = ({ control: { key, value, choices, meaning }, edit }) => {
  const set = (changed) => edit({ set: { key, value: changed.target.value } });
  const all = [...new Set([...choices, value])];
  // A list of steps is too long for a menu.
  if (value.startsWith("[")) {
    return html`<fieldset class="loops" title=${meaning}>
      <legend>${labelOf(key)}</legend>
      ${all.map((choice) => html`<label key=${choice}>
        <input type="radio" name=${key} value=${choice} checked=${choice === value} onChange=${set} />${shown(choice)}
      </label>`)}
    </fieldset>`;
  }
  return html`<label class="field" title=${meaning}>
    <span>${labelOf(key)}</span>
    ${choices.length > 0
      ? html`<select value=${value} onChange=${set}>
          ${all.map((choice) => html`<option key=${choice} value=${choice}>${shown(choice)}</option>`)}
        </select>`
      : html`<input key=${value} defaultValue=${value} placeholder="default" onChange=${set} />`}
  </label>`;
};

const Exercise = ({ session: { shown: { exercise }, judged, text, problems, judge } }) => {
  const [hints, setHints] = useState(0);
  const result = () => {
    if (judged?.text !== text) return "";
    if (!judged.seeds) return "Running …";
    if (judged.failure !== null) return html`<b class="wrong">✗ Not solved yet.</b> The picture shows a run that does not end as expected.`;
    return html`<b class="won">✓ Solved${judged.seeds > 1 ? `, in all ${judged.seeds} runs` : ""}.</b> ${exercise.takeaway}`;
  };
  return html`<section class="exercise">
    <button class="primary" disabled=${problems.length > 0} onClick=${judge}>Check my solution</button>
    ${" "}<button disabled=${hints === exercise.hints.length} onClick=${() => setHints(hints + 1)}>Show a hint</button>
    <p class="result" aria-live="polite">${result()}</p>
    <ol aria-live="polite">${exercise.hints.slice(0, hints).map((hint) => html`<li key=${hint}>${hint}</li>`)}</ol>
  </section>`;
};

/** The errors in the text. A click moves the cursor to the error. */
const Problems = ({ text, problems, area }) => {
  const go = ({ line, column }) => {
    const lines = text.split("\n");
    // Columns count code points, but JavaScript strings are indexed by UTF-16 code units.
    const inside = [...(lines[line - 1] ?? "")].slice(0, column - 1).join("");
    const place = [...lines.slice(0, line - 1), inside].join("\n").length;
    area.current.focus();
    area.current.setSelectionRange(place, place);
  };
  return html`<ul class="problems" aria-live="polite">
    ${problems.map(
      (problem, index) => html`<li key=${index}>
        <button onClick=${() => go(problem)}>✗ line ${problem.line}: ${problem.message}</button>
        ${problem.help && html`<p class="dim">${problem.help}</p>`}
      </li>`,
    )}
  </ul>`;
};

/** Splits off the table `[exercise]`, which has the solution, if it ends the file. */
const withoutHints = (text) => {
  const at = text.lastIndexOf("\n[");
  return text.startsWith("\n[exercise]", at) ? [text.slice(0, at), text.slice(at)] : [text, ""];
};

export const Panel = ({ session }) => {
  const { saved, earlier, problems, isBusy, message, shown: valid, edit, type, undo, save } = session;
  const [text, hidden] = withoutHints(session.text);
  const area = useRef(null);
  // The first line that a click has changed is scrolled into view, and at first the clients are.
  useEffect(() => {
    if (document.activeElement === area.current) return;
    const before = earlier.at(-1);
    const place = before ? text.split("").findIndex((letter, index) => letter !== before[index]) : text.indexOf("[producers");
    area.current.value = text.slice(0, place < 0 ? text.length : place);
    const top = area.current.scrollHeight - area.current.clientHeight / 2;
    area.current.value = text;
    area.current.scrollTop = top;
  }, [text]);
  const status = isBusy ? "Running …" : problems.length > 0 ? "The picture shows the last valid file." : "";
  return html`<aside>
    ${valid?.exercise && html`<${Exercise} session=${session} />`}
    ${valid?.controls.length > 0 && html`<h2>Settings</h2>`}
    ${valid?.controls.map((control) => html`<${Control} key=${control.key} ...${{ control, edit }} />`)}
    <h2>Scenario file</h2>
    <nav>
      <button disabled=${earlier.length === 0} onClick=${undo}>Undo</button>
      <button disabled=${session.text === saved && data.file.exists} onClick=${save}>Save</button>
      ${valid?.hasSteps && !valid.exercise && html`<button onClick=${() => edit("remove-faults")}>Remove all steps</button>`}
    </nav>
    <output aria-live="polite">${message || status}</output>
    <${Problems} ...${{ text, problems, area }} />
    <textarea ref=${area} aria-label="Scenario file" spellcheck="false" value=${text} onInput=${(typed) => type(typed.target.value + hidden)}></textarea>
    ${valid && html`<p class="dim repeat">After saving, <code>${valid.run.result.reproduce}</code> repeats this run, with the trace <code>${valid.run.result.digest}</code>.</p>`}
  </aside>`;
};
