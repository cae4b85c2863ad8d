/** Loops over many rows without blocking the control thread, which also sends the heartbeats of Raft. */
import { setImmediate as nextTurn } from 'node:timers/promises';

/** The number of rows that take about a millisecond. */
const STEP_ROWS_COUNT = 500;

export async function forEachInSteps<T>(rows: Iterable<T>, visit: (row: T) => void): Promise<void> {
  let count = 0;
  for (const row of rows) {
    visit(row);
    if (++count % STEP_ROWS_COUNT === 0) await nextTurn();
  }
}

export async function mapInSteps<T, R>(rows: Iterable<T>, convert: (row: T) => R | null): Promise<R[]> {
  const results: R[] = [];
  await forEachInSteps(rows, (row) => {
    const result = convert(row);
    if (result !== null) results.push(result);
  });
  return results;
}
