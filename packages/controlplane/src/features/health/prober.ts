/**
 * Schedules the probes of all backends and keeps this node's own opinion of each (see opinion.ts). Opinions are local.
 * They are reported through `onOpinion`, and observer.ts turns them into observations.
 *
 * The first probe runs immediately. A failure of a healthy backend is rechecked after a fifth of the interval, so
 * detection takes about one interval instead of several. Recovery uses the full interval, because operators rely on its
 * duration. Jitter keeps the nodes from probing in lockstep.
 *
 * The probes of a backend that is starting back off from `STARTING_RETRY_MS` to the interval, which adds at most a fifth
 * to the time of its start.
 */
import { nearestAlignedMs } from '@flotilla/shared/runtime';
import { SERVER_FULL } from './attempt.ts';
import { type Deadline, Deadlines } from './deadlines.ts';
import { doPeersPass, type LateMemory, type WeighedResult, weighLateness } from './late-checks.ts';
import { PROBE_JITTER_RATIO, PROBE_LATE_MS } from './limits.ts';
import { type Opinion, type OpinionMemory, type PriorHealth, UNREACHABLE_CODES, updateOpinion } from './opinion.ts';
import { NO_SOCKET, probe } from './probe.ts';
import { ProbeQueue } from './probe-queue.ts';
import { rememberRole } from './role-memory.ts';
import type { VerdictRow } from './state/tables.ts';
import type { ProbeResult, ProbeTarget } from './target.ts';

export interface ProberOptions {
  /** Called when an opinion is first formed, when it changes, and when the reason or kind of a failure changes. */
  readonly onOpinion: (opinion: Opinion) => void;
  /** Called if only `isRecovering` of an opinion has changed. */
  readonly onRecovery?: (opinion: Opinion) => void;
  readonly onProbe?: (pool: string, seconds: number) => void;
  /** Called for each failed probe, even if it changes no opinion. */
  readonly onFailure?: (pool: string, backend: string, code: string) => void;
  /** Called at most once a minute while probes are skipped because this node cannot open sockets. */
  readonly onShortage?: (detail: string) => void;
  /** Called when a pool has no backends left to probe. */
  readonly onPoolRemoved?: (pool: string) => void;
  /** True if a backend needs `healthyAfter` passes even for its first opinion. `hadFailed` refers to its previous check. */
  readonly isKnownDown?: (pool: string, backend: string, hadFailed: boolean) => boolean;
  /** True if a backend needs `unhealthyAfter` failures even for its first opinion. */
  readonly isKnownUp?: (pool: string, backend: string) => boolean;
  /** True if the cluster's checks have found a backend up. */
  readonly hasPassed?: (pool: string, backend: string) => boolean;
  readonly isStarting?: (pool: string, backend: string) => boolean;
  readonly joining?: (pool: string, backend: string) => VerdictRow['joining'];
  /** The time since this node's last response from a worker of a backend in an adaptive pool. */
  readonly sinceResponseMs?: (pool: string, backend: string) => number | undefined;
  /** Replaces the function that runs one probe. */
  readonly probe?: typeof probe;
  /** Uniform in [0, 1). */
  readonly random?: () => number;
}

interface TargetState extends OpinionMemory, LateMemory {
  /** True if the last opinion from a previous check of the same address was a failure. */
  hadFailed: boolean;
  /** How the backend has joined the traffic. The cluster forgets that as soon as the backend is up on other nodes. */
  joining: VerdictRow['joining'];
  target: ProbeTarget;
  opinion: Opinion | null;
  /** When the next probe is due; null before the first one has ended. */
  next: Deadline<TargetState> | null;
  /** Cancels the running probe, if there is one. */
  cancel: (() => void) | null;
}

export const SOFT_INTERVAL_RATIO = 0.2;
const STARTING_RETRY_MS = 200;
/** More probes than this are spread out, so that they do not reach the backends in bursts. */
const ALIGNED_PROBES_MAX_COUNT = 16;
const SHORTAGE_REPORT_MS = 60_000;

