// The page of a game: its settings as form fields, next to the run that they produce.

import { html, render, useEffect, useRef, useState } from "preact";
import { data } from "data";
import { GONE, Shown, post, useRuns } from "play";

/** The number of seeds that one request runs. */
const AT_ONCE = 50;

const isSame = (one, other) => JSON.stringify(one) === JSON.stringify(other);

/** Returns the changes in the syntax of `--set`, one per line. */
const linesOf = (changed) => changed.map(([key, value]) => `${key}=${JSON.stringify(value)}`).join("\n");

/** The form field that suits the type of a value. */
const Field = ({ id, value, choices, change }) => {
  const choose = (now, set) => html`<select id=${id} value=${String(now)} onChange=${(it) => set(it.target.value)}>
    ${[...new Set([...choices, String(now)])].map((one) => html`<option key=${one} value=${one}>${one}</option>`)}
  </select>`;
  // A field yields a string, but a numeric setting such as acks=1 must stay a number.
  const alike = (text) => (typeof value === "number" && text !== "" && !isNaN(text) ? +text : text);
  if (typeof value === "boolean") {
    return html`<input id=${id} type="checkbox" checked=${value} onChange=${(it) => change(it.target.checked)} />`;
  }
  if (Array.isArray(value) && choices.length) {
    return html`<span>
      ${value.map((one, at) => html`<span key=${at}>${choose(one, (now) => change(value.with(at, now)))}</span>`)}
    </span>`;
  }
  if (choices.length) return choose(value, (text) => change(alike(text)));
  const type = typeof value === "number" ? "number" : "text";
  return html`<input id=${id} type=${type} value=${value} onInput=${(it) => change(alike(it.target.value))} />`;
};

/** `producers.shop.config.acks` is `acks` of `producers.shop`. */
const partsOf = (key) => {
  const [kind, name, ...rest] = key.split(".");
  return [`${kind}.${name}`, rest.join(".").replace(/^config\./, "")];
};

const Settings = ({ values, set }) => {
  const groups = Map.groupBy(data.settings, ({ key }) => partsOf(key)[0]);
  return [...groups].map(([of, settings]) => {
    const [kind, name] = of.split(".");
    return html`<fieldset key=${of}>
      <legend>${kind.replace(/s$/, "")} <b>${name}</b></legend>
      ${settings.map(({ key, value, choices, meaning }) => {
        const isChanged = !isSame(values[key], value);
        return html`<div class="field ${isChanged ? "changed" : ""}" key=${key} title=${meaning}>
          <label for=${key}>${partsOf(key)[1]}</label>
          <${Field} id=${key} value=${values[key]} choices=${choices} change=${(now) => set(key, now)} />
          ${isChanged && html`<button onClick=${() => set(key, value)}>undo</button>`}
        </div>`;
      })}
    </fieldset>`;
  });
};

/** Runs all seeds, up to the first that fails. */
const Judge = ({ lines, isAllowed, show }) => {
  const [progress, setProgress] = useState("");
  const [isRunning, setRunning] = useState(false);
  const generation = useRef(0);
  useEffect(() => {
    generation.current += 1;
    setProgress("");
  }, [lines]);
  const judge = async () => {
    const number = generation.current;
    for (let from = data.first; from <= data.last; from += AT_ONCE) {
      const upto = Math.min(from + AT_ONCE - 1, data.last);
      setProgress(html`seeds ${from} to ${upto} of ${data.last} …`);
      const response = await post(`/seeds?first=${from}&last=${upto}`, lines);
      if (generation.current !== number) return;
      if (!response?.ok) return setProgress(response ? await response.text() : GONE);
      const failed = await response.json();
      if (failed.length) {
        const [{ seed, why }] = failed;
        return setProgress(html`<b class="wrong">✗ Seed ${seed} fails.</b>${" "}
          <button onClick=${() => show(seed)}>Show it</button><pre>${why}</pre>`);
      }
    }
    return setProgress(html`<b class="won">✓ All seeds hold: you have won.</b>`);
  };
  const start = () => {
    setRunning(true);
    judge().finally(() => setRunning(false));
  };
  return html`<div class="judge">
    <button class="next" disabled=${!isAllowed || isRunning} onClick=${start}>Run all seeds</button>
    <div aria-live="polite">${progress}</div>
  </div>`;
};

const App = () => {
  const [values, setValues] = useState(Object.fromEntries(data.settings.map(({ key, value }) => [key, value])));
  const set = (key, value) => setValues((now) => ({ ...now, [key]: value }));
  const changed = data.settings.filter(({ key, value }) => !isSame(values[key], value)).map(({ key }) => [key, values[key]]);
  const lines = linesOf(changed);
  const { page, problems, state, run } = useRuns(lines, "");
  const isAllowed = changed.length <= data.changes && !problems.length;
  return html`<main class="play">
    <section class="game">
      <h1>${data.title}</h1>
      <p>${data.summary}</p>
      <p>
        Every seed from ${data.first} to ${data.last} must end as expected. You have changed${" "}
        <b class=${changed.length > data.changes ? "wrong" : ""}>${changed.length} of ${data.changes}</b> settings.
      </p>
      <output aria-live="polite" class="dim">${state}</output>
      <${Judge} ...${{ lines, isAllowed }} show=${run} />
      <ul class="problems">${problems.map((problem, index) => html`<li key=${index} class="wrong">${problem.message}${problem.help && `: ${problem.help}`}</li>`)}</ul>
      <${Settings} ...${{ values, set }} />
    </section>
    <${Shown} page=${page} />
  </main>`;
};

render(html`<${App} />`, document.getElementById("page"));
