// The time of the picture: playing, pausing and dragging it.

/** @import { Clock, Input, Run, Speed } from "./types.d.ts" */
import { html, useEffect, useMemo, useRef, useState } from "preact";
import { t } from "data";
import { foldedScale, seconds } from "time";

/** How far the time moves in a second, in the units of its scale. A gap of a millisecond has two, and one of a second eleven. */
const SPEEDS = { slow: 5, normal: 14, fast: 50 };

/** For how long the time stands still at a narration, in milliseconds for each of its bytes at the normal speed. */
const READING = 40;

/** The number of knots above which the scale leaves some out. */
const KNOTS = 4000;

/** Returns the sentences of the narration with their times.
 * @type {(run: Run) => { event: number, at: number, text: string }[]} */
export const narrationOf = (run) =>
  run.scenes.filter(([, , isNarration]) => isNarration).map(([event, text]) => ({ event, at: run.events[event][0], text }));

/** Returns the clock of a run. Its time is in virtual nanoseconds, and stays as it is when another run takes the place of this one.
 * @type {(run: Run) => Clock} */
export const useClock = (run) => {
  const narration = useMemo(() => narrationOf(run), [run]);
  const moments = useMemo(() => {
    const ofRecords = run.records.flatMap(({ story }) => story.map(([, at]) => at));
    return [...new Set([...ofRecords, ...run.timeline.map(([, at]) => at), ...narration.map(({ at }) => at)])].sort((a, b) => a - b);
  }, [run]);
  const scale = useMemo(() => foldedScale(moments, run.end, undefined, KNOTS), [run]);
  // The picture begins when the partitions exist.
  const created = run.changes.find(([, , row, cells]) => row !== null && cells)?.[0] ?? 0;
  const [wanted, setTime] = useState(Math.min(run.events[created][0], narration[0]?.at ?? Infinity));
  const [isPlaying, setPlaying] = useState(false);
  const [speed, setSpeed] = useState(/** @type {Speed} */ ("normal"));
  const time = Math.min(wanted, run.end);
  const current = useRef(time);
  current.current = time;
  useEffect(() => {
    if (!isPlaying) return;
    let [frame, last] = [0, performance.now()];
    /** @type {(now: number) => void} */
    const advance = (now) => {
      frame = requestAnimationFrame(advance);
      if (now <= last) return;
      const from = current.current;
      const to = Math.min(scale.invert(scale(from) + (SPEEDS[speed] * (now - last)) / 1000), run.end);
      const due = narration.find(({ at }) => from < at && at <= to);
      last = now + (due ? (new Blob([due.text]).size * READING * SPEEDS.normal) / SPEEDS[speed] : 0);
      setTime((current.current = due?.at ?? to));
    };
    frame = requestAnimationFrame(advance);
    return () => cancelAnimationFrame(frame);
  }, [isPlaying, speed, scale]);
  useEffect(() => void (time >= run.end && setPlaying(false)), [time, run]);
  /** @type {(to: number) => void} */
  const go = (to) => {
    setPlaying(false);
    setTime(Math.round(to));
  };
  const toggle = () => {
    if (time >= run.end) setTime(0);
    setPlaying(!isPlaying);
  };
  /** @type {(times: number[]) => (by: number) => void} */
  const among = (times) => (by) => go(by > 0 ? (times.find((at) => at > time) ?? run.end) : (times.findLast((at) => at < time) ?? 0));
  const skip = among(narration.map(({ at }) => at));
  return { time, event: run.eventAt(time), scale, isPlaying, speed, setSpeed, go, toggle, step: among(moments), skip };
};

/** @type {(props: { run: Run, clock: Clock }) => unknown} */
export const Player = ({ run, clock }) => {
  const { time, scale, isPlaying, speed, setSpeed, go, toggle } = clock;
  const end = scale(run.end);
  const faults = [...run.steps.values()].filter(({ action }) => action !== "note");
  const marks = [
    ...narrationOf(run).map(({ at }) => ({ at, kind: "told", sign: "●", text: t("narration") })),
    ...faults.map(({ at, action }) => ({ at, kind: "fault", sign: "▼", text: action })),
  ];
  const speeds = { slow: t("slow"), normal: t("normal"), fast: t("fast") };
  // A slider rounds its value, and so would stop short of the end.
  const drag = (/** @type {Input} */ { target }) => go(+target.value > end - 1e-3 ? run.end : scale.invert(+target.value));
  return html`<div class="player">
    <button class="primary" onClick=${toggle}>${isPlaying ? `⏸ ${t("Pause")}` : `▶ ${t("Play")}`}</button>
    <div class="track">
      ${marks.map(({ at, kind, sign, text }, index) => html`<button key=${index} class=${kind} tabindex="-1" style="left: ${(100 * scale(at)) / end}%"
        title="${seconds(at)} ${text}" aria-label="${seconds(at)} ${text}" onClick=${() => go(at)}>${sign}</button>`)}
      <input type="range" aria-label=${t("Time")} aria-valuetext=${seconds(time)} min="0" max=${end} step="any" value=${scale(time)} onInput=${drag} />
    </div>
    <time>${seconds(time)}</time>
    <select aria-label=${t("Speed")} value=${speed} onChange=${(/** @type {Input} */ { target }) => setSpeed(/** @type {Speed} */ (target.value))}>
      ${Object.entries(speeds).map(([value, name]) => html`<option key=${value} value=${value}>${name}</option>`)}
    </select>
  </div>`;
};
