/** Tests how the health of a backend starts afresh when it is added or returns to service. */
import type { BackendState } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { sampleDocument, TestLog } from '../../../state-machine/testing/log.ts';
import { isReturningMaster, isStarting } from './admission.ts';
import { backendFacts } from './backend-facts.ts';
import { checkId } from './checks.ts';

function cluster(pool: object = {}, level?: number) {
  const log = new TestLog(level);
  log.join('n1');
  expect(log.run({ type: 'config.replace', document: sampleDocument(2, pool) }).ok).toBe(true);
  const set = (...states: BackendState[]): void => {
    for (const state of states) log.run({ type: 'backend.set', pool: 'api', id: 'b1', state });
  };
  return { log, set, routed: (id = 'b1') => backendFacts(log.state, `api/${id}`).verdict };
}

it.each([
  { state: 'maintenance', ok: false, level: 8, expected: 'starting' },
  { state: 'maintenance', ok: true, level: 8, expected: 'starting' },
  { state: 'draining', ok: false, level: 8, expected: 'starting' },
  { state: 'draining', ok: true, level: 8, expected: 'resuming' },
  { state: 'enabled', ok: false, level: 8, expected: 'down' },
  { state: 'maintenance', ok: false, level: 7, expected: 'down' },
] as const)('routes a backend as $expected after $state at level $level if its check gave $ok', (row) => {
  const { log, set, routed } = cluster({}, row.level);
  set(row.state);
  log.observe('n1', row.ok, 'api/b1');
  set('enabled');
  expect(routed()).toBe(row.expected);
});

it('lets an added backend wait for its check, but not the backends of a new pool', () => {
  const { log, routed } = cluster();
  log.run({ type: 'config.replace', document: sampleDocument(3) });
  expect([routed('b1'), routed('b3')]).toEqual(['unknown', 'starting']);
  log.observe('n1', false, 'api/b3');
  expect([routed('b3'), isStarting(log.state, 'api/b3')]).toEqual(['down', true]);
  log.observe('n1', true, 'api/b3');
  expect([routed('b3'), isStarting(log.state, 'api/b3')]).toEqual(['up', false]);
});

it('ignores a result from before the end of maintenance', () => {
  const { log, set, routed } = cluster();
  const check = checkId(log.state, 'api/b1');
  set('maintenance', 'enabled');
  const late = { pool: 'api', backend: 'b1', ok: false, latencyMs: 1, detail: 'refused', atMs: log.nowMs, check };
  expect(log.run({ type: 'observe', node: 'n1', incarnation: '1', observations: [late] }).ok).toBe(true);
  expect(routed()).toBe('starting');
});

it('ends a hold-down when maintenance ends', () => {
  const { log, set, routed } = cluster();
  for (let at = 0; at <= 10; at++) log.observe('n1', at % 2 === 0, 'api/b1');
  expect(routed()).toBe('down');
  set('maintenance', 'enabled');
  log.observe('n1', true, 'api/b1');
  expect(routed()).toBe('up');
});

it('ends an ejection in a pool without checks when maintenance ends', () => {
  const { log, set, routed } = cluster({ health: { protocol: 'none' }, outlier: {} });
  log.run({ type: 'outlier.propose', pool: 'api', backend: 'b1', node: 'n1' });
  expect(routed()).toBe('ejected');
  set('maintenance', 'enabled');
  expect(routed()).toBe('up');
});

it.each([
  { protocol: 'redis', role: 'master' },
  { protocol: 'tcp', steps: [{ send: 'INFO replication\\r\\n', expect: 'role:master' }] },
])('keeps a previous master down after maintenance with a $protocol check', (health) => {
  const { log, set, routed } = cluster({ health: { ...health, healthyAfter: 15 } });
  log.observe('n1', false, 'api/b1');
  const check = checkId(log.state, 'api/b1');
  set('maintenance', 'enabled');
  expect([routed(), isStarting(log.state, 'api/b1'), checkId(log.state, 'api/b1')]).toEqual(['down', false, check]);
});

it('requires all checks of a returning master whose restart was not observed', () => {
  const { log, set, routed } = cluster({ health: { protocol: 'redis', role: 'master', healthyAfter: 15 } });
  const status = () => [routed(), isReturningMaster(log.state, 'api/b1')];
  expect(status()).toEqual(['unproven', false]);
  log.observe('n1', true, 'api/b1');
  set('maintenance', 'enabled');
  expect(status()).toEqual(['starting', true]);
  log.observe('n1', true, 'api/b1');
  expect(status()).toEqual(['up', false]);
});

it.each([
  { role: 'master', ok: null, expected: 'unproven' },
  { role: 'replica', ok: null, expected: 'unproven' },
  { role: 'replica', ok: false, expected: 'unproven' },
  { role: 'replica', ok: true, expected: 'starting' },
])('routes a $role as $expected after two maintenances if its check gave $ok', ({ role, ok, expected }) => {
  const { log, set, routed } = cluster({ health: { protocol: 'redis', role } });
  if (ok !== null) log.observe('n1', ok, 'api/b1');
  set('maintenance', 'enabled', 'maintenance', 'enabled');
  expect(routed()).toBe(expected);
});
