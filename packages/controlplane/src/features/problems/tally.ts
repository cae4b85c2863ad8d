/** What the clients of a site got in a period. Nodes send tallies to the leader, so they are plain JSON. Pure. */
import { addFailures, type Evidence } from '@flotilla/shared';

export const SLICE_MS = 5_000;
const NAMES_MAX_COUNT = 64;

export interface Tally extends Evidence {
  /** All requests, streams and failed handshakes. */
  requests: number;
  /** Those that speak for a backend. See `ROUTE_COUNT.tested`. */
  tested: number;
  /** Those with a 4xx status, which shows neither that the site works nor that it fails. */
  refused: number;
  /** The ids of the problems that would explain the failures. */
  readonly causeIds: string[];
  /** The nodes on which clients have failed. */
  readonly nodes: string[];
}

export const emptyTally = (): Tally => ({
  requests: 0,
  tested: 0,
  refused: 0,
  failures: [],
  worked: [],
  causeIds: [],
  nodes: [],
});

export function addTally(sum: Tally, other: Partial<Tally>): void {
  for (const field of ['requests', 'tested', 'refused'] as const) sum[field] += other[field] ?? 0;
  for (const failures of other.failures ?? []) addFailures(sum.failures, failures);
  for (const field of ['worked', 'causeIds', 'nodes'] as const)
    for (const name of other[field] ?? [])
      if (sum[field].length < NAMES_MAX_COUNT && !sum[field].includes(name)) sum[field].push(name);
}
