/**
 * Computes request rates per node and per backend from consecutive readings of each node's counters. A node contributes
 * only after two consecutive readings.
 */
import { type Sample, sumOf } from './samples.ts';

interface Reading {
  readonly atMs: number;
  /** Counter values, keyed by `pool/backend`. */
  readonly requests: ReadonlyMap<string, number>;
  readonly errors: ReadonlyMap<string, number>;
}

export interface Rate {
  readonly perSecond: number;
  /** Rate of the failures that clients saw. */
  readonly errorsPerSecond: number;
}

export class Rates {
  #before = new Map<string, Reading>();
  readonly byNode = new Map<string, Rate>();
  readonly byBackend = new Map<string, Rate>();

  /** `samples` holds the metrics of each node that responded, keyed by node id. */
  update(samples: ReadonlyMap<string, readonly Sample[]>, atMs: number): void {
    const before = this.#before;
    this.#before = new Map();
    this.byNode.clear();
    this.byBackend.clear();
    for (const [node, counted] of samples) {
      const now: Reading = {
        atMs,
        requests: sumOf(counted, 'flotilla_requests_total', () => true),
        errors: failuresOf(counted),
      };
      this.#before.set(node, now);
      const earlier = before.get(node);
      if (earlier !== undefined) this.#add(node, earlier, now);
    }
  }

  /** Returns null until some node has been read twice. A backend without counters has a rate of 0. */
  ofBackend(key: string): Rate | null {
    return this.byBackend.get(key) ?? (this.byNode.size > 0 ? { perSecond: 0, errorsPerSecond: 0 } : null);
  }

  #add(node: string, before: Reading, now: Reading): void {
    const seconds = (now.atMs - before.atMs) / 1_000;
    const rate = (counter: 'requests' | 'errors', key: string): number =>
      Math.max(0, (now[counter].get(key) ?? 0) - (before[counter].get(key) ?? 0)) / seconds;
    add(this.byNode, node, { perSecond: 0, errorsPerSecond: 0 });
    for (const key of new Set([...now.requests.keys(), ...now.errors.keys()])) {
      const backendRate = { perSecond: rate('requests', key), errorsPerSecond: rate('errors', key) };
      add(this.byNode, node, backendRate);
      add(this.byBackend, key, backendRate);
    }
  }
}

function failuresOf(samples: readonly Sample[]): Map<string, number> {
  return sumOf(samples, 'flotilla_failures_total', ({ retried }) => retried === 'false');
}

function add(rates: Map<string, Rate>, key: string, { perSecond, errorsPerSecond }: Rate): void {
  const known = rates.get(key) ?? { perSecond: 0, errorsPerSecond: 0 };
  rates.set(key, {
    perSecond: known.perSecond + perSecond,
    errorsPerSecond: known.errorsPerSecond + errorsPerSecond,
  });
}
