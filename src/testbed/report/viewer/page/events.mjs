// The events of a run, as a picture and as a list.

import { html, useEffect, useRef } from "preact";
import { t } from "data";
import { seconds } from "time";
import { Timeline } from "timeline";

export const Picture = ({ run, event, all, go }) => {
  const canvas = useRef(null);
  const timeline = useRef(null);
  useEffect(() => {
    const made = new Timeline(canvas.current, run, go);
    timeline.current = made;
    made.show({ all, event });
    const redraw = () => {
      made.resize();
      made.draw();
    };
    const observer = new ResizeObserver(redraw);
    observer.observe(canvas.current.parentElement);
    // The canvas must be redrawn when the colour scheme changes, and for printing.
    const media = ["(prefers-color-scheme: dark)", "print"].map((query) => matchMedia(query));
    media.forEach((one) => one.addEventListener("change", redraw));
    return () => {
      observer.disconnect();
      media.forEach((one) => one.removeEventListener("change", redraw));
    };
  }, [run]);
  useEffect(() => timeline.current.show({ all, event }), [run, all, event]);
  const label = t("Timeline of the run {}. The list below has the same information as text.", run.name);
  return html`<div class="picture"><canvas ref=${canvas} role="img" aria-label=${label}></canvas></div>`;
};

/** The timeline as the terminal shows it, or every event. */
export const Story = ({ run, event, all, go }) => {
  const list = useRef(null);
  const lines = all
    ? run.events.flatMap(([at], index) => [[index, at, run.says(index)]])
    : run.timeline.map(([index, at, , lane, word, text]) => [index, at, lane === null && word && text ? `${word}: ${text}` : `${run.lanes[lane] ?? ""} ${word} ${text}`]);
  const now = lines.findLastIndex(([index]) => index <= event);
  // The full list is long, so only the events near the current one are rendered.
  const from = all ? Math.max(0, now - 60) : 0;
  const shown = all ? lines.slice(from, now + 60) : lines;
  useEffect(() => {
    const [box, line] = [list.current, list.current.querySelector(".now")];
    if (line) box.scrollTop = line.offsetTop - box.offsetTop - box.clientHeight / 2;
  }, [event, run, all]);
  return html`<ol class="event-list" ref=${list}>
    ${shown.map(
      ([index, at, text], place) => html`<li key=${index}>
        <button class=${from + place === now ? "now" : ""} onClick=${() => go(index)}>
          <time>${seconds(at)}</time> ${text}
        </button>
      </li>`,
    )}
  </ol>`;
};
