// The report of a check, and what its views share: tones, addresses and small components.

import { html, useLayoutEffect, useRef, useState } from "preact";
import { data } from "data";

export const { report } = data;

/** Each tone has a sign and a name, so that nothing is told by colour alone. */
export const TONES = {
  holds: ["✓", "holds"],
  failure: ["✗", "fails the check"],
  allowed: ["!", "allowed"],
  accepted: ["≈", "accepted"],
  unknown: ["?", "could not be judged"],
  "not-checked": ["–", "nothing to judge"],
};

/** Returns the tone of a claim or a finding. */
export const toneOf = ({ status, severity }) => {
  if (status === "violated" || status === "crashed") return severity ?? "allowed";
  return status === "not-checked" && severity === "failure" ? "unknown" : status;
};

/** Says what a finding means for the result. */
export const consequence = ({ severity }) => TONES[severity][1];

export const Sign = ({ tone }) => html`<span class="sign ${tone}" role="img" aria-label=${TONES[tone][1]}>${TONES[tone][0]}</span>`;

/** Returns the tone of an output's delivery semantics: red only if something that happened to it fails the check. */
export const toneOfOutput = ({ of, name, verdict }) => {
  if (verdict === "exactly-once") return "holds";
  if (verdict === "unknown" || verdict === "not-judged") return "unknown";
  if (["best-effort", "diverted", "state"].includes(verdict)) return "not-checked";
  const column = report.matrix.columns.findIndex((it) => it.of === of && it.output === name);
  const tones = report.matrix.rows.flatMap((row) => row.cells[column]?.findings ?? []).map((it) => toneOf(report.findings[it]));
  const worst = ["failure", "accepted"].find((it) => tones.includes(it));
  if (verdict === "at-least-once") return worst ?? "holds";
  return worst ?? (report.result === "pass" || tones.includes("allowed") ? "allowed" : "failure");
};

export const count = (number, noun) => `${number.toLocaleString("en")} ${noun}${number === 1 ? "" : "s"}`;

export const columnName = ({ of, output }) => output ?? `${of} itself`;

/** Returns the address of a finding. `more` may have the `row` and `column` of a cell, and an `event`. */
export const address = (finding, more) => `#${new URLSearchParams({ finding: finding + 1, ...more })}`;

/** Returns a reference for an element, and that element's width in pixels. */
export const useWidth = () => {
  const element = useRef(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    // A hidden view keeps its layout, and with that the link to which the focus returns.
    const measure = () => setWidth((last) => element.current.clientWidth || last);
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    observer.observe(element.current);
    measure();
    return () => observer.disconnect();
  }, []);
  return [element, width];
};
