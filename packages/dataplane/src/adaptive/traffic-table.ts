/**
 * What the proxy threads of a node know about pools, request classes and clients, in shared memory. Each is hashed to a
 * cell, whose offset the functions here return. Times are those of `sharedClockMs`.
 *
 * The values are statistics, so they need no locks. None counts open requests, so a thread that crashes leaves nothing behind.
 */

/** The cells of pools, classes and flows begin with these values of `usage.ts`. */
export const USAGE = { workMs: 0, atMs: 1, normalWorkMs: 2 } as const;

export const POOL = {
  /** The usage of a flow that causes one unit of work per backend and millisecond, which converts normal work into a rate. */
  unitFlow: 3,
  /** Until these times, the pool lacks workers, and has a backlog. */
  shortageUntilMs: 6,
  backlogUntilMs: 7,
  /** When clients have begun to give up, when the last one did, and how long they wait. */
  firstGaveUpMs: 8,
  gaveUpMs: 9,
  timeoutMs: 10,
  /** From this time on, a multiple of the normal usage has lasted, and becomes normal itself. */
  lastingFromMs: 11,
  latencyMs: 12,
} as const;

export const CLASS = {
  /** The hash of the class that has the cell. */
  owner: 3,
  samplesCount: 4,
  sampledMs: 5,
  usualMs: 6,
  recentMs: 7,
  /** The send time of the latest request of this class that got its response in time. */
  timelySentMs: 8,
  /** Until this time, it hangs. It then gets one request after each pause. */
  hangsUntilMs: 9,
  pauseMs: 10,
  admittedMs: 11,
  /** Until these times, it counts as one that fails, and as one that is served even by a backend with errors. */
  failedUntilMs: 12,
  servedUntilMs: 13,
} as const;
export const CLASS_LENGTH = 14;

interface Region {
  readonly start: number;
  /** A power of two. */
  readonly cellsCount: number;
  readonly cellLength: number;
}

const after = ({ start, cellsCount, cellLength }: Region): number => start + cellsCount * cellLength;

const POOLS: Region = { start: 0, cellsCount: 4_096, cellLength: 13 };
const CLASSES: Region = { start: after(POOLS), cellsCount: 8_192, cellLength: CLASS_LENGTH };
/** The classes of single backends have a region of their own, so that a large pool does not displace those of the others. */
const BACKEND_CLASSES: Region = { ...CLASSES, start: after(CLASSES) };
const FLOWS: Region = { start: after(BACKEND_CLASSES), cellsCount: 16_384, cellLength: 3 };
const VISITS: Region = { start: after(FLOWS), cellsCount: 131_072, cellLength: 2 };

const cellIn = ({ start, cellsCount, cellLength }: Region, hash: number): number =>
  start + (hash & (cellsCount - 1)) * cellLength;

export const poolCell = (hash: number): number => cellIn(POOLS, hash);
/** The class of a single backend has a negative hash. */
export const classCell = (hash: number): number => cellIn(hash < 0 ? BACKEND_CLASSES : CLASSES, hash);
/** The cell of a client or a host. A collision can only make its usage look higher. */
export const flowCell = (hash: number): number => cellIn(FLOWS, hash);

export function noteVisit(table: Float64Array, clientHash: number, nowMs: number): void {
  const cell = cellIn(VISITS, clientHash);
  table[cell] = clientHash;
  table[cell + 1] = nowMs;
}

/** Returns -Infinity for a client that has made no visit, or whose cell another has taken. */
export function lastVisitMs(table: Float64Array, clientHash: number): number {
  const cell = cellIn(VISITS, clientHash);
  return table[cell] === clientHash ? (table[cell + 1] as number) : -Infinity;
}
