// One key moment, sized for a projector: large tables, a caption, and navigation.

import { html, useEffect, useState } from "preact";
import { data, t } from "data";
import { Tables } from "tables";
import { seconds } from "time";
import { Finding } from "verdicts";

/** The height of the title, the summary and the caption, in pixels. */
const AROUND = 340;

/** The link to the next lesson of a book. */
const NEXT = document.querySelector("a[rel=next]");

const useHeight = () => {
  const [height, setHeight] = useState(innerHeight);
  useEffect(() => {
    const resize = () => setHeight(innerHeight);
    addEventListener("resize", resize);
    return () => removeEventListener("resize", resize);
  }, []);
  return height;
};

/** The lesson's question, shown before the result. */
export const Question = ({ predict: { ask, options, answer }, chosen, choose }) => {
  return html`<div class="question">
    <p>${ask}</p>
    <ol>
      ${options.map((option, index) => {
        const isRight = index + 1 === answer;
        const sign = chosen === index + 1 || (chosen && isRight) ? (isRight ? "right" : "wrong") : "";
        return html`<li key=${index}><button class=${sign} onClick=${() => choose(index + 1)}>${option}${{ right: " ✓", wrong: " ✗" }[sign]}</button></li>`;
      })}
    </ol>
  </div>`;
};

/** Returns the text below the picture, and its kind. */
const textOf = (run, event, scene) => {
  const [at, says] = run.scenes[scene];
  const isLast = scene === run.scenes.length - 1;
  if (at !== event) return [run.says(event), ""];
  if (scene === 0) return [run.about ?? "", "summary"];
  const takeaway = event < run.narrationEnd && data.takeaway;
  if (isLast) return [says || takeaway || t("The run has ended."), says ? "bad" : "takeaway"];
  return [says, ""];
};

/** Long captions get a smaller font, so that the tables keep their space. */
const sizeOf = (text) => {
  const length = [...text].reduce((sum, sign) => sum + (sign > "\u2e80" ? 1.8 : 1), 0);
  return length < 130 ? "" : length < 230 ? "long" : "longer";
};

export const hasQuestion = (run) => Boolean(data.predict) && run.name === "base" && run.narrationEnd > 0;

/** True if the question takes the place of this event. */
export const asksAt = (run, event) => hasQuestion(run) && event === run.scenes[0][0];

export const Scenes = ({ run, event, go, answer, setAnswer }) => {
  const height = useHeight();
  const scene = run.sceneAt(event);
  const isHere = run.scenes[scene][0] === event;
  const last = run.scenes.length - 1;
  const to = (index) => go(run.scenes[Math.min(Math.max(index, 0), last)][0]);
  const asks = asksAt(run, event);
  // The summary and the finding would give away the answer.
  const [text, kind] = asks && !answer ? [t("What do you think?"), ""] : textOf(run, event, scene);
  return html`<section class="scene">
    ${!asks && html`<${Finding} run=${run} />`}
    ${asks ? html`<${Question} predict=${data.predict} chosen=${answer} choose=${setAnswer} />` : html`<${Tables} ...${{ run, event, go }} hasOrders height=${height - AROUND} />`}
    <div class="foot">
      <p class="says ${kind} ${sizeOf(text)}" aria-live="polite">
        <time>${seconds(run.events[event][0])}</time> ${text}
        ${scene === last && !NEXT && data.nextCommand && html`${" "}${t("Next:")} <code>${data.nextCommand}</code>`}
      </p>
      <div class="moves">
        <button class="back" disabled=${scene === 0 && isHere} onClick=${() => to(isHere ? scene - 1 : scene)}>
          ← <span>${t("back")}</span>
        </button>
        ${scene === last && NEXT
          ? html`<a class="next" href=${NEXT.href}>${NEXT.textContent} →</a>`
          : html`<button class="next" disabled=${scene === last} onClick=${() => to(scene + 1)}>
              <span>${t("next")}</span> →
            </button>`}
        <ol class="dots">
          ${run.scenes.map(
            ([at], index) => html`<li key=${at}>
              <button
                class="${index === scene ? "now" : ""} ${index === run.opens ? "point" : ""}"
                aria-label=${t("moment {} of {}", index + 1, last + 1)}
                onClick=${() => to(index)}
              ></button>
            </li>`,
          )}
        </ol>
      </div>
    </div>
  </section>`;
};
