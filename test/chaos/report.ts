/** Formats the chaos report as a Markdown table that can be pasted into the documentation. */
import type { Totals } from './workload.ts';

export interface Row {
  readonly name: string;
  readonly times: number;
  readonly totals: Totals;
}

const COLUMNS: readonly (readonly [string, (row: Row) => string])[] = [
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

export function formatTable(rows: readonly Row[], total: Totals): string {
  const times = rows.reduce((sum, row) => sum + row.times, 0);
  const all = [...rows, { name: '**total**', times, totals: total }];
  const cells = [COLUMNS.map(([title]) => title), ...all.map((row) => COLUMNS.map(([, text]) => text(row)))];
  const widths = COLUMNS.map((_, at) => Math.max(...cells.map((line) => line[at]?.length ?? 0)));
  const lines = cells.map((line) => `| ${line.map((cell, at) => pad(cell, widths[at] ?? 0, at)).join(' | ')} |`);
  const rule = `|${widths.map((width, at) => (at === 0 ? '-'.repeat(width + 2) : `${'-'.repeat(width + 1)}:`)).join('|')}|`;
  return [lines[0], rule, ...lines.slice(1)].join('\n');
}

const pad = (text: string, width: number, column: number): string =>
  column === 0 ? text.padEnd(width) : text.padStart(width);
