// One run as the page shows it. Its tables change with its events.

/** Returns how many columns are shown: none after a gap beyond which all rows are still empty. */
const endOf = (columns, rows) => {
  const filled = Math.max(0, ...rows.map((row) => row.cells.trimEnd().replace(/[~ ]+$/, "").length));
  const gap = columns.indexOf(null, filled);
  return gap < 0 ? columns.length : gap;
};

export class Run {
  constructor(run) {
    Object.assign(this, run);
    // An excerpt has its events in an object, by number. Those that it leaves out become holes.
    this.events = Object.assign([], run.events);
    const ofType = (type) => run.lines.filter((line) => line.type === type);
    [this.head] = ofType("run-started");
    [this.result] = ofType("run-finished");
    this.verdicts = ofType("verdict");
    this.facts = ofType("expectation").filter((line) => line.verdict === null);
    this.steps = new Map(ofType("step-fired").map((step) => [step.event, step]));
    this.name = run.name ?? this.head.variant ?? "base";
    this.forget();
  }

  forget() {
    /** The number of changes that have been applied to the current rows. */
    this.upto = 0;
    this.now = this.tables.map((table) => ({ note: "", exists: false, rows: table.rows.map(() => null) }));
  }

  /** Returns the tables after an event: those that exist then, each with its current rows. */
  after(event) {
    if (this.upto > 0 && this.changes[this.upto - 1][0] > event) this.forget();
    for (; this.upto < this.changes.length && this.changes[this.upto][0] <= event; this.upto += 1) {
      const [, table, row, cells, note, isUp, committed, records] = this.changes[this.upto];
      if (row === null) Object.assign(this.now[table], { note, exists: isUp });
      else this.now[table].rows[row] = { cells, note, isUp, committed, records };
    }
    const present = ({ name, columns, rows }, index) => {
      const now = this.now[index];
      const some = rows.flatMap(([of, what, kind, texts], place) => {
        const row = now.rows[place];
        // An offset has a further row for each time that it is used again.
        if (kind === "acknowledged" && !/[^ ~]/.test(row?.cells ?? "")) return [];
        return row && (row.cells || row.note || (kind === "log" && row.isUp)) ? [{ of, what, kind, texts, ...row }] : [];
      });
      const end = endOf(columns, some);
      return { name, columns: columns.slice(0, end), note: now.note, exists: now.exists, rows: some };
    };
    return this.tables.map(present).filter((table) => table.exists);
  }

  /** Returns the scene at an event or the last one before it. */
  sceneAt(event) {
    return Math.max(0, this.scenes.findLastIndex(([at]) => at <= event));
  }

  /** Returns the last event at or before a time. */
  eventAt(time) {
    return Math.max(0, d3.bisector(([at]) => at).right(this.events, time) - 1);
  }

  /** Describes an event. */
  says(event) {
    const [, lane, text] = this.events[event];
    return `${this.lanes[lane] ?? ""} ${text}`.trim();
  }
}
