// The cluster at one moment: producers, brokers with their replicas, and the members of each group. A click on one injects a fault.

/** @import { Box, Changes, Clock, Fault, Link, Machine, Run, State } from "./types.d.ts" */
import { html, useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact";
import { t } from "data";
import { Links, isServer, linksOf } from "links";
import { Ledgers, Logs, commonColumns } from "logs";
import { Legend, Offsets } from "tables";

/** @typedef {Machine & { state: State }} Present */

/** For how long a record is shown on its way, in the units of the time scale. */
const FLIGHT = 4;
/** The most records that are shown on one link. */
const IN_FLIGHT = 6;
/** The sizes of a cell, the width that a broker needs beside its cells, and the height that it needs for each link, in pixels. */
const [SMALLEST, LARGEST, BESIDE, PORT] = [13, 36, 154, 15];

/** @type {<T>(changes: Changes<T>, event: number) => T | undefined} */
const valueAt = (changes, event) => changes.findLast(([at]) => at <= event)?.[1];

/** @type {(state: State) => string} */
const describe = (state) =>
  ({ waiting: t("not started"), up: "", paused: `⏸ ${t("paused")}`, down: `✗ ${t("down")}`, stopped: `■ ${t("stopped")}` })[state];

/** Returns the steps that a machine offers. A client keeps nothing on its disk, so it has no power to lose.
 * @type {(machine: Present) => string[][]} */
const actionsOf = (machine) => {
  const [crash, restart] = [[t("Crash"), "crash"], [t("Restart"), "restart"]];
  const up = [crash, ...(isServer(machine) ? [[t("Cut the power"), "power-loss"]] : []), [t("Pause the process"), "pause"]];
  // A producer that has sent all its records would end again at once.
  const stopped = machine.role === "producer" ? [] : [restart];
  return { waiting: [], up, paused: [[t("Resume"), "resume"], crash], down: [restart], stopped }[machine.state];
};

/** The faults that a machine offers now.
 * @type {(props: { machine: Present, links: Link[], inject: (fault: Fault) => void, close: () => void }) => unknown} */
const Menu = ({ machine, links, inject, close }) => {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => {
    const owner = box.current?.parentElement;
    box.current?.querySelector("button")?.focus();
    const leave = (/** @type {PointerEvent} */ { target }) => target instanceof Node && !owner?.contains(target) && close();
    document.addEventListener("pointerdown", leave);
    return () => {
      document.removeEventListener("pointerdown", leave);
      owner?.querySelector("button")?.focus({ preventScroll: true });
    };
  }, []);
  const { name } = machine;
  const items = [
    ...actionsOf(machine).map(([text, action]) => ({ text, step: { action, node: name } })),
    ...links.filter(({ names }) => names.includes(name)).map(({ names, fault, step }) => {
      const peer = names.find((end) => end !== name);
      return { text: fault ? t("Heal the link to {}", peer) : t("Cut the link to {}", peer), step };
    }),
  ];
  const press = (/** @type {KeyboardEvent & { target: HTMLButtonElement }} */ pressed) => {
    const buttons = [...(box.current?.querySelectorAll("button") ?? [])];
    const by = { ArrowDown: 1, ArrowUp: -1 }[pressed.key];
    if (by) buttons.at((buttons.indexOf(pressed.target) + by) % buttons.length)?.focus();
    else if (pressed.key === "Escape") close();
    else return;
    pressed.preventDefault();
    pressed.stopPropagation();
  };
  return html`<div class="menu" role="menu" ref=${box} onKeyDown=${press}>
    ${items.map(({ text, step }) => html`<button key=${text} role="menuitem" onClick=${() => (close(), inject({ step }))}>${text}</button>`)}
  </div>`;
};

/** Returns the box of each machine relative to the stage, and the width of the brokers.
 * @type {(stage: HTMLElement) => { boxes: Record<string, Box>, width: number }} */
const measure = (stage) => {
  const origin = stage.getBoundingClientRect();
  const boxes = [...stage.querySelectorAll("[data-machine]")].map((element) => {
    const { x, y, width, height } = element.getBoundingClientRect();
    const [left, top] = [x - origin.left, y - origin.top];
    return [element.getAttribute("data-machine"), { left, right: left + width, top, bottom: top + height }];
  });
  return { boxes: Object.fromEntries(boxes), width: stage.querySelector(".brokers")?.clientWidth ?? 0 };
};

/** Returns the records that are on a link at the time of the clock.
 * @type {(run: Run, clock: Clock) => import("./links.mjs").Flight[]} */
const useFlights = (run, { scale, time }) => {
  const arrivals = useMemo(() => run.records.flatMap(({ name, label, story }) =>
    story.flatMap(([id, at, , to, from]) => (from && from !== to ? [{ key: `${name} ${id}`, label, from, to, end: scale(at) }] : []))), [run]);
  const flying = arrivals.filter(({ end }) => end - FLIGHT < scale(time) && scale(time) < end);
  // The records of one batch follow each other.
  return [...Map.groupBy(flying, ({ from, to, end }) => `${from} ${to} ${end}`).values()].flatMap((batch) =>
    batch.slice(0, IN_FLIGHT).map((one, index) => ({ ...one, share: (1 - (one.end - scale(time)) / FLIGHT) ** (1 + index) })));
};

