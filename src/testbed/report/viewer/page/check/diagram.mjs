// The flow of data from left to right, as a layered graph (Sugiyama's method).

import { html } from "preact";
import { Sign, report, toneOfOutput, useWidth } from "report";

const { nodes, edges } = report.topology;

/** In pixels: the height of a node, the space below it, and the limits of its width. */
const [HEIGHT, SPACE, NARROWEST, WIDEST] = [nodes.length > 6 ? 44 : 66, 10, 92, 215];

const ICONS = {
  topic: "M1 4h14v8H1zM5.7 4v8M10.3 4v8",
  caller: "M1 8h9M7 5l3 3-3 3M10 2h4v12h-4",
  program: "M1 2h14v12H1zM4 6l2 2-2 2M8 10h4",
  peer: "M2 4c0-3 12-3 12 0v8c0 3-12 3-12 0zM2 4c0 3 12 3 12 0",
};

/** Returns the layer of each node: the longest path to it, without the edges that close a cycle. */
const depths = () => {
  const [seen, order] = [new Set(), []];
  const visit = (node) => {
    if (seen.has(node)) return;
    seen.add(node);
    edges.filter((it) => it.from === node).forEach((it) => visit(it.to));
    order.unshift(node);
  };
  const all = [...nodes.keys()];
  const sources = all.filter((node) => !edges.some((it) => it.to === node));
  [...sources, ...all].forEach(visit);
  const depth = nodes.map(() => 0);
  const next = (node) => edges.filter((it) => it.from === node && order.indexOf(it.to) > order.indexOf(node)).map((it) => it.to);
  for (const node of order) for (const to of next(node)) depth[to] = Math.max(depth[to], depth[node] + 1);
  for (const node of sources) depth[node] = (d3.min(next(node), (to) => depth[to]) ?? 1) - 1;
  return depth;
};

/** Places the nodes. An edge gets an empty box in each layer that it crosses, so that it never runs behind a node. */
const arrange = () => {
  const boxes = depths().map((layer) => ({ layer, height: HEIGHT, before: [] }));
  const routes = edges.map((edge) => {
    const [first, last] = d3.sort([boxes[edge.from], boxes[edge.to]], (it) => it.layer);
    const between = d3.range(first.layer + 1, last.layer).map((layer) => ({ layer, height: SPACE, before: [] }));
    boxes.push(...between);
    const stops = [first, ...between, last];
    d3.pairs(stops, (left, right) => right.before.push(left));
    return { edge, stops, isBack: first !== boxes[edge.from] };
  });
  const layers = d3.sort(d3.group(boxes, (it) => it.layer).values(), ([it]) => it.layer);
  const heightOf = (layer) => d3.sum(layer, (it) => it.height + SPACE) - SPACE;
  const height = d3.max(layers, heightOf) ?? 0;
  for (const layer of layers) {
    let top = (height - heightOf(layer)) / 2;
    for (const box of d3.sort(layer, (it) => d3.mean(it.before, (other) => other.y) ?? height)) {
      box.y = top + box.height / 2;
      top += box.height + SPACE;
    }
  }
  return { boxes, routes, height, layers: layers.length };
};

const { boxes, routes, height, layers } = arrange();

/** True if the diagram needs the whole width of the page. */
export const isWide = layers > 4;

const Node = ({ node: { kind, name, detail }, index, style }) => {
  const outputs = edges.filter((it) => it.to === index).flatMap((it) => it.outputs.map((output) => report.outputs[output]));
  const tone = ["failure", "unknown", "accepted", "allowed", "holds"].find((it) => outputs.map(toneOfOutput).includes(it));
  const title = [`${kind} ${name}`, detail, ...outputs.map((it) => it.name)].join("\n");
  return html`<div class="node ${kind}" style=${style} title=${title}>
    <b><svg viewBox="0 0 16 16"><path d=${ICONS[kind]} /></svg>${name}</b>
    <small class=${HEIGHT > 60 ? "two" : ""}>${kind === "topic" && detail ? `topic, ${detail}` : detail || kind}</small>
    ${tone && html`<${Sign} tone=${tone} />`}
  </div>`;
};

export const Diagram = () => {
  const [element, room] = useWidth();
  const gap = Math.min(Math.max(room / layers / 5.5, 22), 70);
  const wide = Math.min(Math.max((room - 12 + gap) / layers - gap, NARROWEST), WIDEST);
  const width = layers * (wide + gap) - gap;
  const x = (box) => box.layer * (wide + gap);
  const path = ({ stops, isBack }) => {
    // An edge that leads back runs beside the one that it answers, on the outside.
    const side = isBack ? Math.sign(stops[1].y - stops[0].y) || 1 : 0;
    const y = (box) => box.y + (side * box.height) / 4;
    const points = stops.flatMap((box) => [[x(box), y(box)], [x(box) + wide, y(box)]]).slice(1, -1);
    if (isBack) points.reverse();
    points.at(-1)[0] += isBack ? 8 : -8;
    return d3.line().curve(d3.curveBumpX)(points);
  };
  const named = (index) => `${nodes[index].kind} ${nodes[index].name}`;
  const label = edges.map(({ from, to }) => `${named(from)} to ${named(to)}`).join("; ");
  return html`<div class="diagram" ref=${element} role="img" aria-label=${label || nodes.map((it) => it.name).join(", ")}>
    <div style=${{ width, height }}>
      <svg width=${width} height=${height}>
        <marker id="arrow" markerWidth="5" markerHeight="5" refY="2.5" orient="auto"><path d="M0 0L5 2.5L0 5z" /></marker>
        ${routes.map((route) => html`<path class="edge" d=${path(route)} marker-end="url(#arrow)" />`)}
      </svg>
      ${nodes.map((node, index) => {
        const style = { left: x(boxes[index]), top: boxes[index].y - HEIGHT / 2, width: wide, height: HEIGHT };
        return html`<${Node} ...${{ node, index, style }} />`;
      })}
    </div>
  </div>`;
};