export class Prober {
  readonly #options: ProberOptions;
  readonly #random: () => number;
  /** By pool, then by backend. */
  readonly #pools = new Map<string, Map<string, TargetState>>();
  readonly #queue = new ProbeQueue<TargetState>((entry) => this.#start(entry));
  readonly #intervals = new Deadlines<TargetState>((due) => {
    for (const entry of due) this.#queue.add(entry.target.pool, entry);
    this.#queue.run();
  });
  readonly #unprobed = new Set<TargetState>();
  readonly #prior: PriorHealth = {
    isKnownUp: (pool, backend) => this.#options.isKnownUp?.(pool, backend) === true,
    isKnownDown: (pool, backend) => this.isKnownDown(pool, backend),
  };
  #nextShortageReportMs = 0;

  constructor(options: ProberOptions) {
    this.#options = options;
    this.#random = options.random ?? Math.random;
  }

  /**
   * Replaces the targets of `pools` (by default, all). Unchanged targets keep their schedule and opinion. Changed
   * targets are probed immediately, and keep their opinion if the address and the check are the same.
   */
  setTargets(targets: readonly ProbeTarget[], pools: readonly string[] = [...this.#pools.keys()]): void {
    const wanted = new Set(targets.map((target) => this.#watch(target)));
    for (const pool of pools) {
      const backends = this.#pools.get(pool);
      for (const [id, entry] of backends ?? []) {
        if (wanted.has(entry)) continue;
        backends?.delete(id);
        this.#stop(entry);
        this.#unprobed.delete(entry);
      }
      if (backends?.size !== 0) continue;
      this.#pools.delete(pool);
      this.#queue.forget(pool);
      this.#options.onPoolRemoved?.(pool);
    }
    this.#queue.run();
  }

  /** True once every target has a result. A recovering backend may not have an opinion yet. */
  get settled(): boolean {
    return this.#unprobed.size === 0;
  }

  opinion(pool: string, backend: string): Opinion | null {
    return this.#pools.get(pool)?.get(backend)?.opinion ?? null;
  }

  /** True if a target counts as down until it has an opinion. */
  isKnownDown(pool: string, backend: string): boolean {
    const entry = this.#pools.get(pool)?.get(backend);
    return entry !== undefined && this.#options.isKnownDown?.(pool, backend, entry.hadFailed) === true;
  }

  /** How a target has joined the traffic, if it has not passed a check on this node since. */
  joining(pool: string, backend: string): VerdictRow['joining'] {
    const entry = this.#pools.get(pool)?.get(backend);
    return entry?.startingSinceMs === null ? undefined : entry?.joining;
  }

  /** Like `opinion`, but null while the opinion is too old to be reported. */
  freshOpinion(pool: string, backend: string): Opinion | null {
    const entry = this.#pools.get(pool)?.get(backend);
    return entry === undefined || entry.isStale ? null : entry.opinion;
  }

  /** Probes all targets now, and reports each opinion again once new results support it. */
  recheck(): void {
    for (const backends of this.#pools.values()) for (const entry of backends.values()) this.#restart(entry);
    this.#queue.run();
  }

  *opinions(): Generator<Opinion> {
    for (const backends of this.#pools.values())
      for (const { opinion } of backends.values()) if (opinion !== null) yield opinion;
  }

  close(): void {
    this.setTargets([]);
  }

  #watch(target: ProbeTarget): TargetState {
    const backends = this.#pools.getOrInsertComputed(target.pool, () => new Map());
    let entry = backends.get(target.backend);
    if (entry === undefined) {
      entry = {
        target,
        opinion: null,
        hadFailed: false,
        startingSinceMs: this.#startingSince(target),
        joining: this.#options.joining?.(target.pool, target.backend),
        isStale: false,
        reportedDetail: '',
        streak: 0,
        kindStreak: 0,
        isFalling: false,
        role: 'unchanged',
        passedCount: 0,
        hasOtherFailure: false,
        lateChecksCount: 0,
        next: null,
        cancel: null,
      };
      backends.set(target.backend, entry);
      this.#unprobed.add(entry);
    } else {
      if (entry.target === target || JSON.stringify(entry.target) === JSON.stringify(target)) return entry;
      const hasMoved = entry.target.host !== target.host || entry.target.port !== target.port;
      if (hasMoved || entry.target.check !== target.check) {
        entry.startingSinceMs = this.#startingSince(target);
        entry.joining = this.#options.joining?.(target.pool, target.backend);
        const hadFailed = entry.opinion === null ? entry.hadFailed : !entry.opinion.ok;
        entry.hadFailed = hadFailed && !hasMoved && entry.startingSinceMs === null;
        entry.opinion = null;
        entry.role = 'unchanged';
        entry.hasOtherFailure = false;
        entry.lateChecksCount = 0;
        this.#unprobed.add(entry);
      }
      this.#stop(entry);
      entry.target = target;
      entry.streak = 0;
    }
    this.#queue.add(target.pool, entry);
    return entry;
  }

  #startingSince({ pool, backend }: ProbeTarget): number | null {
    return this.#options.isStarting?.(pool, backend) === true ? performance.now() : null;
  }

  #restart(entry: TargetState): void {
    this.#stop(entry);
    entry.isStale = true;
    // Failures keep counting, so that a node that stalls repeatedly still detects them.
    if (entry.opinion?.ok !== true) entry.streak = 0;
    this.#queue.add(entry.target.pool, entry);
  }

  #stop(entry: TargetState): void {
    const { pool } = entry.target;
    if (entry.next !== null) this.#intervals.cancel(entry.next);
    this.#queue.remove(pool, entry);
    if (entry.cancel === null) return;
    entry.cancel();
    entry.cancel = null;
    this.#queue.finished(pool);
  }

  #start(entry: TargetState): void {
    const lateMs = performance.now() + entry.target.health.timeoutMs + PROBE_LATE_MS;
    entry.cancel = (this.#options.probe ?? probe)(entry.target, (probed, code) => {
      entry.cancel = null;
      this.#queue.finished(entry.target.pool);
      if (code === NO_SOCKET) return this.#skip(entry, probed);
      if (performance.now() <= lateMs) {
        const result = this.#weigh(entry, probed, code);
        this.#recordResult(entry, result, code);
        const pool = this.#pools.get(entry.target.pool)?.values() ?? [];
        if (!UNREACHABLE_CODES.has(code ?? '')) rememberRole(entry, pool, probed.ok, code);
        if (!result.ok) this.#options.onFailure?.(entry.target.pool, entry.target.backend, code ?? '');
        return;
      }
      this.#restart(entry);
      this.#queue.run();
    });
  }

  #weigh(entry: TargetState, probed: ProbeResult, code?: string): WeighedResult {
    if (code === SERVER_FULL) return { ...probed, ok: probed.ok || this.#hadRole(entry) };
    const { pool, backend } = entry.target;
    entry.passedCount = probed.ok ? entry.passedCount + 1 : 0;
    return weighLateness(entry, probed, code, () => {
      const sinceMs = this.#options.sinceResponseMs?.(pool, backend) ?? Infinity;
      return sinceMs < Infinity && doPeersPass(entry, this.#pools.get(pool)?.values() ?? []) ? Infinity : sinceMs;
    });
  }

  /** A node that has just started has no result of its own, and relies on those of the cluster. */
  #hadRole({ opinion, role, target: { pool, backend } }: TargetState): boolean {
    if (role !== 'unchanged') return false;
    return opinion?.ok ?? (this.#options.hasPassed?.(pool, backend) === true && !this.isKnownDown(pool, backend));
  }

  #skip(entry: TargetState, { detail }: ProbeResult): void {
    // The target counts as probed, so that one backend for which no socket can be opened does not delay `settled`.
    this.#unprobed.delete(entry);
    this.#schedule(entry, entry.target.health.intervalMs);
    if (performance.now() < this.#nextShortageReportMs) return;
    this.#nextShortageReportMs = performance.now() + SHORTAGE_REPORT_MS;
    this.#options.onShortage?.(detail);
  }

  #recordResult(entry: TargetState, result: WeighedResult, code = ''): void {
    const { health, pool } = entry.target;
    this.#options.onProbe?.(pool, result.latencyMs / 1000);
    const wasRecovering = entry.opinion?.isRecovering;
    const { isSettled, isSoft, report } = updateOpinion(entry, result, code, this.#prior);
    if (isSettled) this.#unprobed.delete(entry);
    this.#schedule(entry, isSoft ? health.intervalMs * SOFT_INTERVAL_RATIO : health.intervalMs);
    const { opinion } = entry;
    if (report !== null) this.#options.onOpinion(report);
    else if (opinion !== null && opinion.isRecovering !== wasRecovering) this.#options.onRecovery?.(opinion);
  }

  #schedule(entry: TargetState, intervalMs: number): void {
    const jitter = 1 + (this.#random() * 2 - 1) * PROBE_JITTER_RATIO;
    const startingMs = performance.now() - (entry.startingSinceMs ?? -Infinity);
    const delayMs = Math.min(intervalMs, Math.max(STARTING_RETRY_MS, startingMs * SOFT_INTERVAL_RATIO));
    // A wake-up costs about as much as a probe, so the probe shares one if that is within the range of the jitter.
    const nowMs = performance.now();
    const alignedMs = nearestAlignedMs(nowMs + delayMs * jitter);
    const isNear = Math.abs(alignedMs - nowMs - delayMs) <= delayMs * PROBE_JITTER_RATIO;
    entry.next =
      isNear && this.#intervals.countAt(alignedMs) < ALIGNED_PROBES_MAX_COUNT
        ? this.#intervals.addAt(entry, alignedMs)
        : this.#intervals.add(entry, Math.max(10, delayMs * jitter));
  }
}
