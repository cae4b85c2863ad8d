/** Tests a proxy thread's pin table: committed pins, local pins, batched proposals and size limits. */
import {
  encodeKey,
  newPinKey,
  PIN_MOVED,
  PIN_NEEDED,
  PIN_PROPOSAL_WORDS,
  PIN_REPLACES,
  PinWriter,
} from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, describe, expect, it } from 'vitest';
import { applyDelta } from '../routing/apply-delta.ts';
import { buildTable } from '../routing/build-table.ts';
import { privateCounts, RuntimeRegistry } from '../routing/runtime-registry.ts';
import { affinitySpec, backendSpec, poolSpec, routingSnapshot } from '../testing/snapshots.ts';
import { Affinity } from './affinity.ts';
import { SharedPinTable } from './shared-pin-table.ts';

const NOW_MS = 1_700_000_000_000;
const TTL_MS = 100_000;

class ThreadFixture {
  nowMs = NOW_MS;
  readonly writer = new PinWriter(100);
  readonly proposed: number[][] = [];
  /** For each batch, the number of pins that were proposed and the number that did not fit. */
  readonly batches: { readonly count: number; readonly skipped: number }[] = [];
  readonly pins: SharedPinTable;
  table = tableOf(['b1', 'b2', 'b3']);

  constructor() {
    this.pins = new SharedPinTable({
      pool: (name) => this.table.pools.get(name),
      logNowMs: () => this.nowMs,
      propose: (words, skipped) => {
        for (let offset = 0; offset < words.length; offset += PIN_PROPOSAL_WORDS)
          this.proposed.push([...words.subarray(offset, offset + PIN_PROPOSAL_WORDS)]);
        this.batches.push({ count: words.length / PIN_PROPOSAL_WORDS, skipped });
      },
    });
    this.pins.attach(this.writer.memory);
  }

  set(key: string, backendId: string, isNeeded = false): void {
    this.pins.set({ pool: 'app', key, backendId, ttlMs: TTL_MS, isNeeded }, this.nowMs);
  }

  get(key: string): string | null {
    return this.pins.get('app', key, this.nowMs);
  }

  /** Returns the backend chosen without a pin, optionally after adding backends to the pool. */
  first(key: string, extraIds: readonly string[] = []): string | null {
    const pick = { clientIp: '', path: '', query: '', header: () => undefined, tried: [] };
    const pool = tableOf(['b1', 'b2', 'b3', ...extraIds]).pools.get('app');
    return pool?.pickByKey(key, pick)?.id ?? null;
  }

  commit(key: string, backend: number, ttlMs = TTL_MS): void {
    this.writer.set(keyOf(key), { backend, expiresS: (this.nowMs + ttlMs) / 1_000, revision: 1 });
  }
}

function tableOf(ids: readonly string[]) {
  const backends = ids.map((id) => backendSpec(id, { slot: Number(id.slice(1)) }));
  const inputs = { nowMs: () => 0, logNowMs: () => 0, random: () => 0 };
  const affinity = affinitySpec({ type: 'header', name: 'x-user', ttlMs: TTL_MS });
  const pools = [poolSpec('app', { backends, affinity })];
  return buildTable(routingSnapshot({ pools }), new RuntimeRegistry(privateCounts(16)), inputs);
}

function keyOf(key: string) {
  const out = newPinKey();
  encodeKey('app', key, out);
  return out;
}

let thread: ThreadFixture;
afterEach(() => thread.pins.close());

