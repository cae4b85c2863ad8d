/**
 * Decides which backends this node checks. In a small cluster or without a quorum, it checks all of them. Otherwise it
 * checks its share (state/observer-sets.ts), and runs one spot check at a time to test its own links to the others.
 *
 * A backend is disputed if it fails here while most of its other observers see it up. The node keeps checking such a
 * backend. If its share suggests that it has lost a pool, or all pools, it checks them completely, so that it is never
 * withdrawn because of a sample. The log gets only a summary of these additional results.
 */
import { BACKEND_SLOTS_MAX, checksForMaster, isSocketAddress } from '@flotilla/shared';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { backendKey } from '../../state-machine/index.ts';
import type { ObserverSets } from '../../state/derived.ts';
import { ISOLATION_MIN_COUNT } from '../../state/limits.ts';
import type { Opinion } from './opinion.ts';
import type { Prober } from './prober.ts';
import { checkId } from './state/checks.ts';
import type { Reach } from './state/commands.ts';
import { isOnlyBusy, OBSERVERS_MAX_COUNT, observes } from './state/observer-sets.ts';
import { storedReach } from './state/reads.ts';
import { detectionLagMs } from './state/unreachable-pools.ts';
import type { ProbeResult, ProbeTarget } from './target.ts';

/** Keeps a pool with a long interval from delaying the spot checks of the other pools. */
const SPOT_INTERVAL_MAX_MS = 5_000;
/** Spot checks are this many intervals apart if the node's share already shows that it reaches the pool. */
const SPOT_INTERVALS_COUNT = 5;

interface PoolPlan {
  readonly name: string;
  targets: readonly ProbeTarget[];
  /** The backends that are Unix sockets. They say nothing about the node's network. */
  sockets: ReadonlySet<string>;
  share: ReadonlySet<string>;
  /** The backends that have failed here, each with the last time at which it was not disputed. */
  readonly doubts: Map<string, number>;
  isComplete: boolean;
  spotPosition: number;
  spotDueMs: number;
}

interface CheckPlanOptions {
  readonly host: Pick<ClusterHost, 'state' | 'nodeId'>;
  readonly prober: Prober;
  readonly probe: (target: ProbeTarget, done: (result: ProbeResult) => void) => () => void;
  /** Called for an opinion that the state lacks after the observers have changed. */
  readonly report: (opinion: Opinion) => void;
}

export class CheckPlan {
  readonly #options: CheckPlanOptions;
  /** In the order of their next spot checks. */
  readonly #pools = new Map<string, PoolPlan>();
  /** Cancels each running single probe. */
  readonly #running = new Map<ProbeTarget, () => void>();
  #sets: ObserverSets | null = null;
  #required: ReadonlySet<string> = new Set();
  #lost: ReadonlySet<PoolPlan> = new Set();
  /** False while lost pools in the state can only date from before a restart, or from when the cluster was small. */
  #hasCounted = false;
  #isAlone = false;
  #spotDueMs = 0;
  #reach: Reach | undefined;

  constructor(options: CheckPlanOptions) {
    this.#options = options;
  }

  /** Undefined in a small cluster, whose state has all results. */
  get reach(): Reach | undefined {
    return this.#reach;
  }

  /** True if this node cannot rely on verdicts: it has no quorum, or so few observers are left that they can tie. */
  get needsAllResults(): boolean {
    const { observerSets, voters } = this.#options.host.state.derived;
    return observerSets === null || this.#isAlone || voters.size < OBSERVERS_MAX_COUNT;
  }

