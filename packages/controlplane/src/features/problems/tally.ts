/** What the clients of a site got in a period. Nodes send tallies to the leader, so they are plain JSON. Pure. */
import { addFailures, addServed, type Evidence, type ResponseRow } from '@flotilla/shared';

export const SLICE_MS = 5_000;
const NAMES_MAX_COUNT = 64;

export interface Tally extends Evidence {
  /** All requests, streams and failed handshakes. */
  requests: number;
  /** Those that went to a pool. */
  tested: number;
  /** The tables of the pools that have failed. */
  readonly responses: (readonly [pool: string, rows: readonly ResponseRow[]])[];
  /** The ids of the problems that would explain the failures. */
  readonly causeIds: string[];
  /** The nodes on which clients have failed. */
  readonly nodes: string[];
}

export const emptyTally = (): Tally => ({
  requests: 0,
  tested: 0,
  failures: [],
  served: [],
  worked: [],
  responses: [],
  causeIds: [],
  nodes: [],
});

export function addTally(sum: Tally, other: Partial<Tally>): void {
  for (const field of ['requests', 'tested'] as const) sum[field] += other[field] ?? 0;
  for (const failures of other.failures ?? []) addFailures(sum.failures, failures);
  for (const client of other.served ?? []) addServed(sum.served, client);
  for (const table of other.responses ?? []) if (sum.responses.length < NAMES_MAX_COUNT) sum.responses.push(table);
  for (const field of ['worked', 'causeIds', 'nodes'] as const)
    for (const name of other[field] ?? [])
      if (sum[field].length < NAMES_MAX_COUNT && !sum[field].includes(name)) sum[field].push(name);
}
