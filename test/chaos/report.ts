/** Formats the chaos report as a Markdown table that can be pasted into the documentation. */
import type { AddressResult } from './address-workload.ts';
import type { Totals } from './workload.ts';

export interface Row {
  readonly name: string;
  readonly times: number;
  readonly totals: Totals;
}

type Columns<T> = readonly (readonly [title: string, text: (row: T) => string])[];

const COLUMNS: Columns<Row> = [
  ['fault', ({ name }) => name],
  ['times', ({ times }) => String(times)],
  ['requests sent', ({ totals }) => String(totals.sent)],
  ['failed', ({ totals }) => String(totals.failed)],
  ['wrong', ({ totals }) => String(totals.wrong)],
  ['ended with their process', ({ totals }) => String(totals.withProcess)],
  ['writes acknowledged', ({ totals }) => String(totals.acknowledged)],
  ['lost', ({ totals }) => String(totals.lost)],
  ['unverified', ({ totals }) => String(totals.unverified)],
  ['session requests', ({ totals }) => String(totals.sessionRequests)],
  ['strayed', ({ totals }) => String(totals.strayed)],
  ['ms without leader, each time', ({ totals, times }) => String(Math.round(totals.leaderlessMs / Math.max(1, times)))],
  ['digests compared', ({ totals }) => String(totals.compared)],
  ['divergences', ({ totals }) => String(totals.divergences)],
];

const ADDRESS_COLUMNS: Columns<AddressResult> = [
  ['fault', ({ name }) => name],
  ['moves', ({ moves }) => String(moves)],
  ['streams', ({ streams }) => String(streams)],
  ['broken', ({ broken }) => String(broken)],
  ['longest wait, ms', ({ longestGapMs }) => String(longestGapMs)],
  ['within limits', ({ violations }) => (violations.length === 0 ? 'yes' : 'NO')],
];

export function formatTable(rows: readonly Row[], total: Totals): string {
  const times = rows.reduce((sum, row) => sum + row.times, 0);
  const all = [...rows, { name: '**total**', times, totals: total }];
  return format(COLUMNS, all);
}

export function formatAddressTable(results: readonly AddressResult[]): string {
  return format(ADDRESS_COLUMNS, results);
}

function format<T>(columns: Columns<T>, rows: readonly T[]): string {
  const cells = [columns.map(([title]) => title), ...rows.map((row) => columns.map(([, text]) => text(row)))];
  const widths = columns.map((_, at) => Math.max(...cells.map((line) => line[at]?.length ?? 0)));
  const lines = cells.map((line) => `| ${line.map((cell, at) => pad(cell, widths[at] ?? 0, at)).join(' | ')} |`);
  const rule = `|${widths.map((width, at) => (at === 0 ? '-'.repeat(width + 2) : `${'-'.repeat(width + 1)}:`)).join('|')}|`;
  return [lines[0], rule, ...lines.slice(1)].join('\n');
}

const pad = (text: string, width: number, column: number): string =>
  column === 0 ? text.padEnd(width) : text.padStart(width);
