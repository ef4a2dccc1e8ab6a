// The links between machines, and the records on their way. Each link has a handle of its own, at which no other can be hit.

/** @import { Box, Link, LinkFault, Machine, Point } from "./types.d.ts" */
import { html } from "preact";
import { t } from "data";

/** The distance of a handle from its machine, in pixels. */
const HANDLE = 9;
/** Boxes that are closer than this in one column are neighbours. */
const NEAR = 30;

/** @type {(machine: Machine) => boolean} */
export const isServer = ({ role }) => role === "broker" || role === "controller";

/** Returns each pair of machines that talk to each other, with the fault that their link has after an event.
 * @type {(machines: Machine[], faults: LinkFault[], event: number) => Link[]} */
export const linksOf = (machines, faults, event) => {
  const active = faults.filter(({ since, until }) => since <= event && event < until);
  const sorted = machines.toSorted((one, other) => +(other.role === "broker") - +(one.role === "broker"));
  const pairs = sorted.flatMap((one, index) => sorted.slice(index + 1).map((other) => [one, other]));
  const talking = pairs.filter((pair) => pair.every(isServer) || pair[0].role === "broker");
  return talking.map(([one, other]) => {
    const names = /** @type {[string, string]} */ ([one.name, other.name]);
    const own = active.filter(({ from, to }) => names.includes(from) && names.includes(to));
    const [name, fault] = /** @type {const} */ ([names.join(" <-> "), own.length === 0 ? "" : own.some(({ isCut }) => isCut) ? "cut" : "slow"]);
    return { names, name, fault, step: { action: fault ? "heal" : "network-partition", link: name } };
  });
};

/** Returns the side of a box on which its link to another leaves it. In one column, an arc joins those that are not neighbours.
 * @type {(own: Box, other: Box) => keyof Box} */
const sideOf = (own, other) => {
  if (other.right < own.left) return "left";
  if (other.left > own.right || Math.max(other.top - own.bottom, own.top - other.bottom) > NEAR) return "right";
  return other.top > own.top ? "bottom" : "top";
};

/** Returns the control points of each link's curve, from its first machine to its second, and the place of its handle.
 * @type {(links: Link[], boxes: Record<string, Box>) => { link: Link, points: Point[], handle: Point }[]} */
const layOut = (links, boxes) => {
  const drawn = links.filter(({ names }) => names.every((name) => boxes[name]));
  const ends = drawn.flatMap(({ names: [one, other] }) => [[one, other], [other, one]]);
  const bySide = Map.groupBy(ends, ([own, other]) => `${own} ${sideOf(boxes[own], boxes[other])}`);
  /** The links of one side are spread over it, in the order of their other ends.
   * @type {(own: string, other: string) => Point} */
  const port = (own, other) => {
    const [box, side] = [boxes[own], sideOf(boxes[own], boxes[other])];
    if (side === "top" || side === "bottom") return [box.left + 28, box[side]];
    const peers = (bySide.get(`${own} ${side}`) ?? []).map(([, peer]) => peer).sort((a, b) => boxes[a].top - boxes[b].top);
    return [box[side], box.top + ((peers.indexOf(other) + 0.5) / peers.length) * (box.bottom - box.top)];
  };
  return drawn.map((link) => {
    const [one, other] = link.names;
    const [from, to, side] = [port(one, other), port(other, one), sideOf(boxes[one], boxes[other])];
    if (side === "top" || side === "bottom") return { link, points: [from, from, to, to], handle: [from[0], (from[1] + to[1]) / 2] };
    const isArc = side === sideOf(boxes[other], boxes[one]);
    const x = isArc ? from[0] + 24 + Math.abs(to[1] - from[1]) / 24 : (from[0] + to[0]) / 2 + (side === "left" ? -HANDLE : HANDLE);
    return { link, points: [from, [x, from[1]], [x, to[1]], to], handle: [from[0] + (side === "left" ? -HANDLE : HANDLE), from[1]] };
  });
};

/** Returns the point of a curve at a share of its way.
 * @type {(points: Point[], share: number) => Point} */
const along = (points, share) => {
  const between = points.slice(1).map(([x, y], index) => /** @type {Point} */ ([x * share + points[index][0] * (1 - share), y * share + points[index][1] * (1 - share)]));
  return between.length === 0 ? points[0] : along(between, share);
};

/** @typedef {{ key: string, label: string, from: string, to: string, share: number }} Flight */

/** Without `toggle`, the links only show.
 * @type {(props: { links: Link[], boxes: Record<string, Box>, flights: Flight[], toggle?: (link: Link) => void }) => unknown} */
export const Links = ({ links, boxes, flights, toggle }) => {
  const curves = layOut(links, boxes);
  /** @type {(link: Link, content: unknown, kind: string) => unknown} */
  const wire = (link, content, kind) => html`<g key="${kind} ${link.name}" class="${kind} ${link.fault} ${toggle ? "live" : ""}" data-link=${link.name}
    onClick=${(/** @type {MouseEvent} */ { detail }) => detail <= 1 && toggle?.(link)}>
    <title>${!toggle ? link.name : link.fault ? t("Heal {}", link.name) : t("Cut {}", link.name)}</title>${content}
  </g>`;
  return html`<svg class="wires" aria-hidden="true">
    ${curves.map(({ link, points }) => {
      const path = `M${points[0]}C${points.slice(1).join(" ")}`;
      return wire(link, html`<path d=${path} /><path class="reach" d=${path} />`, "wire");
    })}
    ${curves.map(({ link, handle: [x, y] }) =>
      wire(link, html`<circle cx=${x} cy=${y} r=${link.fault ? 7 : 4} /><circle class="reach" cx=${x} cy=${y} r="7" />
        ${link.fault && html`<text x=${x} y=${y}>${link.fault === "cut" ? "✂" : "⧗"}</text>`}`, "handle"))}
    ${flights.map(({ key, label, from, to, share }) => {
      const curve = curves.find(({ link }) => link.names.includes(from) && link.names.includes(to));
      const [x, y] = curve ? along(curve.points, curve.link.names[0] === from ? share : 1 - share) : [];
      return curve && html`<g key=${key} class="flight" transform="translate(${x} ${y})"><rect x="-17" y="-10" width="34" height="20" rx="10" /><text>${label}</text></g>`;
    })}
  </svg>`;
};
