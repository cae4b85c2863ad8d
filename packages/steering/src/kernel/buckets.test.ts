/** Which backend gets which connections: by weight, the same everywhere, and with as few moves as can be. */
import type { KernelBackend } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import { bucketsOf } from './buckets.ts';
import { BUCKETS_COUNT, TOLD_LONGER_MS } from './limits.ts';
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
  const places = Object.groupBy(table, String);
  return Object.fromEntries(
    Object.entries(places).map(([slot, all = []]) => [slot, Number((all.length / BUCKETS_COUNT).toFixed(2))]),
  );
}

/** Places whose backend changed, by the one that they had. */
function moved(before: Int32Array, after: Int32Array): number[] {
  return [...new Set(before.filter((slot, place) => slot !== after[place]))].sort((a, b) => a - b);
}

describe('new connections', () => {
  it('are shared by weight, in whatever order the backends come', () => {
    const weighted = [backend(1, { weight: 50 }), backend(2, { weight: 25 }), backend(3, { weight: 25 })];
    const { fresh } = bucketsOf(weighted, null);
    expect(shares(fresh)).toEqual({ 1: 0.5, 2: 0.25, 3: 0.25 });
    expect(bucketsOf(weighted.toReversed(), null).fresh).toEqual(fresh);
  });

  it('leave a backend that is away for all others, and come back to it', () => {
    const { fresh } = bucketsOf(three, null);
    const without = bucketsOf([backend(1), backend(2, GONE), backend(3)], null).fresh;
    expect(moved(fresh, without)).toEqual([2]);
    expect(shares(without)).toEqual({ 1: 0.5, 3: 0.5 });
    expect(bucketsOf(three, without).fresh).toEqual(fresh);
  });

  it('go to backends with a higher priority number only where no other one is there', () => {
    const reserve = backend(9, { priority: 1 });
    expect(shares(bucketsOf([...three, reserve], null).fresh)).not.toHaveProperty('9');
    const others = three.map((one) => ({ ...one, ...GONE }));
    expect(shares(bucketsOf([...others, reserve], null).fresh)).toEqual({ 9: 1 });
    expect(shares(bucketsOf(others, null).fresh)).toEqual({ '-1': 1 });
  });

  it('move little where a backend is added', () => {
    const before = bucketsOf(three, null).fresh;
    const after = bucketsOf([...three, backend(4)], null).fresh;
    const count = before.filter((slot, place) => slot !== after[place]).length;
    expect(count / BUCKETS_COUNT).toBeLessThan(0.35);
  });
});

describe('connections that are under way', () => {
  const follow = (transition: Transition, backends: readonly KernelBackend[], nowMs: number) =>
    transition.follow({ backends }, nowMs);
  const begin = (backends: readonly KernelBackend[]) => new Transition({ backends, idleMs: 1_000 }, 0);

  it('need no memory while all is as it is configured', () => {
    const transition = begin(three);
    const { fresh, open } = follow(transition, three, 0);
    expect(open).toEqual(fresh);
    expect(transition.isLearning).toBe(false);
  });

  it('stay with a backend that is drained, and leave one that is dead', () => {
    const transition = begin(three);
    const { open: before } = follow(transition, three, 0);
    const drained = follow(transition, [backend(1), backend(2, { takesNew: false }), backend(3)], 0);
    expect(drained.open).toEqual(before);
    expect(shares(drained.fresh)).not.toHaveProperty('2');
    expect(transition.isLearning).toBe(true);
    const dead = follow(transition, [backend(1), backend(2, GONE), backend(3)], 0);
    expect(dead.open).toEqual(dead.fresh);
  });

  it('stay where they are when backends and weights change, until all of them have been seen', () => {
    const transition = begin(three);
    const { open: before } = follow(transition, three, 0);
    const next = [backend(1, { weight: 10 }), backend(2), backend(3), backend(4)];
    const { open, fresh } = follow(transition, next, 10);
    expect(open).toEqual(before);
    expect(fresh).not.toEqual(before);
    expect(transition.isDue(1_010)).toBe(false);
    expect(transition.isDue(1_011)).toBe(true);
    const seen = follow(transition, next, 1_011);
    expect(seen.open).toEqual(fresh);
    expect(transition.isLearning).toBe(true);
    // Others are still told of connections that begin where others were.
    expect(seen.former).toEqual(before);
    expect(transition.isDue(1_012)).toBe(false);
    const overMs = 1_011 + TOLD_LONGER_MS;
    expect(transition.isDue(overMs)).toBe(true);
    expect(follow(transition, next, overMs).former).toEqual(fresh);
  });

  it('stay where they are on a node that was started since, once another one has told it', () => {
    const transition = begin(three);
    const next = [backend(1), backend(2, { weight: 10 }), backend(3)];
    const { open } = follow(transition, next, 500);
    const late = new Transition({ backends: next, idleMs: 1_000 }, 900);
    expect(follow(late, next, 900).open).not.toEqual(open);
    expect(late.adopt(transition.history(1_000), 1_000)).toBe(true);
    expect(follow(late, next, 1_000).open).toEqual(open);
    expect(late.isDue(1_500)).toBe(false);
    expect(late.isDue(1_501)).toBe(true);
    expect(transition.adopt(late.history(1_100), 1_100)).toBe(false);
  });
});
