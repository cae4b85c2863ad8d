/**
 * This node's own opinion of every backend: when to probe, and what a run of results means. Nothing here is shared;
 * opinions leave through `onOpinion` and become observations (observer.ts).
 *
 * The first probe runs at once and its result is the first opinion, so that a new node or backend is known within one
 * probe; from then on the pool's thresholds hold. A result that contradicts the opinion is checked again after a fifth
 * of the interval (Nagios calls it a soft state): detection costs one interval, not several. Jitter keeps nodes apart.
 */
import { probeJitterRatio } from '../../limits.ts';
import { type Deadline, Deadlines } from './deadlines.ts';
import { probe } from './probe.ts';
import { ProbeQueue } from './probe-queue.ts';
import type { ProbeResult, ProbeTarget } from './target.ts';

export interface Opinion {
  readonly pool: string;
  readonly backend: string;
  readonly ok: boolean;
  readonly latencyMs: number;
  readonly detail: string;
  readonly intervalMs: number;
  /** Wall clock of the last probe, for people. */
  readonly atMs: number;
}

export interface ProberOptions {
  /** The opinion of a backend was formed or changed, or has another reason. */
  readonly onOpinion: (opinion: Opinion) => void;
  readonly onProbe?: (pool: string, seconds: number) => void;
  /** A pool has no backend to probe any more. */
  readonly onPoolRemoved?: (pool: string) => void;
  /** Uniform in [0, 1). */
  readonly random?: () => number;
}

interface Watched {
  target: ProbeTarget;
  opinion: Opinion | null;
  /** Detail of the opinion that left last. */
  told: string;
  /** Results in a row that contradict the opinion. */
  streak: number;
  /** When the next probe is due; null before the first one has ended. */
  next: Deadline<Watched> | null;
  /** Ends the probe that is under way, if there is one. */
  cancel: (() => void) | null;
}

const softIntervalRatio = 0.2;

export class Prober {
  readonly #options: ProberOptions;
  readonly #random: () => number;
  /** By pool, then by backend. */
  readonly #pools = new Map<string, Map<string, Watched>>();
  readonly #queue = new ProbeQueue<Watched>((watched) => this.#start(watched));
  readonly #intervals = new Deadlines<Watched>((due) => {
    for (const watched of due) this.#queue.add(watched.target.pool, watched);
    this.#queue.run();
  });
  #unsettled = 0;

  constructor(options: ProberOptions) {
    this.#options = options;
    this.#random = options.random ?? Math.random;
  }

  /**
   * Replaces the targets of `pools`, or all targets. Unchanged ones keep their schedule and opinion. Changed ones are probed at once,
   * and keep the opinion if the address is the same.
   */
  setTargets(targets: readonly ProbeTarget[], pools: readonly string[] = [...this.#pools.keys()]): void {
    const wanted = new Set(targets.map((target) => this.#watch(target)));
    for (const pool of pools) {
      const backends = this.#pools.get(pool);
      for (const [id, watched] of backends ?? []) {
        if (wanted.has(watched)) continue;
        backends?.delete(id);
        this.#stop(watched);
        if (watched.opinion === null) this.#unsettled -= 1;
      }
      if (backends?.size !== 0) continue;
      this.#pools.delete(pool);
      this.#queue.forget(pool);
      this.#options.onPoolRemoved?.(pool);
    }
    this.#queue.run();
  }

  /** Every target has been probed at least once. */
  get settled(): boolean {
    return this.#unsettled === 0;
  }

  opinion(pool: string, backend: string): Opinion | null {
    return this.#pools.get(pool)?.get(backend)?.opinion ?? null;
  }

  *opinions(): IterableIterator<Opinion> {
    for (const backends of this.#pools.values())
      for (const { opinion } of backends.values()) if (opinion !== null) yield opinion;
  }

  close(): void {
    this.setTargets([]);
  }

  #watch(target: ProbeTarget): Watched {
    const backends = this.#pools.get(target.pool) ?? new Map<string, Watched>();
    this.#pools.set(target.pool, backends);
    let watched = backends.get(target.backend);
    if (watched === undefined) {
      watched = { target, opinion: null, told: '', streak: 0, next: null, cancel: null };
      backends.set(target.backend, watched);
      this.#unsettled += 1;
    } else {
      if (JSON.stringify(watched.target) === JSON.stringify(target)) return watched;
      const hasMoved = watched.target.host !== target.host || watched.target.port !== target.port;
      if (hasMoved && watched.opinion !== null) {
        watched.opinion = null;
        this.#unsettled += 1;
      }
      this.#stop(watched);
      watched.target = target;
      watched.streak = 0;
    }
    this.#queue.add(target.pool, watched);
    return watched;
  }

  #stop(watched: Watched): void {
    const { pool } = watched.target;
    if (watched.next !== null) this.#intervals.cancel(watched.next);
    this.#queue.remove(pool, watched);
    if (watched.cancel === null) return;
    watched.cancel();
    watched.cancel = null;
    this.#queue.finished(pool);
  }

  #start(watched: Watched): void {
    watched.cancel = probe(watched.target, (result) => {
      watched.cancel = null;
      this.#queue.finished(watched.target.pool);
      this.#digest(watched, result);
    });
  }

  #digest(watched: Watched, result: ProbeResult): void {
    const { health, pool, backend } = watched.target;
    this.#options.onProbe?.(pool, result.latencyMs / 1000);
    const before = watched.opinion;
    const { intervalMs } = health;
    const { ok, latencyMs, detail } = result;
    const opinion: Opinion = { pool, backend, ok, latencyMs, detail, intervalMs, atMs: Date.now() };
    const contradicts = before !== null && before.ok !== result.ok;
    watched.streak = contradicts ? watched.streak + 1 : 0;
    const needed = result.ok ? health.healthyAfter : health.unhealthyAfter;
    const decided = before === null || (contradicts && watched.streak >= needed);
    if (decided || !contradicts) watched.opinion = opinion;
    if (before === null) this.#unsettled -= 1;
    if (decided) watched.streak = 0;
    this.#schedule(watched, contradicts && !decided ? intervalMs * softIntervalRatio : intervalMs);
    // Still down, but for another reason: told when it was the same twice, so that one that alternates stays quiet.
    const isOtherFault = !result.ok && before?.detail === result.detail && result.detail !== watched.told;
    if (!decided && !isOtherFault) return;
    watched.told = result.detail;
    this.#options.onOpinion(opinion);
  }

  #schedule(watched: Watched, intervalMs: number): void {
    const jitter = 1 + (this.#random() * 2 - 1) * probeJitterRatio;
    watched.next = this.#intervals.add(watched, Math.max(10, intervalMs * jitter));
  }
}
