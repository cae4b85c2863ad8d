/**
 * A pool in the routing table: its backends and the logic for picking one.
 *
 * {@link BackendPool.update} only discards the pool's plan, and the next pick rebuilds it. Retries, suspect backends
 * and local reachability are handled here, so that the choosers need not know about them.
 */
import {
  type BackendDelta,
  type BackendState,
  type Grade,
  gradeBackend,
  hash32,
  type PoolSpec,
  type RoutedVerdict,
} from '@flotilla/shared';
import type { Skip } from '../balancing/chooser.ts';
import { hashKey } from './hash-key.ts';
import { type AlgorithmKind, ALGORITHMS } from './algorithms.ts';
import { type Alternatives, PermitWait } from './permit-wait.ts';
import { buildPlan, type PickInputs, type PickPlan, type Tier, type TierKind } from './pick-plan.ts';
import type { PoolMark } from './runtime-registry.ts';
import type { AwaitedBackends, Backend, PickContext, Pool, PoolWaiting } from './table.ts';

const KEY_SEED = 0x464c4f54;
const REMOVED = gradeBackend({ state: 'maintenance', weight: 0, verdict: 'down' });

export class BackendPool implements Pool {
  readonly spec: PoolSpec;
  readonly kind: AlgorithmKind;
  readonly backends: readonly Backend[];
  readonly #byId: ReadonlyMap<string, Backend>;
  readonly #inputs: PickInputs;
  readonly #mark: PoolMark;
  #plan: PickPlan | null = null;
  /** The cluster's verdicts on the backends that have a local one in their spec. */
  #overridden: Map<string, RoutedVerdict> | null = null;

  constructor(spec: PoolSpec, backends: readonly Backend[], options: { inputs: PickInputs; mark: PoolMark }) {
    this.spec = spec;
    this.kind = ALGORITHMS[spec.algorithm];
    this.backends = backends;
    this.#byId = new Map(backends.map((backend) => [backend.id, backend]));
    this.#inputs = options.inputs;
    this.#mark = options.mark;
    const previous = this.#mark.latest;
    if (previous !== null)
      for (const {
        id,
        spec: { state },
      } of backends)
        forgetIfEnabled(previous.backend(id), state);
    if (previous?.spec.adaptive === true && spec.adaptive !== true)
      for (const { runtime } of backends) runtime.record.reset();
    this.#mark.latest = this;
  }

  get latest(): Pool {
    return this.#mark.latest ?? this;
  }

  backend(id: string): Backend | null {
    return this.#byId.get(id) ?? null;
  }

