/**
 * Decides whether a request belongs to a client, host or path that takes too much of a pool. The counts are those of the
 * whole node. Times are those of `sharedClockMs`.
 */
import { FLOW_CELLS_COUNT, type FlowCounts, hash32 } from '@flotilla/shared';

/** The cells of a request's flows. A section is the first segment of a path. */
export type Cells = readonly [
  all: number,
  client: number,
  host: number,
  section: number,
  path: number,
  clientPath: number,
];

const [ALL, CLIENT, HOST, SECTION, PATH, CLIENT_PATH] = [0, 1, 2, 3, 4, 5] as const;
/** The flows that tell what a request asks for, rather than who asks. */
const TARGETS = [HOST, SECTION, PATH] as const;
/** A browser opens six connections, so fewer requests than this are never too many. */
const HEAVY_MIN_COUNT = 8;
/** A flow is heavy above this share of the pool's requests. It is normal for one host or path to have most of them. */
const CLIENT_SHARE_RATIO = 0.25;
const TARGET_SHARE_RATIO = 0.75;
/** Among the requests of a heavy client, those for a path with more than this share come last. */
const OWN_SHARE_RATIO = 0.5;
/** A flow can only be unfair if the pool has had a request outside it within this time. */
const OTHERS_RECENT_MS = 30_000;
/** Unless a stuck flow gets a timely response, it stays stuck while it has open requests, and at least this long. */
const STUCK_RECENT_MS = 5_000;
/** The cap of a stuck flow shrinks in each period in which nearly all backends lack workers, grows with the others, and
 * doubles if none does. */
const CAP_PERIOD_MS = 1_000;
const FREE_MIN_RATIO = 0.1;
const CAP_SHRINK_RATIO = 0.8;
const CAP_GROWTH_RATIO = 0.25;
const CAP_GROWTH_COUNT = 0.5;
/** A stuck flow may always have this many requests for each open request of the others. */
const CAP_MIN_RATIO = 0.1;
/** A request is not diverted before it has taken this many times as long as the last one for its path. */
const DIVERSION_RATIO = 1.5;
const DIVERSION_PAUSE_MS = 2_000;
/** A path that has responded to a stuck request is known to be merely slow for this long. */
const SLOW_RECENT_MS = 120_000;
const GAVE_UP_RECENT_MS = 30_000;
const CAP_EXPIRY_MS = 10_000;
const PATH_MAX_SEGMENTS_COUNT = 4;
const PATH_MAX_CHARS = 256;
/** A segment with a digit is most likely an ID, unless it is the version of an API. */
const ID_SEGMENT = /^(?!v\d$).*\d/;

/** The order in the queue. */
export const RANK = {
  light: 0,
  heavyTarget: 1,
  heavyHostPath: 2,
  heavyClient: 3,
  heavyClientPath: 4,
  departed: 5,
} as const;
export type Rank = (typeof RANK)[keyof typeof RANK];

export interface FlowNames {
  readonly pool: string;
  /** An IPv4 address or an IPv6 /64. */
  readonly client: string;
  readonly host: string;
  readonly path: string;
}

export function cellsOf({ pool, client, host, path }: FlowNames): Cells {
  const seed = hash32(pool, 0);
  const cell = (kind: number, name: string): number => hash32(name, seed + kind) % FLOW_CELLS_COUNT;
  const segments = path
    .slice(1, PATH_MAX_CHARS)
    .split('/', PATH_MAX_SEGMENTS_COUNT)
    .map((segment) => (ID_SEGMENT.test(segment) ? '' : segment));
  const pattern = segments.join('/');
  return [
    cell(ALL, ''),
    cell(CLIENT, client),
    cell(HOST, host),
    cell(SECTION, segments[0] ?? ''),
    cell(PATH, pattern),
    cell(CLIENT_PATH, `${client} ${host} ${pattern}`),
  ];
}

export const clientCell = (cells: Cells): number => cells[CLIENT];

export class Fairness {
  readonly table: FlowCounts;

  constructor(table: FlowCounts) {
    this.table = table;
  }

  noteSeen(cells: Cells, nowMs: number): void {
    for (let kind = CLIENT; kind <= PATH; kind++) this.table.noteSeen(cells[ALL] + kind, cells[kind] as number, nowMs);
  }

