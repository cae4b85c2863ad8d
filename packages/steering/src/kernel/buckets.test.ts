/** Tests that buckets are assigned to backends by weight, identically on all nodes, and with minimal disruption. */
import type { KernelBackend } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import { bucketsOf } from './buckets.ts';
import { decodeFlowTable, encodeFlowTable } from './flow-table.ts';
import { BUCKETS_COUNT, TRANSITION_GRACE_MS } from './limits.ts';
import { Transition } from './transition.ts';

const backend = (slot: number, more: Partial<KernelBackend> = {}): KernelBackend => ({
  id: `b${slot}`,
  ip: `10.0.0.${slot}`,
  port: 5432,
  slot,
  weight: 100,
  priority: 0,
  takesNew: true,
  keepsOpen: true,
  ...more,
});
const GONE = { takesNew: false, keepsOpen: false };
const three = [backend(1), backend(2), backend(3)];

function shares(table: Int32Array): Record<string, number> {
  const buckets = Object.groupBy(table, String);
  return Object.fromEntries(
    Object.entries(buckets).map(([slot, all = []]) => [slot, Number((all.length / BUCKETS_COUNT).toFixed(2))]),
  );
}

/** Returns the slots of the backends that lost at least one bucket. */
function moved(before: Int32Array, after: Int32Array): number[] {
  return [...new Set(before.filter((slot, bucket) => slot !== after[bucket]))].sort((a, b) => a - b);
}

describe('new connections', () => {
  it('assigns buckets by weight, regardless of the order of the backends', () => {
    const weighted = [backend(1, { weight: 50 }), backend(2, { weight: 25 }), backend(3, { weight: 25 })];
    const { fresh } = bucketsOf(weighted, null);
    expect(shares(fresh)).toEqual({ 1: 0.5, 2: 0.25, 3: 0.25 });
    expect(bucketsOf(weighted.toReversed(), null).fresh).toEqual(fresh);
  });

  it('spreads the buckets of an unavailable backend over the others, and restores them when it returns', () => {
    const { fresh } = bucketsOf(three, null);
    const without = bucketsOf([backend(1), backend(2, GONE), backend(3)], null).fresh;
    expect(moved(fresh, without)).toEqual([2]);
    expect(shares(without)).toEqual({ 1: 0.5, 3: 0.5 });
    expect(bucketsOf(three, without).fresh).toEqual(fresh);
  });

  it('uses backup backends only if no backend of a better priority is available', () => {
    const reserve = backend(9, { priority: 1 });
    expect(shares(bucketsOf([...three, reserve], null).fresh)).not.toHaveProperty('9');
    const others = three.map((other) => ({ ...other, ...GONE }));
    expect(shares(bucketsOf([...others, reserve], null).fresh)).toEqual({ 9: 1 });
    expect(shares(bucketsOf(others, null).fresh)).toEqual({ '-1': 1 });
  });

  it('moves few buckets when a backend is added', () => {
    const before = bucketsOf(three, null).fresh;
    const after = bucketsOf([...three, backend(4)], null).fresh;
    const count = before.filter((slot, bucket) => slot !== after[bucket]).length;
    expect(count / BUCKETS_COUNT).toBeLessThan(0.35);
  });
});

describe('established connections', () => {
  const update = (transition: Transition, backends: readonly KernelBackend[], nowMs: number) =>
    transition.update({ backends, idleMs: 1_000, isBySource: false }, nowMs);
  const begin = (backends: readonly KernelBackend[]) =>
    new Transition({ backends, idleMs: 1_000, isBySource: false }, 0);

  it('keeps idle connections on their backend for an idle timeout that was raised', () => {
    const transition = begin(three);
    const service = { backends: [...three, backend(4)], idleMs: 5_000, isBySource: false };
    transition.update(service, 0);
    expect(shares(transition.update(service, 4_000).open)).not.toHaveProperty('4');
  });

  it('keeps the previous hash for established connections, also on a node that starts after it changed', () => {
    const service = { backends: three, idleMs: 1_000, isBySource: true };
    const [transition, late] = [begin(three), new Transition(service, 900)];
    transition.update(service, 500);
    const { history } = decodeFlowTable(encodeFlowTable(transition.history(1_000), new Map()))!;
    expect(late.adopt(history, 1_000)).toBe(true);
    for (const node of [transition, late]) {
      expect(node.isSettled).toBe(false);
      const hashes = [1_500, 1_501, 1_501 + TRANSITION_GRACE_MS].map((nowMs) => node.update(service, nowMs).rehash);
      expect(hashes).toEqual([{ isBySource: false }, { isBySource: true }, undefined]);
    }
  });

  it('tracks no flows while all backends are available and unchanged', () => {
    const transition = begin(three);
    const { fresh, open } = update(transition, three, 0);
    expect(open).toEqual(fresh);
    expect(transition.isLearning).toBe(false);
  });

  it('keeps established connections on a draining backend, and moves them off a dead one', () => {
    const transition = begin(three);
    const { open: before } = update(transition, three, 0);
    const drained = update(transition, [backend(1), backend(2, { takesNew: false }), backend(3)], 0);
    expect(drained.open).toEqual(before);
    expect(shares(drained.fresh)).not.toHaveProperty('2');
    expect(transition.isLearning).toBe(true);
    const dead = update(transition, [backend(1), backend(2, GONE), backend(3)], 0);
    expect(dead.open).toEqual(dead.fresh);
  });

  it('keeps established connections in place for the idle timeout after backends and weights change', () => {
    const transition = begin(three);
    const { open: before } = update(transition, three, 0);
    const next = [backend(1, { weight: 10 }), backend(2), backend(3), backend(4)];
    const { open, fresh } = update(transition, next, 10);
    expect(open).toEqual(before);
    expect(fresh).not.toEqual(before);
    expect(transition.isDue(1_010)).toBe(false);
    expect(transition.isDue(1_011)).toBe(true);
    const seen = update(transition, next, 1_011);
    expect(seen.open).toEqual(fresh);
    expect(transition.isLearning).toBe(true);
    // Peers are still notified of new connections in the buckets that moved.
    expect(seen.previous).toEqual(before);
    expect(transition.isDue(1_012)).toBe(false);
    const overMs = 1_011 + TRANSITION_GRACE_MS;
    expect(transition.isDue(overMs)).toBe(true);
    expect(update(transition, next, overMs).previous).toEqual(fresh);
  });

  it("keeps established connections in place on a newly started node after it adopts a peer's history", () => {
    const transition = begin(three);
    const next = [backend(1), backend(2, { weight: 10 }), backend(3)];
    const { open } = update(transition, next, 500);
    const late = new Transition({ backends: next, idleMs: 1_000, isBySource: false }, 900);
    expect(update(late, next, 900).open).not.toEqual(open);
    expect(late.adopt(transition.history(1_000), 1_000)).toBe(true);
    expect(update(late, next, 1_000).open).toEqual(open);
    expect(late.isDue(1_500)).toBe(false);
    expect(late.isDue(1_501)).toBe(true);
    expect(transition.adopt(late.history(1_100), 1_100)).toBe(false);
  });
});