  /** Updates the weight, state and verdict of one backend. Ignores an unknown ID. */
  update({ id, weight, state, verdict, upSinceMs, lastDown }: BackendDelta): void {
    const backend = this.#byId.get(id);
    if (backend === undefined) return;
    forgetIfEnabled(backend, state);
    backend.runtime.setState(state);
    if (lastDown !== undefined && verdict === 'up' && backend.spec.verdict === 'down')
      backend.runtime.noteReturn(this.#inputs.nowMs());
    const isOverridden = this.#overridden?.has(id) === true;
    if (isOverridden) this.#overridden?.set(id, verdict);
    backend.spec = {
      ...backend.spec,
      weight,
      state,
      verdict: isOverridden ? backend.spec.verdict : verdict,
      upSinceMs,
      ...(lastDown && { lastDown }),
    };
    this.#plan = null;
  }

  /**
   * Replaces the cluster's verdict with this node's, or restores it if `local` is undefined. If the backend comes up,
   * its slow start begins at `sinceMs`.
   */
  override(id: string, local: RoutedVerdict | undefined, sinceMs: number): void {
    const backend = this.#byId.get(id);
    if (backend === undefined) return;
    const { spec } = backend;
    this.#overridden ??= new Map();
    const committed = this.#overridden.getOrInsert(id, spec.verdict);
    if (local === undefined) this.#overridden.delete(id);
    const verdict = local ?? committed;
    if (verdict === spec.verdict) return;
    backend.spec = { ...spec, verdict, upSinceMs: Math.max(spec.upSinceMs, verdict === 'up' ? sinceMs : 0) };
    this.#plan = null;
  }

  plan(): PickPlan {
    if (this.#plan === null || this.#isOutdated(this.#plan))
      this.#plan = buildPlan(this.spec, this.backends, this.#inputs);
    return this.#plan;
  }

  #isOutdated({ validUntilLogMs }: PickPlan): boolean {
    return validUntilLogMs !== Infinity && this.#inputs.logNowMs() >= validUntilLogMs;
  }

  pick(request: PickContext): Backend | null {
    const awaited = request.permitWait ? this.#pickAwaited(request.permitWait, request) : null;
    if (awaited !== null) return awaited;
    const keyHash = this.kind.hashes ? hash32(hashKey(this.spec.hash, request), KEY_SEED) : 0;
    let backend = this.#pickFrom('tiers', keyHash, request);
    if (this.kind.hashes) return backend;
    if (backend !== null && request.steering?.mayChoose(backend) === true)
      backend = request.steering.steer(backend, this.#alternatives(backend, { tried: request.tried }).choose);
    if (backend === null || !this.isFull(backend)) return backend;
    const alternatives = this.#alternatives(backend, request);
    const other = this.#pickBeforePermit(backend, alternatives, request) ?? alternatives.choose(alternatives.isFull);
    if (other === null) request.waitsForPool = true;
    return other ?? backend;
  }

  get waiting(): PoolWaiting {
    return this.#mark;
  }

  hasEligibleBackend(): boolean {
    return this.plan().tiers.length > 0;
  }

  isFull({ runtime }: Backend): boolean {
    return !runtime.hasRoom(this.spec.upstream);
  }

  /** The alternatives to a full backend have the same priority. Backup tiers are for failures, not for overflow. */
  #alternatives(full: Backend, { tried, steering }: Pick<PickContext, 'tried' | 'steering'>): Alternatives {
    const plan = this.plan();
    const tiers = plan.tiers.filter(({ priority }) => priority === full.spec.priority);
    // A waiting request keeps this function, so it reads the clock itself, but only for a backend that has failed.
    const isUsable = (backend: Backend): boolean =>
      !isSuspect(backend, backend.runtime.suspectUntilMs && this.#inputs.nowMs()) &&
      !hasBackend(tried, backend) &&
      steering?.shuns(backend) !== true;
    // `skip` comes last, because `isFull` makes a waiting request claim the backend's next connection.
    const choose: Alternatives['choose'] = (skip) => pickFrom(tiers, 0, (each) => !isUsable(each) || skip(each));
    return { plan, tiers, isUsable, choose, isFull: (backend) => this.isFull(backend) };
  }

  /** Picks a backend whether or not this node has its permit. Returns null if the request should take any with room. */
  #pickBeforePermit(first: Backend, alternatives: Alternatives, request: PickContext): Backend | null {
    const { upstream } = this.spec;
    if (upstream.maxConnectionsScope !== 'cluster' || request.permitWait) return null;
    if (this.#mark.queue?.isPoolFull === true) return null;
    const isKnownFull = (backend: Backend): boolean =>
      backend.runtime.borrowablePermits(upstream) === null && this.isFull(backend);
    const isCandidate =
      alternatives.isUsable(first) && alternatives.tiers.some((tier) => tier.backends.includes(first));
    const chosen = isCandidate && !isKnownFull(first) ? first : alternatives.choose(isKnownFull);
    if (request.permitWait === undefined) return chosen;
    const permits = chosen?.runtime.borrowablePermits(upstream) ?? null;
    if (chosen === null || permits === null || !this.isFull(chosen)) return chosen;
    request.permitWait = new PermitWait(chosen, alternatives, permits);
    return this.#pickAwaited(request.permitWait, request);
  }

  /** Returns null if the request accepts any backend, or must choose again because the pool has changed. */
  #pickAwaited(wait: AwaitedBackends, request: PickContext): Backend | null {
    if (!wait.acceptsAny && wait.plan !== this.plan()) return (request.permitWait = null);
    const backend = wait.pick();
    if (wait.acceptsAny) return null;
    if (backend === null) request.waitsForPool = true;
    return backend ?? wait.chosen;
  }

  pickByKey(key: string, request: PickContext): Backend | null {
    return this.#pickFrom('sessionTiers', hash32(key, KEY_SEED), request);
  }

  pickBackup(key: string, { tried }: PickContext, { spec }: Backend): Backend | null {
    const tiers = this.plan().sessionTiers.filter(({ priority }) => priority > spec.priority);
    return pickFrom(tiers, hash32(key, KEY_SEED), (backend) => hasBackend(tried, backend));
  }

  isIdleBackup({ spec }: Backend): boolean {
    return (this.plan().tiers[0]?.priority ?? Infinity) < spec.priority;
  }

  get servingCount(): number {
    return this.plan().tiers[0]?.backends.length ?? 0;
  }

  equalsOf({ spec }: Backend): readonly Backend[] {
    const tiers = this.plan().tiers.filter(({ priority }) => priority === spec.priority);
    return tiers.length === 1 ? (tiers[0] as Tier).backends : tiers.flatMap(({ backends }) => backends);
  }

  #pickFrom(kind: TierKind, keyHash: number, request: PickContext): Backend | null {
    const plan = this.plan();
    const tiers = kind === 'tiers' ? plan.tiers : plan.sessionTiers;
    const [first] = tiers;
    if (first === undefined) return null;
    const nowMs = this.#inputs.nowMs();
    const anySuspect = this.#mark.suspectUntilMs > nowMs || this.#mark.locallyDownCount > 0;
    if (!anySuspect && request.tried.length === 0) {
      const index = first.choose(keyHash, null);
      // -1 would mean that every backend is at its load cap, which should not happen: caps are at least the mean.
      if (index >= 0) return first.backends[index] as Backend;
    }
    const wasTried = (backend: Backend): boolean => hasBackend(request.tried, backend);
    if (anySuspect) {
      const healthy = pickFrom(tiers, keyHash, (backend) => wasTried(backend) || isSuspect(backend, nowMs));
      if (healthy !== null) return healthy;
    }
    // If no health check covers the traffic port, failed connections are the only sign that no other backend is left.
    if (this.#mark.suspectUntilMs > nowMs) {
      const hasFailed = (backend: Backend): boolean => wasTried(backend) || backend.runtime.suspectUntilMs > nowMs;
      const lastResort = pickFrom(plan.lastResort[kind], keyHash, hasFailed);
      if (lastResort !== null) return lastResort;
    }
    return pickFrom(tiers, keyHash, wasTried);
  }

