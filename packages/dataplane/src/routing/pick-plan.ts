/** Groups the backends that take new work into priority tiers, each with its own chooser. Rebuilt when the pool changes. */
import { type Fallback, gradeBackend, poolFallback, type PoolSpec, sharesLoad } from '@flotilla/shared';
import { boundedSkip } from '../balancing/bounded-load.ts';
import type { Chooser, Skip } from '../balancing/chooser.ts';
import { rendezvous } from '../balancing/rendezvous.ts';
import { nextRampStepMs, rampedWeight } from '../balancing/slow-start.ts';
import { splitByZone, type Zoned } from '../balancing/zones.ts';
import { ALGORITHMS } from './algorithms.ts';
import type { Backend } from './table.ts';

/** Injected clocks and randomness, so that proxy threads, `explain` and tests can share this code. */
export interface PickInputs {
  nowMs(): number;
  /** Replicated time, extrapolated since the last snapshot or delta. */
  logNowMs(): number;
  random(): number;
  /** This node's zone, compared with the `zone` tag of backends. Empty or absent if it has none. */
  readonly zone?: string;
  /** Returns the requests that other nodes have open, by backend slot, or null if none are known. */
  remoteLoad?(): Int32Array | null;
}

export interface Tier {
  readonly priority: number;
  /** Sorted by ID, so that configuration order does not affect the choice. */
  readonly backends: readonly Backend[];
  readonly weights: readonly number[];
  choose(keyHash: number, skip: Skip | null): number;
}

export type TierKind = 'tiers' | 'sessionTiers';

export interface PickPlan {
  readonly tiers: readonly Tier[];
  /** The same backends with a rendezvous chooser, used to place new and displaced sticky sessions. */
  readonly sessionTiers: readonly Tier[];
  /** The backends for requests that cannot connect to any eligible one. */
  readonly lastResort: Pick<PickPlan, TierKind>;
  readonly fallback: Fallback;
  /** Log time of the next slow start step, or Infinity if no backend is ramping. */
  readonly validUntilLogMs: number;
}

export function buildPlan(spec: PoolSpec, backends: readonly Backend[], inputs: PickInputs): PickPlan {
  const specs = backends.map((backend) => backend.spec);
  const fallback = poolFallback(specs, spec.failOpen);
  const usable = backends.filter((backend) => gradeBackend(backend.spec, fallback).takesNew);
  const logNowMs = inputs.logNowMs();
  const { hashes } = ALGORITHMS[spec.algorithm];
  const slowStartMs = hashes ? 0 : spec.slowStartMs;
  let validUntilLogMs = Infinity;
  for (const backend of usable) {
    const ramp = { slowStartMs, upSinceMs: backend.spec.upSinceMs, logNowMs };
    validUntilLogMs = Math.min(validUntilLogMs, nextRampStepMs(ramp));
  }
  const weigh = ({ spec: { weight, upSinceMs } }: Backend): number =>
    slowStartMs > 0 ? rampedWeight(weight, { slowStartMs, upSinceMs, logNowMs }) : weight;
  const localZone = hashes ? '' : (inputs.zone ?? '');
  const tiersOf = (all: readonly Backend[]): Pick<PickPlan, TierKind> => {
    const sorted = [...Map.groupBy(all, (backend) => backend.spec.priority)].toSorted(([a], [b]) => a - b);
    const tiers = sorted.flatMap(([priority, members]) =>
      splitByZone(members, localZone, zonedBackend).map((group) =>
        buildTier(spec, priority, { members: group, weigh, inputs }),
      ),
    );
    const sessionTiers =
      spec.affinity !== null ? sorted.map(([priority, members]) => buildSessionTier(priority, members)) : [];
    return { tiers, sessionTiers };
  };
  const { tiers, sessionTiers } = tiersOf(usable);
  const lastResort = tiersOf(backends.filter((backend) => gradeBackend(backend.spec, fallback).isLastResort));
  return { tiers, sessionTiers, lastResort, fallback, validUntilLogMs };
}

function zonedBackend({ spec: { tags, weight } }: Backend): Zoned {
  return { zone: tags['zone'] ?? '', weight };
}

/** Uses the committed weights, because slow start must not change where a session is first placed. */
function buildSessionTier(priority: number, members: readonly Backend[]): Tier {
  const backends = sortedById(members);
  const weights = backends.map((backend) => backend.spec.weight);
  const chooser = rendezvous(
    backends.map((backend) => backend.id),
    weights,
  );
  return { priority, backends, weights, choose: (keyHash, skip) => chooser.choose(keyHash, skip) };
}

function sortedById(backends: readonly Backend[]): Backend[] {
  return backends.toSorted((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0));
}

interface TierParts {
  readonly members: readonly Backend[];
  readonly weigh: (backend: Backend) => number;
  readonly inputs: PickInputs;
}

function buildTier(spec: PoolSpec, priority: number, { members, weigh, inputs }: TierParts): Tier {
  const backends = sortedById(members);
  const weights = backends.map(weigh);
  let remote: Int32Array | null = null;
  const loadOf = (index: number): number => {
    const backend = backends[index] as Backend;
    const own = backend.runtime.inFlight();
    return remote === null ? own : Math.max(0, own + (remote[backend.spec.slot] as number));
  };
  const isShared = sharesLoad(spec);
  // Created on first use, since a backup tier may never be needed.
  let chooser: Chooser | null = null;
  const kind = ALGORITHMS[spec.algorithm];
  const bounded = kind.hashes && spec.boundedLoadRatio > 0;
  return {
    priority,
    backends,
    weights,
    choose(keyHash, skip) {
      chooser ??= kind.chooser({
        ids: () => backends.map((backend) => backend.id),
        weights,
        loadOf,
        latencyMsOf: (index) => (backends[index] as Backend).runtime.latencyMs(inputs.nowMs()),
        isStale: (index) => (backends[index] as Backend).runtime.isLatencyStale(inputs.nowMs()),
        records: () => backends.map((backend) => backend.runtime.record),
        nowMs: () => inputs.nowMs(),
        random: () => inputs.random(),
      });
      if (isShared) remote = inputs.remoteLoad?.() ?? null;
      if (!bounded) return chooser.choose(keyHash, skip);
      return chooser.choose(keyHash, boundedSkip({ ratio: spec.boundedLoadRatio, weights, loadOf }, skip));
    },
  };
}