  /** A heavy client must not make the hosts and paths that it requests look heavy too. */
  countsForTargets(cells: Cells, nowMs: number): boolean {
    return !this.#isHeavy(cells, CLIENT, CLIENT_SHARE_RATIO, nowMs);
  }

  count(cells: Cells, count: 'present' | 'open', by: number, includesTargets = true): void {
    for (let kind = ALL; kind <= (includesTargets ? PATH : CLIENT); kind++)
      this.table.add(cells[kind] as number, count, by);
    this.table.add(cells[CLIENT_PATH], count, by);
  }

  noteLate(cells: Cells, slot: number): void {
    for (const kind of TARGETS) this.table.noteLate(cells[kind], slot);
  }

  noteTimely(cells: Cells, sentMs: number): void {
    const { table } = this;
    for (const kind of TARGETS) {
      table.noteTimely(cells[kind]);
      if (sentMs <= table.get(cells[kind], 'timelyMs')) continue;
      table.set(cells[kind], 'timelyMs', sentMs);
      table.set(cells[kind], 'stuckMs', 0);
    }
  }

  noteLatency(cells: Cells, latencyMs: number): void {
    this.table.noteLatency(cells[PATH], Math.max(1, latencyMs));
    this.table.noteLatency(cells[SECTION], Math.max(1, latencyMs));
  }

  /** Takes the response to a stuck request. */
  noteSlow(cells: Cells, nowMs: number): void {
    this.table.noteSlow(cells[PATH], nowMs);
    for (const kind of TARGETS) this.table.set(cells[kind], 'gaveUpCount', 0);
  }

  /** True for a path whose requests take long, but whose clients wait for them, such as one for long polls. */
  isMerelySlow(cells: Cells, nowMs: number): boolean {
    return nowMs - this.table.slowMs(cells[PATH]) < SLOW_RECENT_MS;
  }

  noteGaveUp(cells: Cells, nowMs: number): void {
    for (const kind of TARGETS) {
      this.table.set(cells[kind], 'gaveUpCount', this.gaveUpCount(cells[kind], nowMs) + 1);
      this.table.set(cells[kind], 'gaveUpMs', nowMs);
    }
  }

  /** Returns how many clients in a row have recently given up on stuck requests of a flow. */
  gaveUpCount(cell: number, nowMs: number): number {
    return nowMs - this.table.get(cell, 'gaveUpMs') < GAVE_UP_RECENT_MS ? this.table.get(cell, 'gaveUpCount') : 0;
  }

  /** A flow that has had a timely response to a younger request is not stuck as a whole. */
  noteStuck(cells: Cells, sentMs: number, nowMs: number): void {
    const { table } = this;
    for (const kind of TARGETS)
      if (table.get(cells[kind], 'timelyMs') < sentMs) table.set(cells[kind], 'stuckMs', nowMs);
  }

  /**
   * Returns false if a request may be late because of what it asks for, so that it would only occupy a second worker.
   * A path whose section has never had a response may always take that long. Until it has had a timely one again, one diversion at
   * a time finds out whether it still works.
   */
  takeDiversion(cells: Cells, sentMs: number, nowMs: number): boolean {
    const { table } = this;
    const cell = cells[PATH];
    const usualMs = table.latencyMs(cell) || table.latencyMs(cells[SECTION]) || Infinity;
    if (nowMs - sentMs < usualMs * DIVERSION_RATIO) return false;
    if (table.isLateEverywhere(cells[SECTION]) || table.isLateEverywhere(cell)) return false;
    if (table.get(cell, 'timelyMs') > sentMs) return true;
    if (nowMs - (table.get(cell, 'divertedMs') || -Infinity) < DIVERSION_PAUSE_MS) return false;
    table.set(cell, 'divertedMs', nowMs);
    return true;
  }

