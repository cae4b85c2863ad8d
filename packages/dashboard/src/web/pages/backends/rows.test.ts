/** Tests what the Backends page derives from the topology and the health checks. */
import type { BackendHealth, ClusterCondition, TopologyBackend } from '@flotilla/shared/api';
import { expect, it } from 'vitest';
import {
  affectedText,
  healthReason,
  impactOfRemoval,
  mentions,
  type PoolRow,
  poolRows,
  poolState,
  SELECTIONS,
  sharedQueues,
} from './rows.ts';

type Backend = Partial<Pick<TopologyBackend, 'weight' | 'state'> & BackendHealth & { condition: ClusterCondition }>;

const AVOIDED = { condition: { state: 'avoided', reason: 'slower', nodes: [] } } as const;

/** Builds the pool `api` with the backends b1, b2 and so on. They are up unless stated otherwise. */
function poolOf(...backends: readonly Backend[]): PoolRow {
  const defaults = { address: 'a:1', weight: 100, state: 'enabled', verdict: 'up', reason: 'why' } as const;
  const holds = { since: 0, holdUntilMs: 0, flapCount: 0, ejectedUntilMs: 0, avoidedHere: false };
  const all = backends.map((backend, index) => {
    const id = `b${index + 1}`;
    return { id, pool: 'api', backend: id, observers: [], ...defaults, ...holds, ...backend };
  });
  const conditions = new Map(
    all.flatMap(({ id, condition }) => (condition ? [[`api/${id}`, condition] as const] : [])),
  );
  return poolRows([{ name: 'api', algorithm: 'round-robin', affinity: null, backends: all }], all, conditions)[0]!;
}

const seen = (node: string, ok: boolean, counts = true) => ({
  node,
  ok,
  counts,
  at: 0,
  latencyMs: 1,
  detail: 'refused',
  why: '',
});

it.each<[Backend[], string]>([
  [[], 'bad: no backends'],
  [[{}, { verdict: 'unknown' }], 'good: 2 of 2 available'],
  [[{}, { verdict: 'ejected' }, { avoidedHere: true }], 'warn: 1 of 3 available'],
  [[{ verdict: 'down', usedHere: true }, { avoidedHere: true }], 'warn: 1 of 2 available'],
  [[{}, AVOIDED], 'warn: 2 of 2 available'],
  [[{ weight: 0 }, { state: 'draining' }, { state: 'maintenance' }], 'bad: 0 of 3 available'],
])('counts the backends of %j that get new requests', (backends, expected) => {
  const { tone, word } = poolState(poolOf(...backends));
  expect(`${tone}: ${word}`).toBe(expected);
});

it.each<[Backend, string, string[]]>([
  [{ observers: [seen('n1', true)] }, '', []],
  [{ observers: [seen('n2', false)] }, 'fails on n2', ['differing']],
  [{ observers: [seen('n2', false, false)] }, '', []],
  [{ verdict: 'down', observers: [seen('n1', false)] }, 'refused', ['down']],
  [{ verdict: 'down', failure: 'other-role', observers: [seen('n1', false)] }, 'in another role: refused', ['down']],
  [{ verdict: 'ejected', observers: [seen('n1', true)] }, 'why', ['down']],
  [{ verdict: 'down', observers: [seen('n1', false), seen('n2', true)] }, 'refused', ['down', 'differing']],
  [{ avoidedHere: true }, 'by this node; last verdict: up', ['down']],
  [{ verdict: 'down', usedHere: true }, 'by this node; last verdict: down', []],
  [{ weight: 0 }, '', ['out']],
  [AVOIDED, 'slower', ['affected']],
])('explains and selects the backend %j', (backend, reason, selections) => {
  const row = poolOf(backend).backends[0]!;
  expect(healthReason(row)).toBe(reason);
  expect(SELECTIONS.filter(({ includes }) => includes(row)).map(({ value }) => value)).toEqual(selections);
});

it.each<[Backend[], boolean, string]>([
  [[{}, { verdict: 'down' }], false, '1 backend remains: b2.'],
  [[{ verdict: 'down' }], false, 'will fail with 503'],
  [[{ verdict: 'down' }], true, 'because failOpen is set'],
  [[{ state: 'draining' }, { weight: 0 }], true, 'will fail with 503'],
])('previews the removal of a backend beside %j, with failOpen %s', (others, failOpen, text) => {
  expect(impactOfRemoval(poolOf({}, ...others), 'b1', failOpen).text).toContain(text);
});

it('counts the avoided backends of a pool', () => {
  expect([poolOf({}), poolOf(AVOIDED, {}, AVOIDED)].map(affectedText)).toEqual(['', '2 avoided']);
});

it('does not attribute the events of a backend with a similar name', () => {
  const texts = ['backend api/b1: weight 1 → 2', 'api/b10 down', 'old-api/b1 down', 'api/b1-new down'];
  expect(texts.filter((text) => mentions(text, 'api/b1'))).toEqual([texts[0]]);
});

it("leaves requests that wait for a particular backend out of the pool's shared queue", () => {
  const usage = { pool: 'api', requests: 0, errors: 0, p50Ms: null, p99Ms: null };
  const shared = sharedQueues({ pools: [{ ...usage, queued: 7 }], backends: [{ ...usage, backend: 'b1', queued: 2 }] });
  expect(shared.get('api')).toBe(5);
});