  grade({ id, runtime }: Backend): Grade {
    const current = this.#byId.get(id);
    return current?.runtime === runtime ? gradeBackend(current.spec, this.plan().fallback) : REMOVED;
  }

  servesPinned(backend: Backend): boolean {
    return gradeBackend(backend.spec, this.plan().fallback).keepsSessions;
  }
}

/** Failures during a drain or maintenance were probably planned, so they must not count once the backend is back. */
function forgetIfEnabled(before: Backend | null, state: BackendState): void {
  if (state === 'enabled' && before !== null && before.spec.state !== 'enabled') before.runtime.forgetFailures();
}

function isSuspect(backend: Backend, nowMs: number): boolean {
  return backend.runtime.locallyDown || backend.runtime.suspectUntilMs > nowMs;
}

/** A table swap replaces the backend objects. A backend that has moved to another address has not been tried. */
function hasBackend(tried: readonly Backend[], backend: Backend): boolean {
  return tried.some((other) => other.runtime.key === backend.runtime.key);
}

function pickFrom(tiers: readonly Tier[], keyHash: number, shouldSkip: (backend: Backend) => boolean): Backend | null {
  for (const tier of tiers) {
    const skip: Skip = (index) => shouldSkip(tier.backends[index] as Backend);
    const index = tier.choose(keyHash, skip);
    if (index >= 0) return tier.backends[index] as Backend;
  }
  return null;
}
