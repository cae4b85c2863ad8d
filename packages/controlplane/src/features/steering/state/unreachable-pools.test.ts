/** Virtual addresses leave a node that cannot reach a pool which other nodes reach. */
import { LEVEL_OF } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { planAddresses } from './address-plan.ts';
import { TestLog } from '../../../state-machine/testing/log.ts';

const NODES = ['n1', 'n2', 'n3'];
const BACKENDS = ['db/b1', 'api/b1', 'api/b2', 'api/b3'];
const CHECK_LAG_MS = 3_000;

function cluster(level = 5): TestLog {
  const log = new TestLog(level);
  log.join(...NODES);
  const pool = (name: string, ids: readonly string[]) => ({
    name,
    health: { protocol: 'tcp', intervalMs: 1_000, timeoutMs: 1_000 },
    backends: ids.map((id, at) => ({ id, address: `10.0.1.${at + 1}:80` })),
  });
  const steering = { leaseMs: 60_000, addresses: [{ name: 'web', address: '10.0.0.100/24', prefer: NODES }] };
  const pools = [pool('db', ['b1']), pool('api', ['b1', 'b2', 'b3'])];
  expect(log.run({ type: 'config.replace', document: { pools, steering } }).ok).toBe(true);
  for (const id of NODES) {
    log.observe(id, true, ...BACKENDS);
    log.run({ type: 'steerer.report', id, session: id, can: ['web'], reasons: [], secretHash: 'aa' });
  }
  log.wait(3_000);
  return log;
}

const planned = (log: TestLog) => planAddresses(log.state).get('web');

it('moves the address after the other nodes have had time to check, and back when the pool is reachable', () => {
  const log = cluster();
  log.observe('n1', false, 'db/b1');
  log.wait(1_000);
  expect(planned(log)).toBe('n1');
  log.wait(CHECK_LAG_MS);
  expect(planned(log)).toBe('n2');
  log.observe('n1', true, 'db/b1');
  expect(planned(log)).toBe('n1');
});

it('examines only the pools on which the nodes disagree', () => {
  const log = cluster();
  log.observe('n1', false, 'db/b1');
  const { state } = log;
  const read = new Set<string>();
  const get = (key: string) => {
    read.add(key);
    return state.verdicts.get(key);
  };
  planAddresses({ ...state, verdicts: { ...state.verdicts, get } });
  expect(read).toEqual(new Set(['db/b1']));
});

it.each([
  ['the holder reaches a part of the pool', { n1: ['api/b1'] }],
  ['the pool is down for all nodes', { n1: ['db/b1'], n2: ['db/b1'], n3: ['db/b1'] }],
])('keeps the address if %s', (_, failures) => {
  const log = cluster();
  for (const [id, keys] of Object.entries(failures)) log.observe(id, false, ...keys);
  log.wait(CHECK_LAG_MS);
  expect(planned(log)).toBe('n1');
});

it('keeps the address below feature level 5, as 0.2.0 does', () => {
  const log = cluster(4);
  log.observe('n1', false, 'db/b1');
  log.wait(CHECK_LAG_MS);
  expect(planned(log)).toBe('n1');
});

const RECOVERY_LAG_MS = 2_500;

it.each([
  [LEVEL_OF.recoveryLag, 'n1'],
  [LEVEL_OF.recoveryLag - 1, 'n2'],
])('at level %i, plans %s while the holder has not yet seen a backend return', (level, expected) => {
  const log = cluster(level);
  for (const id of NODES) log.observe(id, false, 'db/b1');
  log.wait(CHECK_LAG_MS);
  for (const id of ['n2', 'n3']) log.observe(id, true, 'db/b1');
  log.wait(RECOVERY_LAG_MS - 1);
  expect(planned(log)).toBe(expected);
  log.wait(1);
  expect(planned(log)).toBe('n2');
});

it('neither moves the address nor isolates the holder for a restart that only its checks have met', () => {
  const log = cluster(LEVEL_OF.recoveryLag);
  log.observe('n1', false, ...BACKENDS);
  log.wait(1_000);
  const observations = BACKENDS.map((key) => {
    const [pool = '', backend = ''] = key.split('/');
    return { pool, backend, ok: false, latencyMs: 1, detail: '', atMs: log.nowMs, isRecovering: true } as const;
  });
  log.run({ type: 'observe', node: 'n1', incarnation: '1', observations });
  log.wait(CHECK_LAG_MS);
  expect([planned(log), log.state.observers.get('n1')?.isolated]).toEqual(['n1', false]);
  log.observe('n1', false, ...BACKENDS);
  log.wait(1_000 + CHECK_LAG_MS);
  expect([planned(log), log.state.observers.get('n1')?.isolated]).toEqual(['n2', true]);
});

it('keeps the address away from a node that has lost a pool while one of its backends returns', () => {
  const log = cluster(LEVEL_OF.recoveryLag);
  for (const id of NODES) log.observe(id, false, 'api/b2', 'api/b3');
  log.observe('n1', false, 'api/b1');
  log.wait(RECOVERY_LAG_MS);
  for (const id of ['n2', 'n3']) log.observe(id, true, 'api/b2');
  expect([planned(log), log.state.observers.get('n1')?.isolated]).toEqual(['n2', false]);
});
