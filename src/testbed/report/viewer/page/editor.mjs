// The page of `retrial play`: a scenario's text, next to the run that it produces.

import { html, render, useEffect, useRef, useState } from "preact";
import { data } from "data";
import { GONE, Shown, post, useRuns } from "play";

/** The text with its line numbers. Lines with errors are marked. */
const Editor = ({ text, change, problems, area }) => {
  const numbers = useRef(null);
  const bad = new Set(problems.map((problem) => problem.line));
  const scroll = (event) => (numbers.current.scrollTop = event.target.scrollTop);
  return html`<div class="editor">
    <ol ref=${numbers} aria-hidden="true">
      ${text.split("\n").map((_, index) => html`<li key=${index} class=${bad.has(index + 1) ? "bad" : ""}>${index + 1}</li>`)}
    </ol>
    <textarea ref=${area} aria-label="Scenario text" spellcheck="false" wrap="off" value=${text}
      onInput=${(event) => change(event.target.value)} onScroll=${scroll}></textarea>
  </div>`;
};

/** The errors in the text. A click moves the cursor to the error. */
const Problems = ({ text, problems, area }) => {
  const go = ({ line, column }) => {
    const lines = text.split("\n");
    // Columns count code points, but JavaScript strings are indexed by UTF-16 code units.
    const inside = [...lines[line - 1]].slice(0, column - 1).join("");
    const place = [...lines.slice(0, line - 1), inside].join("\n").length;
    area.current.focus();
    area.current.setSelectionRange(place, place);
  };
  return html`<ul class="problems">
    ${problems.map(
      (problem, index) => html`<li key=${index}>
        <button onClick=${() => go(problem)}>line ${problem.line}: ${problem.message}</button>
        ${problem.help && html`<p class="dim">${problem.help}</p>`}
      </li>`,
    )}
  </ul>`;
};

const App = () => {
  const [text, setText] = useState(data.text);
  const [saved, setSaved] = useState(data.text);
  const { page, problems, state, say } = useRuns(text, data.text);
  const area = useRef(null);
  const save = async () => {
    const response = await post("/save", JSON.stringify([saved, text]));
    if (response?.ok) setSaved(text);
    else say(response ? await response.text() : GONE);
  };
  useEffect(() => {
    const press = (event) => {
      if (!(event.ctrlKey || event.metaKey) || event.key !== "s") return;
      event.preventDefault();
      save();
    };
    document.addEventListener("keydown", press);
    return () => document.removeEventListener("keydown", press);
  });
  return html`<main class="play">
    <section>
      <nav>
        <b>${data.file}</b>
        <button disabled=${text === saved} onClick=${save}>Save</button>
        <button disabled=${text === data.text} onClick=${() => setText(data.text)}>Revert</button>
        <output aria-live="polite">${state}</output>
      </nav>
      <${Problems} ...${{ text, problems, area }} />
      <${Editor} ...${{ text, problems, area }} change=${setText} />
    </section>
    <${Shown} page=${page} />
  </main>`;
};

render(html`<${App} />`, document.getElementById("page"));
