/** Decides when this node visits the ports of the addresses that others hold, and what a failed visit means. */
import type { Path } from './targets.ts';
import type { VisitResult } from './visit.ts';

const EVERY_MS = 10_000;
/** With many paths, each is visited less often, so that the cost stays the same. */
const PER_PATH_MS = 1_000;
const RETRY_MS = 1_000;
/** A path that has never worked is probably closed to the nodes on purpose, and each attempt may be logged there. */
const UNKNOWN_MAX_MS = 300_000;
const STARTED_PER_ROUND_COUNT = 4;

/** A visit fails only on a path that has worked before. Until then, its verdict is `unknown`. */
export type VisitVerdict = 'reached' | 'failed' | 'unknown';

export interface HeldPath extends Path {
  readonly holder: string;
}

interface Track {
  path: HeldPath;
  hasWorked: boolean;
  verdict: VisitVerdict;
  failuresCount: number;
  /** Infinity during a visit. */
  dueMs: number;
}

export interface VisitorOptions {
  readonly visit: (ip: string, port: number) => Promise<VisitResult>;
  readonly onVerdict: (path: HeldPath, verdict: VisitVerdict) => void;
  /** Whether the path has worked before this node started. */
  readonly hasWorkedBefore: (key: string) => boolean;
  readonly nowMs: () => number;
}

export class Visitor {
  readonly #options: VisitorOptions;
  #tracks = new Map<string, Track>();

  constructor(options: VisitorOptions) {
    this.#options = options;
  }

  /** `paths` include this node's own, so that it remembers what has worked when an address moves on. */
  setPaths(paths: readonly HeldPath[]): void {
    const tracks = paths.map((path): [string, Track] => {
      const known = this.#tracks.get(path.key);
      if (known?.path.holder === path.holder) return [path.key, Object.assign(known, { path })];
      const hasWorked = known?.hasWorked ?? this.#options.hasWorkedBefore(path.key);
      return [path.key, { path, hasWorked, verdict: 'unknown', failuresCount: 0, dueMs: 0 }];
    });
    this.#tracks = new Map(tracks);
  }

  get workedKeys(): string[] {
    return [...this.#tracks].flatMap(([key, { hasWorked }]) => (hasWorked ? key : []));
  }

  isReached(key: string): boolean {
    return this.#tracks.get(key)?.verdict === 'reached';
  }

  /** Repeats the verdicts for a holder that has not got them. */
  repeatFor(holder: string): void {
    for (const { path, verdict } of this.#tracks.values())
      if (path.holder === holder) this.#options.onVerdict(path, verdict);
  }

  visitSoon(key: string): void {
    const track = this.#tracks.get(key);
    if (track?.verdict === 'reached' && track.dueMs < Infinity) track.dueMs = 0;
  }

  /** A firewall now admits only real clients. The holder forgets too, because it visits once the address has moved. */
  forget(key: string): void {
    const track = this.#tracks.get(key);
    if (track === undefined || track.verdict === 'reached') return;
    track.hasWorked = false;
    this.#setVerdict(track, 'unknown');
  }

  /** Starts the visits that are due, except to the addresses that `isVisited` leaves out. */
  run(isVisited: (holder: string) => boolean): void {
    const nowMs = this.#options.nowMs();
    const due = this.#tracks.values().filter(({ path, dueMs }) => dueMs <= nowMs && isVisited(path.holder));
    for (const track of [...due].toSorted((a, b) => a.dueMs - b.dueMs).slice(0, STARTED_PER_ROUND_COUNT))
      void this.#visit(track);
  }

  async #visit(track: Track): Promise<void> {
    track.dueMs = Infinity;
    const result = await this.#options.visit(track.path.ip, track.path.port);
    if (this.#tracks.get(track.path.key) !== track) return;
    if (result === 'local') {
      track.dueMs = this.#options.nowMs() + EVERY_MS;
      return this.#setVerdict(track, 'unknown');
    }
    if (result === 'reached' || result === 'denied') track.hasWorked = result === 'reached';
    track.failuresCount = result === 'reached' ? 0 : track.failuresCount + 1;
    this.#setVerdict(track, result === 'reached' ? 'reached' : track.hasWorked ? 'failed' : 'unknown');
    const pausesMs = {
      reached: Math.max(EVERY_MS, this.#tracks.size * PER_PATH_MS),
      failed: RETRY_MS,
      unknown: Math.min(RETRY_MS * 2 ** (track.failuresCount - 1), UNKNOWN_MAX_MS),
    };
    track.dueMs = this.#options.nowMs() + pausesMs[track.verdict];
  }

  #setVerdict(track: Track, verdict: VisitVerdict): void {
    if (verdict === track.verdict) return;
    track.verdict = verdict;
    this.#options.onVerdict(track.path, verdict);
  }
}