describe('local pins', () => {
  it('limits the memory of local pins if clients send long keys', () => {
    thread = new ThreadFixture();
    const keyAt = (number: number): string => `${number}`.padStart(16_384, 'x');
    for (let number = 0; number < 530; number += 1) thread.set(keyAt(number), 'b1');
    expect(thread.pins.localCount).toBe(512);
    expect([thread.get(keyAt(0)), thread.get(keyAt(529))]).toEqual([null, 'b1']);
    // Setting a pin again does not count its key twice.
    thread.nowMs += 2_000;
    for (let number = 500; number < 530; number += 1) thread.set(keyAt(number), 'b1');
    expect(thread.pins.localCount).toBe(512);
  });

  it('uses a local pin until a committed pin replaces it', () => {
    thread = new ThreadFixture();
    expect([thread.get('k'), thread.pins.unconfirmed]).toEqual([null, false]);
    thread.set('k', 'b1');
    expect([thread.get('k'), thread.pins.unconfirmed]).toEqual(['b1', true]);
    thread.commit('k', 2);
    expect([thread.get('k'), thread.pins.unconfirmed]).toEqual(['b2', false]);
    thread.pins.confirm();
    expect(thread.pins.localCount).toBe(0);
    thread.writer.delete(keyOf('k'));
    expect(thread.get('k')).toBeNull();
  });

  it('proposes a pin once, and again after a timeout or as soon as it becomes needed', async () => {
    thread = new ThreadFixture();
    thread.set('k', 'b1');
    thread.set('k', 'b1');
    await waitFor('the proposal', () => thread.proposed.length === 1);
    const key = keyOf('k');
    expect(thread.proposed[0]).toEqual([key.pool, ...key.words, 1]);
    thread.set('k', 'b1', true);
    thread.nowMs += 500;
    thread.set('k', 'b1', true);
    thread.nowMs += 501;
    thread.set('k', 'b1');
    await waitFor('two more', () => thread.proposed.length === 3);
    expect(thread.proposed.map((words) => words[5])).toEqual([1, 1 | PIN_NEEDED, 1]);
  });

  it('proposes a pin as needed once a pool change alters the default choice', async () => {
    thread = new ThreadFixture();
    const key = Array.from({ length: 50 }, (_, n) => `k${n}`).find(
      (candidate) => thread.first(candidate) !== thread.first(candidate, ['b4']),
    );
    const backend = thread.first(key ?? '') ?? '';
    thread.set(key ?? '', backend);
    thread.pins.confirm();
    thread.table = tableOf(['b1', 'b2', 'b3', 'b4']);
    for (let turn = 0; turn < 3; turn++) thread.pins.confirm();
    await waitFor('both proposals', () => thread.proposed.length === 2);
    const slot = Number(backend.slice(1));
    expect(thread.proposed.map((words) => words[5])).toEqual([slot, slot | PIN_NEEDED]);
    expect(thread.get(key ?? '')).toBe(backend);
  });

  it('expires a local pin after its TTL', () => {
    thread = new ThreadFixture();
    thread.set('k', 'b1');
    thread.nowMs += TTL_MS;
    expect([thread.get('k'), thread.pins.localCount]).toEqual([null, 0]);
  });

  it('limits the number of local pins and the size of a batch', async () => {
    thread = new ThreadFixture();
    for (let key = 0; key < 70_000; key++) thread.set(`k${key}`, 'b1');
    expect(thread.pins.localCount).toBe(65_536);
    expect([thread.get('k0'), thread.get('k69999')]).toEqual([null, 'b1']);
    await waitFor('the batch', () => thread.batches.length > 0);
    expect(thread.batches[0]?.count).toBe(2_048);
    // This is a lower bound: on a slow machine, `confirm` may run before the batch is sent and propose some pins again.
    expect(thread.batches[0]?.skipped).toBeGreaterThanOrEqual(70_000 - 2_048);
  });
});

