// Faults against outputs. The rows continue in as many tables side by side as the width allows.

import { html } from "preact";
import { Sign, TONES, address, columnName, consequence, count, report, toneOf, useWidth } from "report";

const { columns, rows } = report.matrix;
const hasPrograms = new Set(columns.map((it) => it.of)).size > 1;

/** The widths that a fault's title and a cell need in tables side by side, in pixels. */
const [TITLE, CELL] = [245, 68];
/** Below this width a table scrolls sideways. */
const NARROWEST = 150 + columns.length * CELL;

const SYMPTOMS = {
  loss: "lost", stall: "stalls", blocked: "stops", "blocked-by-null": "stops", "blocked-by-rejection": "stops", hang: "hangs",
  uncommitted: "lags", duplicate: "twice", "repeated-input": "twice", reorder: "order", unmet: "unmet", "wrong-value": "wrong",
};

/** A violation without a finding has no severity of its own, so it takes that of the check. */
const toneOfCell = ({ status, findings }) =>
  toneOf(report.findings[findings[0]] ?? { status, severity: status === "violated" && report.result !== "pass" ? "failure" : null });

const Cell = ({ cell, row, column }) => {
  const tone = toneOfCell(cell);
  const [sign, meaning] = TONES[tone];
  const findings = cell.findings.map((it) => report.findings[it]);
  if (findings.length === 0) return html`<td><span class="cell ${tone}" role="img" title=${meaning}>${sign}</span></td>`;
  const word = tone === "unknown" ? "unsure" : (SYMPTOMS[findings[0].symptom] ?? "crash");
  const titles = findings.map((it) => `${it.title}: ${consequence(it)}`).join("\n");
  const label = `${word}: ${rows[row].title}, ${columnName(columns[column])}. ${titles}`;
  return html`<td>
    <a class="cell ${tone}" href=${address(cell.findings[0], { row, column })} title=${titles} aria-label=${label}>
      ${sign} ${word}${findings.length > 1 && html`<small> +${findings.length - 1}</small>`}
    </a>
  </td>`;
};

const Row = ({ row }) => {
  const { title, faults, planned, tried, untried, cells } = rows[row];
  const isBlank = tried === 0 && cells.every((it) => it.status === "not-checked");
  const about = [title, faults.length > 0 && `--only ${faults}`, `${tried} of ${count(planned, "round")}`, untried];
  return html`<tr class=${isBlank ? "dim" : ""}>
    <th scope="row" title=${about.filter(Boolean).join("\n")}>
      ${tried > 0 && tried < planned && html`<small class="untried">${tried}/${planned}</small>`}${title}
    </th>
    ${isBlank
      ? html`<td colspan=${columns.length} title=${untried}>
          <span class="cell ${planned ? "untried" : ""}">${planned ? "not tried" : "no target"}</span>
        </td>`
      : cells.map((cell, column) => html`<${Cell} ...${{ cell, row, column }} />`)}
  </tr>`;
};

/** Divides the rows into at most `parts` tables of about the same height. A table is a list of groups: `[name, rows]`. */
const divide = (parts) => {
  const isFirst = (row) => rows[row].group !== rows[row - 1]?.group;
  // A heading takes a line, and a long title wraps.
  const ends = d3.cumsum(rows, (it, row) => isFirst(row) + (it.title.length > 38 ? 1.6 : 1));
  const tables = d3.group(rows.keys(), (row) => Math.floor(((ends[row] - 0.5) * parts) / ends.at(-1)), (row) => rows[row].group);
  return [...tables.values()].map((groups) => [...groups].map(([name, own]) => [isFirst(own[0]) ? name : `${name}, continued`, own]));
};

/** The head of a table also names its first group. */
const Table = ({ groups, cell }) => html`<table style=${{ minWidth: NARROWEST }}>
  <thead>
    <tr>
      <th scope="col" class="group">${groups[0][0]}</th>
      ${columns.map(
        (it) => html`<th scope="col" style=${{ width: cell }} title="${it.of}: ${it.output ?? "claims about no single output"}">
          ${hasPrograms && it.output && html`<small>${it.of}</small>`}<span>${columnName(it).replace(/[/._]/g, "$&\u200b")}</span>
        </th>`,
      )}
    </tr>
  </thead>
  ${groups.map(
    ([name, members], place) => html`<tbody>
      ${place > 0 && html`<tr><th scope="rowgroup" class="group">${name}</th></tr>`}
      ${members.map((row) => html`<${Row} key=${row} row=${row} />`)}
    </tbody>`,
  )}
</table>`;

export const Matrix = () => {
  const [element, width] = useWidth();
  const parts = Math.max(1, Math.floor(width / (TITLE + columns.length * CELL)));
  const cell = Math.min(Math.max((width / parts - 330) / columns.length, CELL), 150);
  const used = new Set(rows.filter((it) => it.tried > 0).flatMap((it) => it.cells.map(toneOfCell)));
  return html`<section class="card matrix">
    <header>
      <h2>Faults against outputs</h2>
      ${Object.entries(TONES).map(([tone, [, meaning]]) => used.has(tone) && html`<span><${Sign} tone=${tone} /> ${meaning}</span>`)}
      ${rows.some((it) => it.tried > 0 && it.tried < it.planned) && html`<span><small class="untried">1/2</small> rounds tried</span>`}
    </header>
    <div ref=${element} class="panels ${width < NARROWEST ? "scrolls" : ""}" style="--parts: ${parts}">
      ${divide(parts).map((groups) => html`<${Table} ...${{ groups, cell }} />`)}
    </div>
  </section>`;
};
