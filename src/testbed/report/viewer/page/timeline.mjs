// The whole run on a canvas: a lane for each machine with its events, and faults as bands.

import { foldedScale, seconds } from "time";

const LANE = 28;
/** A line above the machines, for the times and the names of steps. */
const HEAD = 24;
const RADIUS = 4;
/** How near a click must be to an event, in pixels. */
const REACH = 14;

export class Timeline {
  /** Draws a run into a canvas. `choose` is called with the number of an event that was clicked. */
  constructor(canvas, run, choose) {
    Object.assign(this, { canvas, run, choose });
    this.transform = d3.zoomIdentity;
    this.zoom = d3
      .zoom()
      .scaleExtent([1, 5000])
      // The wheel scrolls the page; it zooms only with a modifier key.
      .filter((event) => (event.type === "wheel" ? event.ctrlKey || event.shiftKey : !event.button))
      .on("zoom", ({ transform }) => {
        this.transform = transform;
        this.draw();
      });
    d3.select(canvas).call(this.zoom).on("dblclick.zoom", null).on("click", (event) => this.click(event));
  }

  /** Shows the timeline's lines, or all events and messages, and marks the current event. */
  show({ all, event }) {
    if (this.all !== all) {
      this.all = all;
      const { run } = this;
      this.marks = all
        ? run.events.map(([at, lane], index) => ({ event: index, at, until: at, lane }))
        : run.timeline.map(([index, at, until, lane, word, , isBad]) => ({ event: index, at, until, lane, word, isBad }));
      this.marks = this.marks.filter(({ lane }) => lane !== null);
      this.resize();
    }
    this.event = event;
    this.reveal();
    this.draw();
  }

  resize() {
    const { canvas, run } = this;
    const width = canvas.parentElement?.clientWidth;
    const height = HEAD + run.lanes.length * LANE + 4;
    if (!width) return;
    const density = window.devicePixelRatio || 1;
    Object.assign(canvas, { width: width * density, height: height * density });
    Object.assign(canvas.style, { width: `${width}px`, height: `${height}px` });
    const context = canvas.getContext("2d");
    context.font = this.font(13);
    const names = run.lanes.map((lane) => context.measureText(lane).width);
    this.labels = Math.min(Math.max(...names, 20) + 14, width / 3);
    Object.assign(this, { width, height, density });
    const times = run.timeline.map(([, at]) => at);
    this.scale = foldedScale(times, run.end, width - this.labels - 12);
    const area = [[this.labels, 0], [width, height]];
    this.zoom.extent(area).translateExtent(area);
  }

  font(size) {
    return `${size}px ${getComputedStyle(this.canvas).fontFamily}`;
  }

  x(time) {
    return this.transform.applyX(this.labels + this.scale(time));
  }

  y(lane) {
    return HEAD + (lane + 0.5) * LANE;
  }

  /** Pans the view if the current event is outside it. */
  reveal() {
    if (!this.width) return;
    const [at] = this.run.events[this.event];
    const x = this.x(at);
    if (x >= this.labels && x <= this.width - 12) return;
    const middle = (this.labels + this.width) / 2;
    this.zoom.translateTo(d3.select(this.canvas), this.labels + this.scale(at), 0, [middle, 0]);
  }

  click(event) {
    const [x, y] = d3.pointer(event);
    let [best, least] = [null, REACH];
    for (const { event: index, at, until, lane } of this.marks) {
      const [left, right] = [this.x(at), this.x(until)];
      const away = x < left ? left - x : Math.max(0, x - right);
      const distance = Math.hypot(away, this.y(lane) - y);
      if (distance < least) [best, least] = [index, distance];
    }
    if (best !== null) this.choose(best);
  }

  draw() {
    if (!this.width) return;
    const style = getComputedStyle(this.canvas);
    const color = (name) => style.getPropertyValue(`--${name}`);
    const context = this.canvas.getContext("2d");
    context.setTransform(this.density, 0, 0, this.density, 0, 0);
    context.clearRect(0, 0, this.width, this.height);
    context.textBaseline = "middle";
    context.save();
    context.beginPath();
    context.rect(this.labels, 0, this.width - this.labels, this.height);
    context.clip();
    this.drawLanes(context, color);
    this.drawTroubles(context, color);
    if (this.all) this.drawMessages(context, color);
    this.drawMarks(context, color);
    this.drawNow(context, color);
    context.restore();
    this.drawLabels(context, color);
  }