/** `inject` applies an edit at `faultTime`, which is the current time unless all faults have been repaired. Without it, the
 * picture only shows.
 * @type {(props: { run: Run, clock: Clock, inject?: (fault: Fault) => void, faultTime: number, mayAddMembers: boolean,
 *   chosen: string | null, choose: (record: string) => void }) => unknown} */
export const Stage = ({ run, clock, inject, faultTime, mayAddMembers, chosen, choose }) => {
  const { event, isPlaying } = clock;
  const place = useRef(/** @type {HTMLElement | null} */ (null));
  const [{ boxes, width }, setMeasured] = useState({ boxes: {}, width: 0 });
  const [open, setOpen] = useState(/** @type {string | null} */ (null));
  useEffect(() => void (isPlaying && setOpen(null)), [isPlaying]);
  const tables = useMemo(() => run.after(event), [run, event]);
  const machines = run.cluster.machines
    .map((machine) => ({ ...machine, state: valueAt(machine.states, event) ?? "waiting" }))
    // A further member appears when it is added.
    .filter(({ state, name, group }) => state !== "waiting" || !group || name === group || name === `${group}/1`);
  useLayoutEffect(() => {
    const stage = place.current;
    if (!stage) return;
    const observer = new ResizeObserver(() => setMeasured(measure(stage)));
    [stage, ...stage.querySelectorAll("[data-machine]")].forEach((element) => observer.observe(element));
    return () => observer.disconnect();
  }, [run, machines.length]);
  const flights = useFlights(run, clock);
  const links = linksOf(machines, run.cluster.faults, event);
  // If the link was in another state at the time of the fault, the click would do something else than it says.
  const toggle = (/** @type {Link} */ { name, fault, step }) => {
    const then = linksOf(machines, run.cluster.faults, run.eventAt(faultTime)).find((link) => link.name === name);
    return then?.fault === fault ? inject?.({ step }) : clock.go(faultTime);
  };

  const shared = { run, tables, chosen, choose };
  const most = Math.max(1, ...run.tables.map(({ columns }) => columns.length));
  const cell = Math.floor(Math.min(Math.max((width - BESIDE) / most - 1, SMALLEST), LARGEST));
  // The sign before each number is needed only to tell producers apart.
  const isCrowded = run.prefixes.length < 2 && run.records.some(({ label }) => label.length * 6.3 > cell);
  const box = (/** @type {Present} */ machine, /** @type {unknown} */ content) => html`<div key=${machine.name} class="machine ${machine.state}" data-machine=${machine.name}>
    <div class="head">
      <button class="name" aria-haspopup="menu" aria-expanded=${open === machine.name} disabled=${!inject}
        onClick=${() => (clock.go(faultTime), setOpen(open === machine.name ? null : machine.name))}>${machine.name}${inject && "\u00a0▾"}</button>
      ${machine.state !== "up" && html`<b class="state">${describe(machine.state)}</b>`}
    </div>
    ${open === machine.name && inject && html`<${Menu} ...${{ machine, links, inject }} close=${() => setOpen(null)} />`}
    ${content}
  </div>`;
  const withRole = (/** @type {Machine["role"]} */ role) => machines.filter((machine) => machine.role === role);
  const [producers, controllers, brokers, members] = [withRole("producer"), withRole("controller"), withRole("broker"), withRole("member")];
  const ports = Math.max(producers.length + controllers.length, members.length + Math.max(brokers.length - 2, 0));
  const columns = commonColumns(run);
  return html`<section class="stage ${cell < 24 ? "narrow" : ""} ${isCrowded ? "tiny" : ""}" ref=${place} style="--cell: ${cell}px; --ports: ${ports * PORT}px" aria-label=${t("The cluster")}>
    <${Links} ...${{ links, boxes, flights }} toggle=${inject && toggle} />
    <div class="producers">
      <h2>${t("Producers")}</h2>
      ${producers.map((machine) => box(machine, machine.state === "up" && html`<p>${t("to {}", machine.topics.join(", "))}</p>`))}
      ${controllers.length > 0 && html`<h2>${t("Controllers")}</h2>`}
      <div class="servers">${controllers.map((machine) => box(machine, null))}</div>
    </div>
    <div class="brokers">
      <div class="heading">
        <h2>${t("Brokers")}</h2>
        ${columns && html`<table class="strip"><tbody><${Offsets} columns=${columns} /></tbody></table>`}
      </div>
      <div class="servers">${brokers.map((machine) => box(machine, html`<${Logs} broker=${machine.name} shared=${shared} />`))}</div>
    </div>
    <div class="members">
      ${members.length > 0 && html`<h2>${t("Consumers")}</h2>`}
      ${[...Map.groupBy(members, ({ group }) => group ?? "")].map(([group, own]) => html`<div key=${group} class="group">
        ${own.map((machine) => box(machine, html`<p>${valueAt(machine.partitions, event)?.join(", ")}</p>`))}
        ${inject && mayAddMembers && run.cluster.groups.includes(group) &&
        html`<button class="add" onClick=${(/** @type {MouseEvent} */ { detail }) => detail <= 1 && inject({ "add-member": { group } })}>${t("Add a member to {}", group)}</button>`}
      </div>`)}
    </div>
    <${Ledgers} ...${{ event, shared }} />
    <${Legend} ...${{ run, tables, event }} />
  </section>`;
};
