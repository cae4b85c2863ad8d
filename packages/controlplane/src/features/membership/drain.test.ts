/** Tests the planned drain of a node: the order of the phases, the deadline, and the node's local actions. */
import { describe, expect, it } from 'vitest';
import { LocalDrain } from '../../publish/local-drain.ts';
import type { DrainRow } from '../../state-machine/index.ts';
import { drainStep } from './drain.ts';
import { ADDRESSES_MOVE_MAX_MS } from './limits.ts';

const propagationMs = 3_000;

const row = (rest: Partial<DrainRow>): DrainRow => ({
  id: 'n1',
  phase: 'withdrawing',
  phaseSinceMs: 1_000,
  startedMs: 1_000,
  propagationMs,
  deadlineMs: 5_000,
  reason: '',
  author: '',
  forced: false,
  connections: null,
  ...rest,
});
const busy = { alive: true, ready: false, stalled: false, connections: 7, drained: false, addressCount: 0 };

describe('drain', () => {
  it('waits for the propagation delay before draining connections', () => {
    expect(drainStep(row({}), 1_000 + propagationMs - 1, busy)).toBeNull();
    expect(drainStep(row({}), 1_000 + propagationMs, busy)).toEqual({ phase: 'draining', connections: 7 });
  });

  it('waits a limited time for the virtual addresses of a draining node to move', () => {
    const holding = { ...busy, addressCount: 1 };
    const dueMs = 1_000 + propagationMs;
    expect(drainStep(row({}), dueMs, holding)).toBeNull();
    expect(drainStep(row({}), dueMs + ADDRESSES_MOVE_MAX_MS, holding)).toEqual({ phase: 'draining', connections: 7 });
  });

  it('reports the remaining connections and ends the drain when there are none or the deadline passes', () => {
    const draining = row({ phase: 'draining', connections: 9 });
    expect(drainStep(draining, 2_000, busy)).toEqual({ phase: 'draining', connections: 7 });
    expect(drainStep(row({ phase: 'draining', connections: 7 }), 2_000, busy)).toBeNull();
    expect(drainStep(draining, 2_000, { ...busy, connections: 0 })).toEqual({ phase: 'drained', connections: 0 });
    expect(drainStep(draining, 2_000, { ...busy, drained: true })).toEqual({ phase: 'drained', connections: 7 });
    expect(drainStep(draining, 6_000, busy)).toEqual({ phase: 'drained', connections: 7 });
  });

  it('does not treat an unresponsive node as having no connections', () => {
    const unresponsive = { ...busy, connections: null };
    expect(drainStep(row({}), 1_000 + propagationMs, unresponsive)).toEqual({ phase: 'draining' });
    expect(drainStep(row({ phase: 'draining', connections: 9 }), 2_000, unresponsive)).toBeNull();
    expect(drainStep(row({ phase: 'draining', connections: 9 }), 6_000, unresponsive)).toEqual({ phase: 'drained' });
  });

  it('advances the drain of a dead node immediately and stops at the drained phase', () => {
    const dead = { ...busy, alive: false };
    expect(drainStep(row({}), 1_001, dead)).toEqual({ phase: 'draining', connections: 0 });
    expect(drainStep(row({ phase: 'draining' }), 1_001, dead)).toEqual({ phase: 'drained', connections: 0 });
    expect(drainStep(row({ phase: 'drained' }), 99_000, busy)).toBeNull();
  });

  it('does not finish the drain of a node that is still ready, or is stalled and still has clients or addresses', () => {
    const phase = (view: Partial<typeof busy>) =>
      drainStep(row({ phase: 'draining' }), 99_000, { ...busy, ...view })?.phase;
    expect(phase({ ready: true, connections: 0 })).toBe('draining');
    expect(phase({ stalled: true })).toBe('draining');
    expect(phase({ stalled: true, connections: 0, addressCount: 1 })).toBe('draining');
    expect(phase({ stalled: true, connections: 0 })).toBe('drained');
    expect(drainStep(row({}), 1_001, { ...busy, alive: false, addressCount: 1 })).toBeNull();
  });

  it('drains and undrains the proxy threads once each, passing the remaining time', () => {
    const calls: string[] = [];
    const localDrain = new LocalDrain({
      drain: (ms) => calls.push(`drain ${ms}`),
      undrain: () => calls.push('undrain'),
    });
    localDrain.follow(undefined, 1_000);
    localDrain.follow(row({}), 1_500);
    localDrain.follow(row({ phase: 'draining' }), 3_000);
    localDrain.follow(row({ phase: 'draining', connections: 3 }), 3_200);
    localDrain.follow(row({ phase: 'drained' }), 6_000);
    localDrain.follow(undefined, 7_000);
    // The first undrain resets any drain that a previous control thread started.
    expect(calls).toEqual(['undrain', 'drain 3000', 'undrain']);
  });
});
