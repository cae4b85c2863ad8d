/**
 * Decides whether a request belongs to a client, host or path that takes too much of a pool. The counts are those of the
 * whole node. Times are those of `sharedClockMs`.
 */
import { FLOW_CELLS_COUNT, type FlowCounts, hash32 } from '@flotilla/shared';

/** The cells of a request's flows. A section is the first segment of a path. */
export type Cells = readonly [all: number, client: number, host: number, section: number, path: number];

const [ALL, CLIENT, HOST, SECTION, PATH] = [0, 1, 2, 3, 4] as const;
/** The flows that tell what a request asks for, rather than who asks. */
const TARGETS = [HOST, SECTION, PATH] as const;
/** A browser opens six connections, so fewer requests than this are never too many. */
const HEAVY_MIN_COUNT = 8;
/** A flow is heavy above this share of the pool's requests. It is normal for one host or path to have most of them. */
const CLIENT_SHARE_RATIO = 0.25;
const TARGET_SHARE_RATIO = 0.75;
/** A flow can only be unfair if the pool has had a request outside it within this time. */
const OTHERS_RECENT_MS = 30_000;
/** A flow counts as stuck for this long after its last stuck request, unless it gets a timely response. */
const STUCK_RECENT_MS = 5_000;
/** The cap of a stuck flow shrinks in each period in which all backends lack workers, and grows in every other. */
const CAP_PERIOD_MS = 1_000;
const CAP_SHRINK_RATIO = 0.8;
const CAP_GROWTH_RATIO = 1.25;
const CAP_EXPIRY_MS = 10_000;
const PATH_MAX_SEGMENTS_COUNT = 4;
const PATH_MAX_CHARS = 256;
/** A segment with a digit is most likely an ID, unless it is the version of an API. */
const ID_SEGMENT = /^(?!v\d$).*\d/;

/** The order in the queue. */
export const RANK = { light: 0, heavyTarget: 1, heavyClient: 2, departed: 3 } as const;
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
  return [
    cell(ALL, ''),
    cell(CLIENT, client),
    cell(HOST, host),
    cell(SECTION, segments[0] ?? ''),
    cell(PATH, segments.join('/')),
  ];
}

export const clientCell = (cells: Cells): number => cells[CLIENT];

/** Remembers the last two flows of each kind that a pool has had on this thread. */
export class RecentFlows {
  readonly #kinds = Array.from({ length: PATH + 1 }, () => ({ last: -1, lastMs: -Infinity, otherMs: -Infinity }));

  note(cells: Cells, nowMs: number): void {
    for (const [kind, recent] of this.#kinds.entries()) {
      if (recent.last !== cells[kind]) recent.otherMs = recent.lastMs;
      recent.last = cells[kind] as number;
      recent.lastMs = nowMs;
    }
  }

  hasOthers(cells: Cells, kind: number, nowMs: number): boolean {
    const recent = this.#kinds[kind];
    return (
      recent !== undefined && nowMs - (recent.last === cells[kind] ? recent.otherMs : recent.lastMs) < OTHERS_RECENT_MS
    );
  }
}

export class Fairness {
  readonly table: FlowCounts;
  readonly #recent: RecentFlows;

  constructor(table: FlowCounts, recent: RecentFlows) {
    this.table = table;
    this.#recent = recent;
  }

  count(cells: Cells, count: 'present' | 'open', by: number): void {
    for (const cell of cells) this.table.add(cell, count, by);
  }

  noteLate(cells: Cells, slot: number): void {
    for (const kind of TARGETS) this.table.noteLate(cells[kind], slot);
  }

  noteTimely(cells: Cells): void {
    for (const kind of TARGETS) this.table.noteTimely(cells[kind]);
  }

  noteStuck(cells: Cells, nowMs: number): void {
    for (const kind of TARGETS) this.table.set(cells[kind], 'stuckMs', nowMs);
  }

  /** True if the request is late because of what it asks for, so that another backend would be no faster. */
  isLateEverywhere(cells: Cells): boolean {
    return this.table.isLateEverywhere(cells[SECTION]) || this.table.isLateEverywhere(cells[PATH]);
  }

  /** A flow that has no worker is never heavy, so it cannot starve. */
  rank(cells: Cells, nowMs: number): Rank {
    if (this.#isHeavy(cells, CLIENT, CLIENT_SHARE_RATIO, nowMs)) return RANK.heavyClient;
    const isHeavy = TARGETS.some(
      (kind) =>
        this.#isHeavy(cells, kind, TARGET_SHARE_RATIO, nowMs) ||
        (this.#isStuck(cells, kind, nowMs) && 2 * this.table.open(cells[kind]) > this.table.open(cells[ALL])),
    );
    return isHeavy ? RANK.heavyTarget : RANK.light;
  }

  /**
   * Returns the cell of a stuck flow that may take no further worker, or null. The order of the queue cannot protect the
   * others from it, because it would take each worker that is idle for a moment, and keep it.
   */
  heldCell(cells: Cells, isPoolTight: boolean, nowMs: number): number | null {
    for (const kind of TARGETS) {
      if (!this.#isStuck(cells, kind, nowMs)) continue;
      const cap = this.#cap(cells[kind], cells[ALL], isPoolTight, nowMs);
      if (cap > 0 && this.table.open(cells[kind]) >= cap) return cells[kind];
    }
    return null;
  }

  #isHeavy(cells: Cells, kind: number, shareRatio: number, nowMs: number): boolean {
    const { table } = this;
    const cell = cells[kind] as number;
    const count = table.present(cell);
    if (count < HEAVY_MIN_COUNT || count <= table.present(cells[ALL]) * shareRatio || table.open(cell) <= 0)
      return false;
    return this.#recent.hasOthers(cells, kind, nowMs);
  }

  #isStuck(cells: Cells, kind: number, nowMs: number): boolean {
    const cell = cells[kind] as number;
    if (!this.table.isLate(cell) || nowMs - (this.table.get(cell, 'stuckMs') || -Infinity) > STUCK_RECENT_MS)
      return false;
    return this.#recent.hasOthers(cells, kind, nowMs);
  }

  /** Returns 0 if the flow has no cap. It may always have a third of the open requests. */
  #cap(cell: number, allCell: number, isPoolTight: boolean, nowMs: number): number {
    const { table } = this;
    const ageMs = nowMs - table.get(cell, 'capMs');
    const before = ageMs > CAP_EXPIRY_MS ? 0 : table.get(cell, 'cap');
    if (before === 0 ? !isPoolTight : ageMs < CAP_PERIOD_MS) return before;
    const openCount = table.open(cell);
    const othersCount = table.open(allCell) - openCount;
    const cap = isPoolTight
      ? Math.floor(Math.max(1, othersCount / 2, Math.min(before || Infinity, openCount) * CAP_SHRINK_RATIO))
      : before * CAP_GROWTH_RATIO + 1;
    table.set(cell, 'cap', cap);
    table.set(cell, 'capMs', nowMs);
    return cap;
  }
}