  /** A flow that has no worker is never heavy, so it cannot starve. */
  rank(cells: Cells, nowMs: number): Rank {
    if (this.#isHeavy(cells, CLIENT, CLIENT_SHARE_RATIO, nowMs)) return this.#rankInClient(cells);
    const isHostHeavy = this.#isHeavyTarget(cells, HOST, nowMs);
    const isPathHeavy = this.#isHeavyTarget(cells, SECTION, nowMs) || this.#isHeavyTarget(cells, PATH, nowMs);
    // A flood makes both its host and its path heavy, and requests that share only one of them must still pass it.
    if (isHostHeavy && isPathHeavy) return RANK.heavyHostPath;
    return isHostHeavy || isPathHeavy ? RANK.heavyTarget : RANK.light;
  }

  /**
   * Returns the cell of a stuck flow that may take no further worker, or null. The order of the queue cannot protect the
   * others from it, because it would take each worker that is idle for a moment, and keep it.
   */
  heldCell(cells: Cells, freeRatio: number, nowMs: number): number | null {
    for (const kind of TARGETS) {
      if (!this.#isStuck(cells, kind, nowMs)) continue;
      const cap = this.#cap(cells[kind], cells[ALL], freeRatio, nowMs);
      const openCount = this.table.open(cells[kind]);
      // One stuck request is little evidence, so a second one may show that the flow works.
      const isTrial = openCount === 1 && !this.table.isLateEverywhere(cells[kind]);
      if (cap > 0 && openCount + 1 > cap && !isTrial) return cells[kind];
    }
    return null;
  }

  isStuck(cells: Cells, nowMs: number): boolean {
    return TARGETS.some((kind) => this.#isStuck(cells, kind, nowMs));
  }

  /** One address can stand for many users, of whom only one floods a host or path. */
  #rankInClient(cells: Cells): Rank {
    const { table } = this;
    const isMost = table.present(cells[CLIENT_PATH]) > table.present(cells[CLIENT]) * OWN_SHARE_RATIO;
    return isMost && table.open(cells[CLIENT_PATH]) > 0 ? RANK.heavyClientPath : RANK.heavyClient;
  }

  #isHeavyTarget(cells: Cells, kind: (typeof TARGETS)[number], nowMs: number): boolean {
    return (
      this.#isHeavy(cells, kind, TARGET_SHARE_RATIO, nowMs) ||
      (this.#isStuck(cells, kind, nowMs) && 2 * this.table.open(cells[kind]) > this.table.open(cells[ALL]))
    );
  }

  #hasOthers(cells: Cells, kind: number, nowMs: number): boolean {
    return nowMs - this.table.otherSeenMs(cells[ALL] + kind, cells[kind] as number) < OTHERS_RECENT_MS;
  }

  #isHeavy(cells: Cells, kind: number, shareRatio: number, nowMs: number): boolean {
    const { table } = this;
    const cell = cells[kind] as number;
    const count = table.present(cell);
    if (count < HEAVY_MIN_COUNT || count <= table.present(cells[ALL]) * shareRatio || table.open(cell) <= 0)
      return false;
    return this.#hasOthers(cells, kind, nowMs);
  }

  /** A path that is known to work is not held for its host or section. */
  #isStuck(cells: Cells, kind: number, nowMs: number): boolean {
    const { table } = this;
    const isMarked = (cell: number): boolean => {
      const stuckMs = table.get(cell, 'stuckMs');
      return stuckMs !== 0 && (table.open(cell) > 0 || nowMs - stuckMs <= STUCK_RECENT_MS);
    };
    if (!isMarked(cells[kind] as number)) return false;
    return (isMarked(cells[PATH]) || table.get(cells[PATH], 'timelyMs') === 0) && this.#hasOthers(cells, kind, nowMs);
  }

  /** Returns 0 if the flow has no cap. `freeRatio` is the part of the backends that have workers to spare. */
  #cap(cell: number, allCell: number, freeRatio: number, nowMs: number): number {
    const { table } = this;
    const ageMs = nowMs - table.get(cell, 'capMs');
    const before = ageMs > CAP_EXPIRY_MS ? 0 : table.get(cell, 'cap');
    if (before === 0 ? freeRatio === 1 : ageMs < CAP_PERIOD_MS) return before;
    const openCount = table.open(cell);
    const minCount = Math.max(1, (table.open(allCell) - openCount) * CAP_MIN_RATIO);
    let cap = openCount;
    if (freeRatio < FREE_MIN_RATIO && table.isLateEverywhere(cell))
      cap = Math.min(before || Infinity, openCount) * CAP_SHRINK_RATIO;
    else if (freeRatio === 1) cap = 2 * Math.min(before, openCount) + 1;
    else if (before > 0)
      cap = Math.min(before, 2 * openCount + 1) + (before * CAP_GROWTH_RATIO + CAP_GROWTH_COUNT) * freeRatio;
    table.set(cell, 'cap', Math.max(minCount, cap));
    table.set(cell, 'capMs', nowMs);
    return table.get(cell, 'cap');
  }
}
