// A report that no cheap check gives: two programs with eight outputs, a cycle, long and hostile names, and every kind of finding.

export const HOSTILE = `<img src=x onerror=alert(1)>"'&`;
const LONG = "com.example.fulfilment.warehouse_events_for_the_northern_region.v2";

/** Returns that report, with the faults of a real one. */
export const crowded = (report) => {
  const outputs = [
    ["billing", "table invoices", "lost-and-duplicated"],
    ["billing", "table ledger_entries", "exactly-once"],
    ["billing", "topic retries", "at-least-once"],
    ["billing", `topic ${LONG}`, "lost"],
    ["shipping", "table parcels", "unknown"],
    ["shipping", "POST carrier/labels", "exactly-once"],
    ["shipping", "PUT carrier/pickups/{id}", "exactly-once"],
    ["shipping", HOSTILE, "exactly-once"],
    ["shipping", "ledger:7000", "not-judged", "its protocol is unknown"],
  ].map(([of, name, verdict, ...notes]) => ({ of, name, verdict, notes }));
  const nodes = [
    ["topic", "orders"], ["program", "billing"], ["topic", "retries"], ["topic", LONG],
    ["program", "shipping"], ["peer", "db"], ["peer", "carrier"], ["peer", HOSTILE], ["caller", "shop"],
  ].map(([kind, name]) => ({ kind, name, detail: "" }));
  const edges = [[0, 1], [1, 2, 2], [2, 1], [1, 3, 3], [3, 4], [1, 5, 0, 1], [4, 5, 4], [4, 6, 5, 6], [4, 7, 7, 8], [8, 4]];
  const findings = [
    ["billing loses work", "violated", "failure", "loss"],
    ["unknown whether shipping loses nothing", "unknown", "failure", "loss"],
    [`billing loses work at ${LONG}`, "violated", "accepted", "loss", HOSTILE],
    ["billing duplicates work", "violated", "allowed", "duplicate"],
  ].map(([title, status, severity, symptom, reason], claim) => ({
    ...{ title, status, severity, symptom, reason, claim },
    ...{ under: ["SIGKILL"], rounds: 2, trigger: "SIGKILL", evidence: [`   1.000s  ${HOSTILE}`] },
  }));
  const found = { 0: [0, 3], 2: [3], 3: [2], 4: [1] };
  const columns = outputs.slice(0, 8).map(({ of, name }) => ({ of, output: name }));
  const rows = report.matrix.rows.map((row, place) => {
    const tried = [2, 2, 1, 2, 0][place % 5];
    const cells = columns.map((_, column) => {
      const own = (place % 5 === 1 && found[column]) || [];
      return { status: findings[own[0]]?.status ?? (tried ? "holds" : "not-checked"), findings: own };
    });
    return { ...row, planned: 2, tried, untried: tried < 2 ? "the check was interrupted" : null, cells };
  });
  return {
    ...report,
    ...{ result: "interrupted", name: LONG, outputs, findings, matrix: { columns, rows } },
    ...{ questions: [{ of: "billing", what: "orders-0@3 never reached redis totals", under: [], answer: HOSTILE }], warnings: ["shipping reads the real clock"], notes: [HOSTILE] },
    claims: findings.map((it) => ({ ...it, observed: it.title, extent: "under SIGKILL" })),
    topology: { nodes, edges: edges.map(([from, to, ...some]) => ({ from, to, outputs: some })) },
  };
};