  /** Replaces the targets of the pools in `replaced` (by default, all). */
  setTargets(all: readonly ProbeTarget[], replaced: readonly string[] = [...this.#pools.keys()]): void {
    const { host, prober } = this.#options;
    const byPool = Map.groupBy(all, ({ pool }) => pool);
    const removed = replaced.filter((name) => !byPool.has(name));
    for (const name of removed) this.#pools.delete(name);
    prober.setTargets([], removed);
    const isSocket = ({ pool, backend }: ProbeTarget): boolean =>
      isSocketAddress(host.state.backends.get(backendKey(pool, backend))?.config.address ?? '');
    const pools = Array.from(byPool, ([name, targets]) => {
      const pool = this.#pools.getOrInsertComputed(name, newPlan);
      pool.targets = targets;
      pool.sockets = new Set(targets.filter(isSocket).map(({ backend }) => backend));
      pool.isComplete ||= this.needsAllResults;
      this.#assign(pool);
      return pool;
    });
    this.#apply(pools);
    // A new policy can add backends to the share for which this node already has results.
    if (this.#sets !== null) for (const pool of pools) this.#reconcile(pool);
  }

  setAlone(isAlone: boolean): void {
    if (isAlone === this.#isAlone) return;
    this.#isAlone = isAlone;
    this.review();
  }

  /** Sets the pools of which another feature needs this node's own result for every backend. */
  require(pools: ReadonlySet<string>): void {
    this.#required = pools;
  }

  /** Checks a backend from now on, until it passes or its observers also see it down. */
  doubt(name: string, id: string): void {
    const pool = this.#pools.get(name);
    if (pool === undefined || this.#sets === null || pool.doubts.has(id)) return;
    pool.doubts.set(id, performance.now());
    if (!isChecked(pool, id)) this.#apply([pool]);
  }

  /** Runs an extra probe if the backend's check uses `port` and is not failing here, and calls `onPass` if it passes. */
  ifReachable(name: string, id: string, port: number, onPass: () => void): void {
    const target = this.#pools.get(name)?.targets.find(({ backend }) => backend === id);
    if (target?.port === port && this.#options.prober.opinion(name, id)?.ok !== false) this.#probeOnce(target, onPass);
  }

  /** Call this periodically. It reads all backends only if the observers have changed or a result is disputed. */
  review(): void {
    const { observerSets } = this.#options.host.state.derived;
    if (observerSets === null && this.#sets === null) return;
    const changed = new Set(observerSets === this.#sets ? [] : this.#pools.values());
    if (this.#sets === null) this.#hasCounted = false;
    this.#sets = observerSets;
    for (const pool of changed) {
      this.#assign(pool);
      this.#reconcile(pool);
    }
    const { host, prober } = this.#options;
    const stored = storedReach(host.state, host.nodeId);
    // The state does not say which pools were lost, so its count stands until all backends have been checked.
    const isRecounting = stored.lostPoolCount > 0 && !this.#hasCounted;
    const nowMs = performance.now();
    const disputes = new Map<PoolPlan, ReadonlySet<string>>();
    let disputedCount = 0;
    for (const pool of this.#pools.values()) {
      if (pool.doubts.size === 0) continue;
      const { lasting, count, hasShrunk } = this.#reviewDoubts(pool, nowMs, isRecounting || this.#lost.has(pool));
      if (hasShrunk) changed.add(pool);
      if (lasting.size > 0) disputes.set(pool, lasting);
      disputedCount += count;
    }
    const checksAll =
      this.needsAllResults || stored.isSuspect || isRecounting || this.#seemsLost(this.#pools.values(), disputes);
    for (const pool of this.#pools.values()) {
      const isComplete =
        checksAll ||
        this.#required.has(pool.name) ||
        watchesPromotions(pool) ||
        (disputes.has(pool) && this.#seemsLost([pool], disputes));
      if (isComplete !== pool.isComplete) changed.add(pool);
      pool.isComplete = isComplete;
    }
    if (changed.size > 0) this.#apply([...changed]);
    // An isolated node that restarts stays isolated until it has results.
    const isSuspect = this.#isMost(disputedCount) || (stored.isSuspect && !prober.settled);
    this.#lost = new Set([...disputes].flatMap(([pool, ids]) => (this.#isLost(pool, ids) ? [pool] : [])));
    const lostPoolCount = isRecounting && !prober.settled ? stored.lostPoolCount : this.#lost.size;
    this.#hasCounted ||= isRecounting ? prober.settled : lostPoolCount > 0;
    this.#reach = observerSets === null ? undefined : { isSuspect, lostPoolCount };
    if (!checksAll && nowMs >= this.#spotDueMs) this.#spotCheck(nowMs);
  }

  /** Discards this node's results for the backends with these keys, which have new check IDs, and checks them now. */
  renew(keys: readonly string[]): void {
    const { state } = this.#options.host;
    const renewed = new Set(keys);
    const pools = new Set(keys.flatMap((key) => this.#pools.get(state.backends.get(key)?.pool ?? '') ?? []));
    for (const pool of pools) {
      pool.targets = pool.targets.map((target) => {
        const key = backendKey(pool.name, target.backend);
        return renewed.has(key) ? { ...target, check: checkId(state, key) } : target;
      });
    }
    this.#apply([...pools]);
  }

  close(): void {
    for (const cancel of this.#running.values()) cancel();
    this.#running.clear();
  }

  #assign(pool: PoolPlan): void {
    const { state, nodeId } = this.#options.host;
    const ids = pool.targets.map(({ backend }) => backend);
    pool.share = new Set(ids.filter((id) => observes(state, nodeId, backendKey(pool.name, id))));
  }

  /** The state drops a node's result if it stops observing a backend, however briefly. */
  #reconcile({ name, targets, share, doubts }: PoolPlan): void {
    const { host, prober, report } = this.#options;
    for (const { backend } of targets) {
      const opinion = prober.opinion(name, backend);
      if (opinion?.ok === false) doubts.getOrInsert(backend, performance.now());
      if (opinion === null || !share.has(backend)) continue;
      const stored = host.state.observations.get(backendKey(name, backend))?.find(({ node }) => node === host.nodeId);
      if (stored?.ok !== opinion.ok) report(opinion);
    }
  }

  #apply(pools: readonly PoolPlan[]): void {
    const targets = pools.flatMap((pool) =>
      pool.targets.filter(({ backend }) => isChecked(pool, backend) || pool.doubts.has(backend)),
    );
    const names = pools.map(({ name }) => name);
    this.#options.prober.setTargets(targets, names);
  }

  /** `lasting` has the disputes that are too old to be a failure which the other observers have yet to notice. */
  #reviewDoubts(pool: PoolPlan, nowMs: number, wasLost: boolean) {
    const { intervalMs = 0, timeoutMs = 0 } = pool.targets[0]?.health ?? {};
    const { state, nodeId } = this.#options.host;
    const isVoter = state.derived.voters.has(nodeId);
    const result = { lasting: new Set<string>(), count: 0, hasShrunk: false };
    for (const [id, sinceMs] of pool.doubts) {
      const { ok, isRecovering } = this.#options.prober.opinion(pool.name, id) ?? {};
      const isUp = this.#isUpElsewhere(pool, id);
      if (ok === true || (!isUp && (ok === undefined || !isChecked(pool, id)))) {
        pool.doubts.delete(id);
        result.hasShrunk ||= !isChecked(pool, id);
      } else if (ok === undefined || !isUp || (isRecovering === true && !wasLost && isVoter)) {
        pool.doubts.set(id, nowMs);
      } else {
        if (this.#countsForIsolation(pool, id)) result.count++;
        // A backend that recovers for the other nodes must not interrupt the loss of its pool.
        if (wasLost || nowMs - sinceMs >= detectionLagMs(intervalMs + timeoutMs)) result.lasting.add(id);
      }
    }
    return result;
  }

  /** With `any` and `all`, groups of nodes may reach different backends by design, so the node must fail alone. */
  #countsForIsolation({ name, sockets, targets }: PoolPlan, id: string): boolean {
    if (sockets.has(id) || this.#isExcused(name, id)) return false;
    return targets[0]?.health.observers === 'majority' || this.#otherVotes(name, id).every(({ ok }) => ok);
  }

  /** The timeouts of a busy backend make no voter suspect, but a node that is already isolated stays so. */
  #isExcused(pool: string, id: string): boolean {
    const { state, nodeId } = this.#options.host;
    const isLate = this.#options.prober.opinion(pool, id)?.isLate === true;
    return isLate && state.derived.voters.has(nodeId) && isOnlyBusy(state, backendKey(pool, id));
  }

  #otherVotes(pool: string, id: string) {
    const { state, nodeId } = this.#options.host;
    const all = state.observations.get(backendKey(pool, id)) ?? [];
    return all.filter(({ node }) => node !== nodeId && state.derived.voters.has(node));
  }

  #isUpElsewhere({ name, sockets, targets }: PoolPlan, id: string): boolean {
    const others = this.#otherVotes(name, id);
    const upCount = others.filter(({ ok }) => ok).length;
    return sockets.has(id) || targets[0]?.health.observers === 'all' ? upCount > 0 : upCount * 2 > others.length;
  }

  /** True if there is a dispute, and no more backends of the node's share of `pools` pass than are disputed. */
  #seemsLost(pools: Iterable<PoolPlan>, disputes: ReadonlyMap<PoolPlan, ReadonlySet<string>>): boolean {
    if (disputes.size === 0) return false;
    let balance = 0;
    for (const pool of pools) {
      for (const id of pool.share) {
        if (pool.sockets.has(id)) continue;
        if (disputes.get(pool)?.has(id) === true) balance++;
        else if (this.#options.prober.opinion(pool.name, id)?.ok === true) balance--;
      }
    }
    return balance >= 0;
  }

  #isMost(count: number): boolean {
    if (count < ISOLATION_MIN_COUNT) return false;
    return (
      count * 2 >= this.#pools.values().reduce((sum, { targets, sockets }) => sum + targets.length - sockets.size, 0)
    );
  }

  /** True if every backend that is in service is disputed. */
  #isLost({ name, targets }: PoolPlan, disputed: ReadonlySet<string>): boolean {
    const { verdicts, backends } = this.#options.host.state;
    const serves = ({ backend }: ProbeTarget): boolean => {
      const key = backendKey(name, backend);
      return verdicts.get(key)?.verdict === 'up' && backends.get(key)?.config.state === 'enabled';
    };
    return targets.every((target) => disputed.has(target.backend) || !serves(target)) && targets.some(serves);
  }

  /** Probes the next backend of the next pool that has one which is up and not checked here. */
  #spotCheck(nowMs: number): void {
    for (const pool of this.#pools.values()) {
      const { name, targets, share } = pool;
      if (nowMs < pool.spotDueMs) continue;
      const intervalMs = targets[0]?.health.intervalMs ?? 0;
      pool.spotDueMs = nowMs + intervalMs;
      const target = this.#nextUnchecked(pool);
      if (target === undefined) continue;
      const isReached = share.values().some((id) => this.#options.prober.opinion(name, id)?.ok === true);
      this.#spotDueMs = nowMs + Math.min(intervalMs, SPOT_INTERVAL_MAX_MS) * (isReached ? SPOT_INTERVALS_COUNT : 1);
      this.#pools.delete(name);
      this.#pools.set(name, pool);
      if (!this.#running.has(target)) this.#probeOnce(target);
      return;
    }
  }

  #nextUnchecked(pool: PoolPlan): ProbeTarget | undefined {
    for (let left = pool.targets.length; left > 0; left--) {
      const target = pool.targets[pool.spotPosition++ % pool.targets.length];
      const id = target?.backend ?? '';
      if (!isChecked(pool, id) && !pool.doubts.has(id) && this.#isUpElsewhere(pool, id)) return target;
    }
    return undefined;
  }

  #probeOnce(target: ProbeTarget, onPass?: () => void): void {
    const { pool, backend, check } = target;
    this.#running.get(target)?.();
    const cancel = this.#options.probe(target, ({ ok }) => {
      this.#running.delete(target);
      if (!ok) this.doubt(pool, backend);
      else if (check === checkId(this.#options.host.state, backendKey(pool, backend))) onPass?.();
    });
    this.#running.set(target, cancel);
  }
}

const isChecked = ({ isComplete, share }: PoolPlan, id: string): boolean => isComplete || share.has(id);

/** The observers of a full primary learn that it has lost its role only from the promotion of another server. */
const watchesPromotions = ({ share, targets: [first] }: PoolPlan): boolean =>
  share.size > 0 && first?.health.role !== undefined && checksForMaster(first.health);

function newPlan(name: string): PoolPlan {
  // A random start keeps the nodes from spot checking the same backend together.
  const spotPosition = Math.floor(Math.random() * BACKEND_SLOTS_MAX);
  return {
    name,
    targets: [],
    sockets: new Set(),
    share: new Set(),
    doubts: new Map(),
    isComplete: false,
    spotPosition,
    spotDueMs: 0,
  };
}
