// Partitions at one moment: a row for each replica, and for each group that reads it.

import { html, useLayoutEffect, useRef, useState } from "preact";
import { t } from "data";
import { RecordStory } from "record";

/** The sign below a cell's record, by cell letter. Each state that matters has one, so that none depends on its colour. */
const SIGNS = {
  C: "C", A: "A", k: "✓", x: "✗", s: "…", f: "✗", d: "…", u: "!", m: "✗", 1: "✓", w: "+", D: "≠", p: "=", l: "↶",
};

const isNumber = (letter) => letter >= "2" && letter <= "9";

const CLASSES = { " ": "empty", ".": "deleted", "-": "other", 1: "once" };

const classOf = (letter) => CLASSES[letter] ?? (isNumber(letter) ? "is-n" : `is-${letter}`);

const signOf = (letter) => (isNumber(letter) ? `${letter}×` : (SIGNS[letter] ?? ""));

const Cell = ({ letter, offset, text, record, meaning, isMark, isNamed, isChosen, isTabStop = true, choose }) => {
  const mark = isMark ? " mark" : "";
  if (letter === "~") return html`<td class="gap${mark}">⋯</td>`;
  const classes = `${classOf(letter)}${mark}${isNamed ? " named" : ""}${isChosen ? " chosen" : ""}`;
  if (!record) return html`<td class=${classes} title=${meaning}><i>${letter === "r" ? text : signOf(letter)}</i></td>`;
  const title = `${record.name}${offset === undefined ? "" : ` @${offset}`}${meaning ? `: ${meaning}` : ""}`;
  return html`<td class=${classes}>
    <button tabindex=${isTabStop ? null : -1} title=${title} aria-label=${title} onClick=${() => choose(record.name)}><b><small>${record.label[0]}</small>${record.label.slice(1)}</b><i>${signOf(letter)}</i></button>
  </td>`;
};

/** Rows that are labelled by their machine or group alone. */
const USUAL = new Set(["log", "processed"]);

const nameOf = ({ of, what, kind }) => (USUAL.has(kind) ? of : `${of} ${what}`.trim());

/** The kinds of row that show the work of a group. It remains true while a member is down. */
const OF_GROUPS = { processed: true, effects: true };

/** The most records that an order shows. */
const IN_ORDER = 54;

/** The last records that a group has processed until `event`, in the order in which it has done so. */
export const Order = ({ run, cells, event, isTabStop, chosen, choose }) => {
  const done = cells.filter(([at]) => at <= event);
  return html`<table class="strip order"><tbody><tr>
    ${done.length > IN_ORDER && html`<td class="gap">⋯</td>`}
    ${done.slice(-IN_ORDER).map(([at, index, letter]) => {
      const record = run.records[index];
      return html`<${Cell} key=${at} meaning=${run.meanings[letter]} isChosen=${record.name === chosen} ...${{ letter, record, isTabStop, choose }} />`;
    })}
  </tr></tbody></table>`;
};

/** The offsets above the rows of a partition. */
export const Offsets = ({ columns }) => html`<tr class="offsets">
  <th scope="row">${t("offset")}</th>
  ${columns.map((offset, at) => html`<td key=${at}>${offset}</td>`)}
</tr>`;

/** One row of cells. `chosen` is the name of the record whose story is shown, and `choose` sets it. */
export const Row = ({ run, row, name, columns, isNamed, isTabStop, chosen, choose }) => {
  const { cells, texts, note, isUp, committed, records } = row;
  const found = columns.findIndex((column) => column !== null && column >= committed);
  const mark = committed === null ? -1 : found < 0 ? columns.length : found;
  return html`<tr class=${isUp ? "" : row.kind in OF_GROUPS ? "stopped" : "down"}>
    <th scope="row">${name}</th>
    ${columns.map((offset, at) => {
      const record = run.records[records[at]];
      return html`<${Cell} key=${at} letter=${cells[at] ?? " "} text=${texts[at]} meaning=${run.meanings[cells[at]]} isMark=${at === mark}
        isNamed=${row.kind !== "log" && isNamed?.(offset)} isChosen=${record && record.name === chosen} ...${{ offset, record, isTabStop, choose }} />`;
    })}
    <td class="end${mark === columns.length ? " mark" : ""}"></td>
    <td class="note">${committed !== null && note ? html`<i class="bar"></i> ` : ""}${note}</td>
  </tr>`;
};

const Table = ({ run, table, named, chosen, choose }) => {
  const { name, note, columns, rows } = table;
  const isNamed = (offset) => `${name}@${offset}` === named;
  return html`<table class="strip">
    <caption><b>${name}</b> ${note}</caption>
    <tbody>
      ${columns.length > 0 && rows[0]?.kind === "log" && html`<${Offsets} columns=${columns} />`}
      ${columns.length
        ? rows.map((row, at) => {
            const isNewKind = at > 0 && row.kind !== "log" && rows[at - 1].kind === "log";
            return html`${isNewKind && html`<tr class="space"></tr>`}<${Row} key=${at} name=${nameOf(row)} ...${{ run, row, columns, isNamed, chosen, choose }} />`;
          })
        : html`<tr><td class="note">${t("no records")}</td></tr>`}
    </tbody>
  </table>`;
};

