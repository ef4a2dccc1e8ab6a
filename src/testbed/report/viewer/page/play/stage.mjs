// The cluster at one moment: producers, brokers with their replicas, and the members of each group. A click on one injects a fault.

import { html, useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact";
import { Legend, Offsets, Row } from "tables";

/** For how long a record is shown on its way, in the units of the time scale. */
const FLIGHT = 4;
/** The most records that are shown on one link. */
const IN_FLIGHT = 6;
/** The sizes of a cell, and the width that a row needs for its name and its note, in pixels. */
const [SMALLEST, LARGEST, BESIDE] = [20, 40, 150];

/** Returns the value of a list of `[event, value]` after an event. */
const valueAt = (changes, event) => changes.findLast(([at]) => at <= event)?.[1];

const STATES = { waiting: "not started", up: "", paused: "⏸ paused", down: "✗ down", stopped: "■ stopped" };

/** The steps that a machine offers in each state. */
const ACTIONS = {
  waiting: [],
  up: [["Crash", "crash"], ["Cut the power", "power-loss"], ["Pause", "pause"]],
  paused: [["Resume", "resume"], ["Crash", "crash"]],
  down: [["Restart", "restart"]],
  stopped: [["Restart", "restart"]],
};

/** The headings of the rows of a group. */
const OF_GROUPS = { processed: "Processed by", effects: "Results that remain, written by" };

const isServer = ({ role }) => role === "broker" || role === "controller";

/** Returns each pair of machines that talk to each other, with the fault that their link has. */
const linksOf = (machines, faults, event) => {
  const active = faults.filter(({ since, until }) => since <= event && event < until);
  const pairs = machines.flatMap((one, index) => machines.slice(index + 1).map((other) => [one, other]));
  const talking = pairs.filter((pair) => pair.every(isServer) || pair.some(({ role }) => role === "broker"));
  return talking.map((pair) => {
    const names = pair.map(({ name }) => name);
    const own = active.filter(({ from, to }) => names.includes(from) && names.includes(to));
    const fault = own.length === 0 ? "" : own.some(({ isCut }) => isCut) ? "cut" : "slow";
    return { names, name: names.join(" <-> "), fault, step: { action: fault ? "heal" : "network-partition", link: names.join(" <-> ") } };
  });
};

/** Returns the control points of the curve between two boxes. In one column, an arc joins those that are not neighbours. */
const curve = (one, other) => {
  if (one.left > other.left + 20) return curve(other, one).reverse();
  if (one.right < other.left) {
    const middle = (one.right + other.left) / 2;
    return [[one.right, one.y], [middle, one.y], [middle, other.y], [other.left, other.y]];
  }
  if (one.y > other.y) return curve(other, one).reverse();
  if (other.top - one.bottom < 30) {
    const x = one.left + Math.min(170, (one.right - one.left) / 2);
    return [one.bottom, one.bottom, other.top, other.top].map((y) => [x, y]);
  }
  const bulge = one.right + (other.y - one.y) / 7;
  return [[one.right, one.y + 16], [bulge, one.y + 16], [bulge, other.y - 16], [other.right, other.y - 16]];
};

/** Returns the point of a curve at a share of its way. */
const along = (points, share) =>
  points.length === 1 ? points[0] : along(d3.pairs(points, (from, to) => d3.interpolateArray(from, to)(share)), share);

const Links = ({ links, boxes, flights, inject }) => html`<svg class="wires" aria-hidden="true">
  ${links.filter(({ names }) => names.every((name) => boxes[name])).map(({ names, name, fault, step }) => {
    const points = curve(...names.map((end) => boxes[end]));
    const [path, [x, y]] = [`M${points[0]}C${points.slice(1).join(" ")}`, along(points, 0.5)];
    return html`<g key=${name} class="wire ${fault} ${inject ? "live" : ""}" data-link=${name} onClick=${() => inject?.({ step })}>
      <title>${inject ? (fault ? "Heal " : "Cut ") : ""}${name}${fault && ` (${fault})`}</title>
      <path d=${path} /><path class="reach" d=${path} />
      ${fault && html`<text x=${x} y=${y}>${fault === "cut" ? "✂" : "⧗"}</text>`}
    </g>`;
  })}
  ${flights.filter(({ from, to }) => boxes[from] && boxes[to]).map(({ key, label, from, to, share }) => {
    const [x, y] = along(curve(boxes[from], boxes[to]), share);
    return html`<g key=${key} class="flight" transform="translate(${x} ${y})"><rect x="-17" y="-10" width="34" height="20" rx="10" /><text>${label}</text></g>`;
  })}
</svg>`;

/** The faults that a machine offers now. */
const Menu = ({ machine, links, inject, close }) => {
  const box = useRef(null);
  useEffect(() => {
    const opener = box.current.parentElement.querySelector(".name");
    box.current.querySelector("button")?.focus();
    const leave = (clicked) => !box.current?.parentElement.contains(clicked.target) && close();
    document.addEventListener("pointerdown", leave);
    return () => {
      document.removeEventListener("pointerdown", leave);
      opener.focus({ preventScroll: true });
    };
  }, []);
  const { name, state } = machine;
  // A client keeps nothing on its disk.
  const actions = ACTIONS[state].filter(([, action]) => action !== "power-loss" || isServer(machine));
  const items = [
    ...actions.map(([text, action]) => [text, { action, node: name }]),
    ...links.filter(({ names }) => names.includes(name)).map(({ names, fault, step }) => [
      `${fault ? "Heal" : "Cut"} the link to ${names.find((end) => end !== name)}`, step,
    ]),
  ];
  const press = (pressed) => {
    const buttons = [...box.current.children];
    const by = { ArrowDown: 1, ArrowUp: -1 }[pressed.key];
    if (by) buttons.at((buttons.indexOf(pressed.target) + by) % buttons.length).focus();
    else if (pressed.key === "Escape") close();
    else return;
    pressed.preventDefault();
  };
  return html`<div class="menu" role="menu" ref=${box} onKeyDown=${press}>
    ${items.map(([text, step]) => html`<button key=${text} role="menuitem" onClick=${() => (close(), inject({ step }))}>${text}</button>`)}
  </div>`;
};

/** Rows of several partitions in one table. Partitions that show the same offsets share the row of those. */
const Strips = ({ strips, ...shared }) => html`<div class="strips"><table class="strip"><tbody>
  ${strips.map(({ columns, row, name }, index) => {
    const hasOffsets = row.kind === "log" && (index === 0 || String(columns) !== String(strips[index - 1].columns));
    return html`${hasOffsets && html`<${Offsets} columns=${columns} />`}<${Row} key=${name} ...${{ ...shared, row, name, columns }} />`;
  })}
</tbody></table></div>`;

/** Returns the box of each machine relative to the stage, and the width of the brokers. */
const measure = (stage) => {
  const origin = stage.getBoundingClientRect();
  const boxes = [...stage.querySelectorAll("[data-machine]")].map((element) => {
    const { x, y, width, height } = element.getBoundingClientRect();
    const [left, top] = [x - origin.left, y - origin.top];
    return [element.dataset.machine, { left, right: left + width, top, bottom: top + height, y: top + height / 2 }];
  });
  return { boxes: Object.fromEntries(boxes), width: stage.querySelector(".brokers").clientWidth };
};

/** `inject` applies an edit at the current time. Without it, the picture only shows. */
export const Stage = ({ run, clock, inject, mayAddMembers, chosen, choose }) => {
  const { event, time, scale } = clock;
  const place = useRef(null);
  const [{ boxes, width }, setMeasured] = useState({ boxes: {}, width: 0 });
  const [open, setOpen] = useState(null);
  const tables = useMemo(() => run.after(event), [run, event]);
  const machines = run.cluster.machines
    .map((machine) => ({ ...machine, state: valueAt(machine.states, event) ?? "waiting" }))
    // A further member appears when it is added.
    .filter(({ state, name, group }) => state !== "waiting" || !group || name === group || name === `${group}/1`);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => setMeasured(measure(place.current)));
    [place.current, ...place.current.querySelectorAll("[data-machine]")].forEach((element) => observer.observe(element));
    return () => observer.disconnect();
  }, [run, machines.length]);

  const arrivals = useMemo(() => run.records.flatMap(({ name, label, story }) =>
    story.flatMap(([id, at, , to, , from]) => (from && from !== to ? [{ key: `${name} ${id}`, label, from, to, end: scale(at) }] : []))), [run]);
  const flying = arrivals.filter(({ end }) => end - FLIGHT < scale(time) && scale(time) < end);
  // The records of one batch follow each other.
  const flights = d3.groups(flying, ({ from, to, end }) => `${from} ${to} ${end}`).flatMap(([, batch]) =>
    batch.slice(0, IN_FLIGHT).map((one, index) => ({ ...one, share: (1 - (one.end - scale(time)) / FLIGHT) ** (1 + index) })));
  const links = linksOf(machines, run.cluster.faults, event);

  // All rows have the width that their partition reaches in the end, so that nothing moves while the logs grow.
  const columnsOf = (name) => run.tables.find((table) => table.name === name).columns;
  const strips = (wanted) => {
    const all = tables.flatMap((table) => table.rows.filter(wanted).map((row) => ({ row, columns: columnsOf(table.name), name: table.name })));
    return all.length > 0 && html`<${Strips} strips=${all} ...${{ run, chosen, choose }} />`;
  };
  const most = Math.max(1, ...run.tables.map(({ columns }) => columns.length));
  const cell = Math.min(Math.max((width - BESIDE) / most - 2, SMALLEST), LARGEST);
  const box = (machine, content) => html`<div key=${machine.name} class="machine ${machine.state}" data-machine=${machine.name}>
    <button class="name" aria-haspopup="menu" aria-expanded=${open === machine.name} disabled=${!inject}
      onClick=${() => (clock.go(time), setOpen(open === machine.name ? null : machine.name))}>${machine.name}${inject && " ▾"}</button>
    ${" "}<b class="state">${STATES[machine.state]}</b>
    ${open === machine.name && html`<${Menu} ...${{ machine, links, inject }} close=${() => setOpen(null)} />`}
    ${content}
  </div>`;
  const withRole = (role) => machines.filter((machine) => machine.role === role);
  const groups = d3.groups(withRole("member"), ({ group }) => group);
  const below = (title, content) => content && html`<div key=${title} class="ledger"><h3>${title}</h3>${content}</div>`;
  const readers = [...new Set(tables.flatMap(({ rows }) => rows.filter(({ kind }) => kind in OF_GROUPS).map(({ of }) => of)))];
  return html`<section class="stage" ref=${place} style="--cell: ${cell}px" aria-label="The cluster">
    <${Links} ...${{ links, boxes, flights, inject }} />
    <div class="producers">
      <h2>Producers</h2>
      ${withRole("producer").map((machine) => box(machine, html`<p>to ${machine.topics.join(", ")}</p>`))}
      ${withRole("controller").length > 0 && html`<h2>Controllers</h2>`}
      ${withRole("controller").map((machine) => box(machine))}
    </div>
    <div class="brokers">
      <h2>Brokers</h2>
      ${withRole("broker").map((machine) => box(machine, strips((row) => row.kind === "log" && row.of === machine.name)))}
    </div>
    <div class="members">
      ${groups.length > 0 && html`<h2>Consumers</h2>`}
      ${groups.map(([group, members]) => html`<div key=${group} class="group">
        ${members.map((machine) => box(machine, html`<p>${valueAt(machine.partitions, event)?.join(", ")}</p>`))}
        ${inject && mayAddMembers && run.cluster.groups.includes(group) &&
        html`<button class="add" onClick=${() => inject({ "add-member": { group } })}>Add a member to ${group}</button>`}
      </div>`)}
    </div>
    <div class="ledgers">
      ${below("Keys", strips((row) => row.kind === "key"))}
      ${below("Sent", strips((row) => row.kind === "send()"))}
      ${below("Acknowledged to the producer", strips((row) => row.kind === "acknowledged"))}
      ${readers.flatMap((group) => Object.entries(OF_GROUPS).map(([kind, title]) =>
        below(`${title} ${group}`, strips((row) => row.kind === kind && row.of === group))))}
    </div>
    <${Legend} ...${{ run, tables }} />
  </section>`;
};