  drawLanes(context, color) {
    context.strokeStyle = color("line");
    context.beginPath();
    this.run.lanes.forEach((_, lane) => {
      context.moveTo(this.labels, this.y(lane));
      context.lineTo(this.width, this.y(lane));
    });
    context.stroke();
  }

  drawTroubles(context, color) {
    for (const [lane, kind, from, until] of this.run.troubles) {
      const [left, right] = [this.x(from), this.x(until)];
      if (right < this.labels || left > this.width) continue;
      context.fillStyle = color(kind);
      const [top, height] = lane === null ? [HEAD, this.height - HEAD] : [this.y(lane) - LANE / 2 + 2, LANE - 4];
      context.fillRect(left, top, Math.max(right - left, 2), height);
    }
  }

  drawMessages(context, color) {
    const shown = this.run.messages.filter(([, , sent, arrived]) => {
      const [left, right] = [this.x(sent), this.x(arrived ?? sent)];
      return right >= this.labels && left <= this.width;
    });
    // Many lines hide each other: the more there are, the fainter they are.
    context.globalAlpha = Math.min(1, Math.max(0.08, 60 / Math.max(shown.length, 1)));
    for (const isLost of [false, true]) {
      context.strokeStyle = color(isLost ? "bad" : "message");
      context.beginPath();
      for (const [from, to, sent, arrived] of shown) {
        if ((arrived === null) !== isLost) continue;
        const [x, y] = [this.x(sent), this.y(from)];
        context.moveTo(x, y);
        if (isLost) context.lineTo(x + 6, y + (this.y(to) - y) / 3);
        else context.lineTo(this.x(arrived), this.y(to));
      }
      context.stroke();
    }
    context.globalAlpha = 1;
  }

  /** Draws the timeline's lines as labelled bars, or events as dots. */
  drawMarks(context, color) {
    const [usual, bad, text] = ["event", "bad", "text"].map(color);
    context.font = this.font(12);
    const free = [];
    const last = [];
    for (const { at, until, lane, word, isBad } of this.marks) {
      const [left, right] = [this.x(at), Math.max(this.x(until), this.x(at))];
      if (right < this.labels - RADIUS || left > this.width + RADIUS) continue;
      // An ordinary event on top of another one would not be seen.
      if (!isBad && left - (last[lane] ?? -9) < 1) continue;
      last[lane] = left;
      const y = this.y(lane);
      context.fillStyle = isBad ? bad : usual;
      context.beginPath();
      context.roundRect(left - RADIUS, y - RADIUS, right - left + 2 * RADIUS, 2 * RADIUS, RADIUS);
      context.fill();
      if (!word || left < (free[lane] ?? 0)) continue;
      const wide = context.measureText(word).width;
      free[lane] = Math.max(left + wide, right) + 10;
      context.fillStyle = isBad ? bad : text;
      context.fillText(word, left - 2, y - 9);
    }
  }

  drawNow(context, color) {
    const x = this.x(this.run.events[this.event][0]);
    context.strokeStyle = color("now");
    context.lineWidth = 2;
    context.beginPath();
    context.moveTo(x, HEAD - 8);
    context.lineTo(x, this.height);
    context.stroke();
    context.lineWidth = 1;
  }

  drawLabels(context, color) {
    context.fillStyle = color("text");
    context.font = this.font(13);
    this.run.lanes.forEach((name, lane) => context.fillText(name, 0, this.y(lane), this.labels - 8));
    context.fillStyle = color("dim");
    context.font = this.font(12);
    const [from, to] = [this.labels, this.width - 12].map((x) =>
      this.scale.invert(this.transform.invertX(x) - this.labels),
    );
    context.fillText(seconds(Math.max(from, 0)), this.labels, 8);
    context.textAlign = "right";
    context.fillText(seconds(Math.min(to, this.run.end)), this.width - 4, 8);
    context.textAlign = "left";
  }
}