/** The legend of the cells that are currently visible. */
export const Legend = ({ run: { meanings, leftOut, prefixes, orders }, tables, event, named }) => {
  const ofOrders = orders.flatMap(([, cells]) => cells.filter(([at]) => at <= event).map(([, , letter]) => letter));
  const letters = [...tables.flatMap((table) => table.rows.flatMap((row) => [...row.cells])), ...ofOrders];
  // All counts share one entry.
  const told = new Map(letters.filter((one) => meanings[one]).map((one) => [meanings[one], one]));
  return html`<p class="legend">
    ${prefixes.map(([prefix, producer]) => html`<span key=${producer}><b>${prefix}0</b> ${t("the first record of {}", producer)}</span>`)}
    ${[...told].map(([meaning, letter]) => html`<span key=${meaning}><i class=${classOf(letter)}>${signOf(letter)}</i> ${meaning}</span>`)}
    ${named && html`<span key="named"><i class="named"></i> ${named}</span>`}
    ${leftOut > 0 && html`<span key="more">${t("and {} more partitions", leftOut)}</span>`}
  </p>`;
};

const [LARGEST, SMALLEST] = [130, 14];
/** The spacing between two cells, and between two tables. */
const [GAP, APART] = [3, 36];

/** The font sizes; they must match the style sheet. */
const lettersOf = (cell) => Math.min(Math.max(cell * 0.4, 16), 38);

const measure = document.createElement("canvas").getContext("2d");

/** Returns the width of the longest text, at a font size of one pixel. */
const longest = (texts, weight) => {
  measure.font = `${weight} 100px ${getComputedStyle(document.body).fontFamily}`;
  return Math.max(0, ...texts.map((text) => measure.measureText(text).width / 100));
};

/** Returns the largest cell size at which all tables fit into the given space. */
const fit = (tables, width, height) => {
  const boxes = tables.map(({ name, note, columns, rows }) => ({
    names: longest(rows.map(nameOf), 600),
    notes: longest(rows.map((row) => row.note), 400) * 0.88,
    caption: longest([`${name} ${note}`], 600),
    columns: columns.length,
    // The offsets take half a row.
    rows: Math.max(rows.length, 1) + 0.5,
  }));
  for (let cell = LARGEST; cell > SMALLEST; cell -= 1) {
    const letter = lettersOf(cell);
    let [x, used, line] = [0, 0, 0];
    for (const box of boxes) {
      const row = (box.names + box.notes) * letter + 40 + box.columns * (cell + GAP);
      const wide = Math.max(row, box.caption * letter);
      if (x > 0 && x + wide > width) [x, used, line] = [0, used + line, 0];
      x += wide + APART;
      line = Math.max(line, box.rows * (Math.max(cell, letter * 1.45) + GAP) + 1.5 * letter + 26);
      if (wide > width) used = Infinity;
    }
    if (used + line <= height) return cell;
  }
  return SMALLEST;
};

/** The height of the order of one group, in pixels. */
const ORDER = 44;

/** The part of a sheet of A4 that the tables get, in pixels. */
const PAPER = [1010, 330];

/** Shows tables as large as the space allows. `named` is a record to point out, such as `orders-2@3`. */
export const Tables = ({ run, event, height, named, hasOrders, go }) => {
  const [chosen, choose] = useState(null);
  const record = run.records.find(({ name }) => name === chosen);
  const tables = run.after(event);
  const place = useRef(null);
  const [width, setWidth] = useState(0);
  const [isPrinted, setPrinted] = useState(false);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => setWidth(place.current?.clientWidth ?? 0));
    observer.observe(place.current);
    const print = (event) => setPrinted(event.type === "beforeprint");
    ["beforeprint", "afterprint"].forEach((type) => addEventListener(type, print));
    return () => {
      observer.disconnect();
      ["beforeprint", "afterprint"].forEach((type) => removeEventListener(type, print));
    };
  }, []);
  const orders = run.orders.filter(([, cells]) => hasOrders && cells[0]?.[0] <= event);
  const room = isPrinted ? PAPER : [width, height];
  const size = width ? fit(tables, room[0], room[1] - orders.length * ORDER) : SMALLEST;
  return html`<div class="tables" ref=${place} style="--cell: ${size}px">
    ${tables.length ? "" : html`<p class="dim">${t("There is no topic yet.")}</p>`}
    ${tables.map((table) => html`<${Table} key=${table.name} ...${{ run, table, named, chosen, choose }} />`)}
    ${orders.map(([group, cells]) => html`<div key=${group} class="ordered">
      <b>${t("{} processed in this order", group)}</b><${Order} ...${{ run, cells, event, chosen, choose }} />
    </div>`)}
    <${Legend} ...${{ run, tables, named }} event=${hasOrders ? event : -1} />
    ${record && html`<${RecordStory} ...${{ record, event, go }} close=${() => choose(null)} />`}
  </div>`;
};