describe('pending pins', () => {
  it('prefers a pending pin to a local guess, and to a committed pin only if it replaces that', () => {
    thread = new ThreadFixture();
    const pending = new PinWriter(10);
    thread.pins.attachPending({ memory: pending.memory, hasQuorum: false, isExpiryPaused: false });
    thread.set('k', 'b1');
    pending.set(keyOf('k'), { backend: 2, expiresS: 1, revision: 0 });
    expect(thread.get('k')).toBe('b2');
    thread.commit('k', 3);
    expect(thread.get('k')).toBe('b3');
    pending.set(keyOf('k'), { backend: 2, expiresS: 1, revision: PIN_REPLACES });
    expect(thread.get('k')).toBe('b2');
  });

  it('hands the pending pins to a restarted control thread', () => {
    thread = new ThreadFixture();
    const [pending, key] = [new PinWriter(10), keyOf('k')];
    pending.set(key, { backend: 2, expiresS: 1, revision: PIN_REPLACES | 1 });
    for (const memory of [pending.memory, pending.memory, null, null])
      thread.pins.attachPending({ memory, hasQuorum: false, isExpiryPaused: false });
    expect(thread.proposed).toEqual([[key.pool, ...key.words, 2 | PIN_NEEDED | PIN_REPLACES]]);
  });

  it('flags the pin of a displaced session as moved', async () => {
    thread = new ThreadFixture();
    thread.pins.attachPending({ memory: null, hasQuorum: false, isExpiryPaused: false });
    thread.commit('k', 1);
    const down = { pool: 'app', id: 'b1', weight: 1, state: 'enabled', verdict: 'down', upSinceMs: 0 } as const;
    thread.table = applyDelta(thread.table, { index: 2, revision: 1, logTimeMs: NOW_MS }, [down]);
    const pool = thread.table.pools.get('app')!;
    const pick = { clientIp: '', path: '', query: '', header: () => 'k', tried: [] };
    const affinity = new Affinity({ nowMs: () => 0, logNowMs: () => NOW_MS }, thread.pins);
    const { backend } = affinity.choose(pool, pool.spec.affinity!, { pick, isSecure: false, affinityKey: '' });
    await waitFor('the proposal', () => thread.proposed.length > 0);
    expect(thread.proposed[0]?.[5]).toBe(backend!.slot | PIN_NEEDED | PIN_REPLACES | PIN_MOVED);
  });

  it('flags a learned pin before and after it has a view of the pending pins', async () => {
    thread = new ThreadFixture();
    const pin = { pool: 'app', backendId: 'b1', ttlMs: TTL_MS, replaces: true };
    thread.pins.set({ ...pin, key: 'a' }, NOW_MS);
    thread.pins.attachPending({ memory: null, hasQuorum: true, isExpiryPaused: false });
    thread.pins.set({ ...pin, key: 'b' }, NOW_MS);
    await waitFor('both proposals', () => thread.proposed.length === 2);
    expect(thread.proposed.map((words) => words[5]! & PIN_REPLACES)).toEqual([PIN_REPLACES, PIN_REPLACES]);
  });
});

describe('committed pins', () => {
  it('uses an expired pin if this thread has extended it, or while expiry is paused', () => {
    thread = new ThreadFixture();
    for (const key of ['active', 'idle']) thread.commit(key, 2);
    thread.nowMs += TTL_MS / 2;
    thread.set('active', 'b2', true);
    thread.pins.confirm();
    thread.nowMs += TTL_MS / 2;
    expect([thread.get('active'), thread.get('idle')]).toEqual(['b2', null]);
    thread.pins.attachPending({ memory: null, hasQuorum: false, isExpiryPaused: true });
    expect(thread.get('idle')).toBe('b2');
  });

  it('extends a committed pin only after a quarter of its TTL has elapsed', async () => {
    thread = new ThreadFixture();
    thread.commit('k', 2);
    thread.nowMs += TTL_MS * 0.2;
    thread.set('k', 'b2', true);
    thread.nowMs += TTL_MS * 0.1;
    thread.set('k', 'b2', true);
    await waitFor('the proposal', () => thread.proposed.length > 0);
    expect(thread.proposed.map((words) => words[5])).toEqual([2 | PIN_NEEDED]);
  });

  it('ignores a committed pin whose backend was removed', () => {
    thread = new ThreadFixture();
    thread.commit('k', 2);
    expect(thread.get('k')).toBe('b2');
    thread.table = tableOf(['b1', 'b3']);
    expect(thread.get('k')).toBeNull();
    thread.set('k', 'b2');
    expect(thread.pins.localCount).toBe(0);
  });

  it('reads committed pins from the most recently attached table', () => {
    thread = new ThreadFixture();
    thread.commit('k', 2);
    thread.pins.attach(new PinWriter(10).memory);
    expect(thread.get('k')).toBeNull();
    thread.pins.attach(null);
    expect(thread.get('k')).toBeNull();
  });
});
