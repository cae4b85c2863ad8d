/**
 * Computes analytically the fraction of hash keys that a configuration change moves to another backend.
 *
 * In weighted rendezvous hashing, each backend draws an exponential value per key and divides it by its weight, and the
 * smallest wins. The fraction of keys that stay on backend i is therefore 1 / Σⱼ max(wⱼ/wᵢ, w'ⱼ/w'ᵢ). This is exact for
 * rendezvous hashing and for the initial backend of a session. Maglev moves slightly more. Health is ignored, and
 * pinned sessions do not move.
 */
import { type Config, type ConfigImpact, isInService, type PoolConfig } from '@flotilla/shared';

type KeysMoved = ConfigImpact['keysMoved'][number];

const ROUNDING_FACTOR = 1e4;

/**
 * Returns the moved fraction for each hashing pool that exists in both documents. Omits pools in which no keys move.
 */
export function keysMoved(before: Config, after: Config): KeysMoved[] {
  const old = new Map(before.pools.map((pool) => [pool.name, pool]));
  return after.pools.flatMap((pool) => {
    const was = old.get(pool.name);
    if (was === undefined || was === pool) return [];
    const methods = [methodOf(was), methodOf(pool)] as const;
    if (methods.includes(null)) return [];
    const [a, b] = [weightsOf(was), weightsOf(pool)];
    if (a.size === 0 || b.size === 0) return [];
    const staying = methods[0] === methods[1] ? stayingRatio(a, b) : independentRatio(a, b);
    const ratio = Math.round((1 - staying) * ROUNDING_FACTOR) / ROUNDING_FACTOR;
    return ratio > 0 ? [{ pool: pool.name, ratio }] : [];
  });
}

/** Identifies the pool's hash method and key. Returns null if the pool does not select backends by key. */
function methodOf({ algorithm, affinity, hash }: PoolConfig): string | null {
  if (affinity !== null && affinity.type !== 'cookie') return `session ${affinity.type} ${affinity.name}`;
  switch (algorithm) {
    case 'rendezvous':
    case 'maglev':
      return `${algorithm} ${hash.on}`;
    case 'round-robin':
    case 'least-connections':
    case 'p2c':
    case 'ewma':
    case 'random':
      return null;
  }
}

/** Returns the weights of the backends in the first priority tier that accept new traffic. */
function weightsOf({ backends }: PoolConfig): Map<string, number> {
  const usable = backends.filter(isInService);
  const first = usable.reduce((least, { priority }) => Math.min(least, priority), Infinity);
  return new Map(usable.filter(({ priority }) => priority === first).map(({ id, weight }) => [id, weight]));
}

interface WeightChange {
  readonly was: number;
  readonly is: number;
}

/**
 * Evaluates the formula above in O(n log n). With backends sorted by weight growth, the max is the old ratio for j ≤ i
 * and the new ratio for j > i.
 */
function stayingRatio(before: ReadonlyMap<string, number>, after: ReadonlyMap<string, number>): number {
  const weights = [...new Set([...before.keys(), ...after.keys()])]
    .map((id): WeightChange => ({ was: before.get(id) ?? 0, is: after.get(id) ?? 0 }))
    .sort((a, b) => a.is * b.was - b.is * a.was);
  let oldPrefixSum = 0;
  let newSuffixSum = weights.reduce((sum, { is }) => sum + is, 0);
  let staying = 0;
  for (const { was, is } of weights) {
    oldPrefixSum += was;
    newSuffixSum -= is;
    if (was > 0 && is > 0) staying += 1 / (oldPrefixSum / was + newSuffixSum / is);
  }
  return staying;
}

/** The fraction of keys that keep their backend by chance when the hash method or key changes. */
function independentRatio(before: ReadonlyMap<string, number>, after: ReadonlyMap<string, number>): number {
  const total = (weights: ReadonlyMap<string, number>) =>
    [...weights.values()].reduce((sum, weight) => sum + weight, 0);
  const [was, is] = [total(before), total(after)];
  return [...before].reduce((sum, [id, weight]) => sum + (weight / was) * ((after.get(id) ?? 0) / is), 0);
}
