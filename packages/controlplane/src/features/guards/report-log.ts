/** Keeps the latest counts of this node's proxy threads, until the leader fetches them for a guard. */
import { randomBytes } from 'node:crypto';
import { type NodeReports, ROUTE_COUNT, ROUTE_COUNTS_LENGTH, type RouteCounts } from '@flotilla/shared';
import { REPORTS_KEPT_MS, REPORTS_KEPT_ROWS_COUNT } from './state/limits.ts';

const DETAILS = ['redirects', 'shiftedErrors', 'failed', 'rejected', 'late'] as const;

const rowsIn = ({ keys }: RouteCounts): number => keys.length + 1;

export class ReportLog {
  /** Makes the cursors of an earlier run of this thread invalid. */
  readonly #run = randomBytes(4).toString('hex');
  /** Oldest first. They stay as they arrive, because usually no guard needs them. */
  readonly #reports: { readonly atMs: number; readonly counts: RouteCounts }[] = [];
  #addedCount = 0;
  #rowsCount = 0;

  add(counts: RouteCounts, atMs: number): void {
    this.#reports.push({ atMs, counts });
    this.#addedCount += 1;
    this.#rowsCount += rowsIn(counts);
    for (let oldest = this.#reports[0]; oldest !== undefined; oldest = this.#reports[0]) {
      if (this.#rowsCount <= REPORTS_KEPT_ROWS_COUNT && atMs - oldest.atMs <= REPORTS_KEPT_MS) break;
      this.#rowsCount -= rowsIn(oldest.counts);
      this.#reports.shift();
    }
  }

  read(cursor: string, nowMs: number): Omit<NodeReports, 'bindErrors'> {
    const [run, seenCount] = cursor.split('-');
    const newCount = run === this.#run ? this.#addedCount - Number(seenCount) : Infinity;
    const reports = this.#reports.slice(Math.max(0, this.#reports.length - newCount));
    const items = reports.map(({ atMs, counts }) => {
      const { revision, listeners } = counts;
      return { ageMs: Math.round(nowMs - atMs), revision, ...routeRows(counts), listeners };
    });
    return { cursor: `${this.#run}-${this.#addedCount}`, items };
  }
}

function routeRows({ keys, counts }: RouteCounts): Record<'routes' | 'details', Record<string, number[]>> {
  const details: Record<string, number[]> = {};
  const rows: Record<string, number[]> = {};
  for (const [position, key] of keys.entries()) {
    const all = counts.subarray(position * ROUTE_COUNTS_LENGTH, (position + 1) * ROUTE_COUNTS_LENGTH);
    const of = (name: keyof typeof ROUTE_COUNT): number => all[ROUTE_COUNT[name]] ?? 0;
    const totals = [of('requests'), of('errors'), of('clientErrors'), of('incomplete'), of('shifted'), of('stalled')];
    const row = [...totals, ...all.subarray(ROUTE_COUNT.firstBucket)].map(
      (count, at) => count + (rows[key]?.[at] ?? 0),
    );
    rows[key] = row.slice(0, row.findLastIndex((count) => count > 0) + 1);
    // The count of tested requests is sent as a difference, which is usually zero.
    const added = [...DETAILS.map(of), of('requests') - of('tested')];
    details[key] = added.map((count, at) => count + (details[key]?.[at] ?? 0));
  }
  return { routes: rows, details };
}
