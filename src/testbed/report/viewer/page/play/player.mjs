// The time of the picture: playing, pausing and dragging it.

import { html, useEffect, useMemo, useState } from "preact";
import { foldedScale, seconds } from "time";

/** How far the time moves in a second, in the units of its scale. A gap of a millisecond has two, and one of a second eleven. */
const SPEEDS = { slow: 5, normal: 14, fast: 50 };

/** The number of knots above which the scale leaves some out. */
const KNOTS = 4000;

/** Returns the clock of a run. Its time is in virtual nanoseconds, and stays as it is when another run takes the place of this one. */
export const useClock = (run) => {
  const moments = useMemo(() => {
    const ofRecords = run.records.flatMap(({ story }) => story.map(([, at]) => at));
    return [...new Set([...ofRecords, ...run.timeline.map(([, at]) => at)])].sort((a, b) => a - b);
  }, [run]);
  const scale = useMemo(() => foldedScale(moments, run.end, undefined, KNOTS), [run]);
  // The picture begins when the partitions exist.
  const [wanted, setTime] = useState(run.events[run.changes.find(([, , row, cells]) => row !== null && cells)?.[0] ?? 0][0]);
  const [isPlaying, setPlaying] = useState(false);
  const [speed, setSpeed] = useState("normal");
  const time = Math.min(wanted, run.end);
  useEffect(() => {
    if (!isPlaying) return;
    let [frame, last] = [0, performance.now()];
    const advance = (now) => {
      const step = (SPEEDS[speed] * Math.max(now - last, 0)) / 1000;
      last = now;
      setTime((before) => Math.min(scale.invert(scale(before) + step), run.end));
      frame = requestAnimationFrame(advance);
    };
    frame = requestAnimationFrame(advance);
    return () => cancelAnimationFrame(frame);
  }, [isPlaying, speed, scale]);
  useEffect(() => void (time >= run.end && setPlaying(false)), [time, run]);
  const go = (to) => {
    setPlaying(false);
    setTime(to);
  };
  const toggle = () => {
    if (time >= run.end) setTime(0);
    setPlaying(!isPlaying);
  };
  const step = (by) => go(by > 0 ? (moments.find((at) => at > time) ?? run.end) : (moments.findLast((at) => at < time) ?? 0));
  return { time, event: run.eventAt(time), scale, isPlaying, speed, setSpeed, go, toggle, step };
};

export const Player = ({ run, clock }) => {
  const { time, scale, isPlaying, speed, setSpeed, go, toggle, step } = clock;
  const end = scale(run.end);
  const faults = [...run.steps.values()].filter(({ action }) => action !== "note");
  const press = (pressed) => {
    const by = { ArrowRight: 1, ArrowLeft: -1 }[pressed.key];
    if (!by) return;
    pressed.preventDefault();
    step(by);
  };
  return html`<div class="player">
    <button class="primary" onClick=${toggle}>${isPlaying ? "⏸ Pause" : "▶ Play"}</button>
    <div class="track">
      ${faults.map(({ event, at, action }) => html`<button key=${event} style="left: ${(100 * scale(at)) / end}%"
        title="${seconds(at)} ${action}" aria-label="Go to ${action}" onClick=${() => go(at)}>▼</button>`)}
      <input type="range" aria-label="Time" aria-valuetext=${seconds(time)} min="0" max=${end} step="any" value=${scale(time)}
        onInput=${(moved) => go(scale.invert(+moved.target.value))} onKeyDown=${press} />
    </div>
    <time>${seconds(time)}</time>
    <select aria-label="Speed" value=${speed} onChange=${(changed) => setSpeed(changed.target.value)}>
      ${Object.keys(SPEEDS).map((name) => html`<option key=${name} value=${name}>${name}</option>`)}
    </select>
  </div>`;
};
