// The rows of records: the logs of the brokers, and below them what producers and groups have done. All have the same columns.

/** @import { Columns, Row as RowData, Run, Table } from "./types.d.ts" */
import { html } from "preact";
import { t } from "data";
import { Offsets, Order, Row } from "tables";

/** @typedef {{ run: Run, tables: Table[], chosen: string | null, choose: (record: string) => void }} Shared */
/** @typedef {{ row: RowData, name: string, columns: Columns }} Strip */

/** Returns the columns that all partitions have in common, or nothing if long logs leave out different offsets.
 * @type {(run: Run) => Columns | undefined} */
export const commonColumns = (run) => {
  const all = run.tables.map(({ columns }) => columns).sort((one, other) => other.length - one.length);
  return all.every((columns) => columns.every((offset, at) => offset === all[0][at])) ? all[0] : undefined;
};

/** All rows have the width that their partition reaches in the end, so that nothing moves while the logs grow.
 * @type {(shared: Shared, wanted: (row: RowData) => boolean) => Strip[]} */
const stripsOf = ({ run, tables }, wanted) =>
  tables.flatMap(({ name, rows }) => {
    const columns = run.tables.find((table) => table.name === name)?.columns ?? [];
    return rows.filter(wanted).map((row) => ({ row, name, columns }));
  });

/** @type {(props: { strip: Strip, label: unknown, hasOffsets: boolean, shared: Shared }) => unknown} */
const Line = ({ strip: { row, columns }, label, hasOffsets, shared }) => html`<table class="strip"><tbody>
  ${hasOffsets && html`<${Offsets} columns=${columns} />`}
  <${Row} ...${{ ...shared, columns }} row=${{ ...row, note: "" }} name=${label} isTabStop=${false} />
</tbody></table>`;

/** The replicas of a broker, each with its role. That of a sole replica has no note, because it is always the leader.
 * @type {(props: { broker: string, shared: Shared }) => unknown} */
export const Logs = ({ broker, shared }) => {
  const hasOffsets = !commonColumns(shared.run);
  return html`<div class="logs">
    ${stripsOf(shared, (row) => row.kind === "log" && row.of === broker).map((strip) => {
      const label = html`${strip.name}<small class="role">${strip.row.note || t("leader")}</small>`;
      return html`<${Line} key=${strip.name} ...${{ strip, label, hasOffsets, shared }} />`;
    })}
  </div>`;
};

/** @type {(props: { event: number, shared: Shared }) => unknown} */
export const Ledgers = ({ event, shared }) => {
  /** @type {(title: string, wanted: (row: RowData) => boolean) => unknown} */
  const ledger = (title, wanted) =>
    stripsOf(shared, wanted).map((strip, index) => {
      const { kind, note, isUp, committed } = strip.row;
      // The columns of a producer are the numbers of its records.
      const hasOffsets = kind !== "send()" && !commonColumns(shared.run);
      return html`<div key="${title} ${index}" class="ledger" data-kind=${kind}>
        <p>${index === 0 && html`<b>${title}</b>`}<small class=${isUp ? "" : "wrong"}>${committed !== null && note && html`<i class="bar"></i> `}${note}</small></p>
        <${Line} label=${strip.name} ...${{ strip, hasOffsets, shared }} />
      </div>`;
    });
  return html`<div class="ledgers">
    ${ledger(t("Keys"), (row) => row.kind === "key")}
    ${ledger(t("Acknowledged to the producer"), (row) => row.kind === "acknowledged")}
    ${ledger(t("Sent"), (row) => row.kind === "send()")}
    ${shared.run.orders.map(([group, cells]) => [
      ledger(t("Processed by {}", group), (row) => row.kind === "processed" && row.of === group),
      ledger(t("Results of {} that remain", group), (row) => row.kind === "effects" && row.of === group),
      cells.length > 0 && html`<div key=${group} class="ledger" data-kind="order">
        <p><b>${t("{} processed in this order", group)}</b></p>
        <${Order} ...${{ ...shared, cells, event }} isTabStop=${false} />
      </div>`,
    ])}
  </div>`;
};
