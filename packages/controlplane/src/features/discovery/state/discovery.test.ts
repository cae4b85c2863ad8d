/** Tests how the state machine stores backends that are discovered by DNS. */
import { deployLeasePrefix, deployMarker, FEATURE_LEVEL, LEVEL_OF } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { OVERRIDE_RETENTION_MS } from '../../../state/limits.ts';
import { compileRouting } from '../../../state-machine/index.ts';
import { sampleDocument, TestLog } from '../../../state-machine/testing/log.ts';
import { readConfig } from '../../configuration/state/reads.ts';
import { readHealth } from '../../health/state/reads.ts';
import type { DiscoveredItem } from './commands.ts';

const SOURCE = 'address pods.test 80 auto';
const DISCOVER = { name: 'pods.test', port: 80 };

const item = (address: string, priority = 0, weight = 0): DiscoveredItem => ({ address, priority, weight });

function logWith(pool: object = {}, backends = 0, level = FEATURE_LEVEL): TestLog {
  const log = new TestLog(level);
  log.join('n1');
  const document = sampleDocument(backends, { discover: DISCOVER, ...pool });
  expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
  return log;
}

function putDiscovered(log: TestLog, ...items: readonly (string | DiscoveredItem)[]) {
  const all = items.map((entry) => (typeof entry === 'string' ? item(entry) : entry));
  return log.run({ type: 'discovery.put', pool: 'api', source: SOURCE, items: all, fault: '' });
}

const routed = (log: TestLog) => compileRouting(log.state).pools[0]?.backends ?? [];
const ids = (log: TestLog) => routed(log).map(({ id }) => id);
const defaults = { weight: 100, state: 'enabled', priority: 0 };

it('adds a backend for each discovered address without changing the configuration or its revision', () => {
  const log = logWith();
  const { revision } = log.state.meta;
  expect(putDiscovered(log, '10.0.0.2:80', '[fd00::1]:80', '[::1]:80', '10.0.0.1:80')).toMatchObject({
    changed: true,
    revision,
  });
  expect(ids(log)).toEqual(['0--1-80', '10-0-0-1-80', '10-0-0-2-80', 'fd00--1-80']);
  expect(routed(log)[3]).toMatchObject({ host: 'fd00::1', port: 80, verdict: 'starting', ...defaults });
  expect(readHealth(log.state)).toHaveLength(4);
  expect(readConfig(log.state).pools[0]).toMatchObject({ backends: [], discover: DISCOVER });
  expect(putDiscovered(log, '10.0.0.1:80', '10.0.0.2:80', '[::1]:80', '[fd00::1]:80')).toMatchObject({
    changed: false,
  });
});

it('maps SRV priorities to backup tiers, and scales weights to 100 within each tier', () => {
  const log = logWith();
  putDiscovered(
    log,
    item('10.0.0.1:80', 20, 1),
    item('10.0.0.2:80', 10, 500),
    item('10.0.0.3:80', 10, 1_000),
    item('10.0.0.4:80', 10),
  );
  const numbers = routed(log).map(({ weight, priority }) => [weight, priority]);
  expect(numbers).toEqual([
    [100, 1],
    [50, 0],
    [100, 0],
    [1, 0],
  ]);
});

it('keeps manual overrides while DNS records change, and for an hour after the address disappears', () => {
  const log = logWith();
  const { revision } = log.state.meta;
  putDiscovered(log, item('10.0.0.1:80', 0, 1), item('10.0.0.2:80', 0, 1));
  const drain = { type: 'backend.set', pool: 'api', id: '10-0-0-1-80', weight: 7, state: 'draining' } as const;
  expect(log.run(drain)).toMatchObject({ ok: true, changed: true, revision });
  putDiscovered(log, item('10.0.0.1:80', 0, 1), item('10.0.0.2:80', 0, 2));
  expect(routed(log)).toMatchObject([{ weight: 7, state: 'draining' }, defaults]);
  putDiscovered(log, item('10.0.0.2:80', 0, 2));
  expect(ids(log)).toEqual(['10-0-0-2-80']);
  log.leap(OVERRIDE_RETENTION_MS);
  putDiscovered(log, item('10.0.0.1:80', 0, 1), item('10.0.0.2:80', 0, 2));
  expect(routed(log)).toMatchObject([{ weight: 7, state: 'draining' }, defaults]);
  // Setting the weight to the value from DNS clears the override.
  log.run({ type: 'backend.set', pool: 'api', id: '10-0-0-1-80', weight: 50, state: 'enabled' });
  putDiscovered(log, item('10.0.0.1:80', 0, 2), item('10.0.0.2:80', 0, 2));
  expect(routed(log)).toMatchObject([defaults, defaults]);
  log.run(drain);
  putDiscovered(log);
  log.leap(OVERRIDE_RETENTION_MS + 1);
  putDiscovered(log, '10.0.0.1:80');
  expect(routed(log)).toMatchObject([defaults]);
});

it('keeps discovered backends across unrelated configuration changes and rollbacks', () => {
  const log = logWith({}, 1);
  const first = log.state.meta.revision;
  putDiscovered(log, '10.0.0.9:80');
  log.run({ type: 'backend.set', pool: 'api', id: '10-0-0-9-80', state: 'draining' });
  const slot = log.state.backends.get('api/10-0-0-9-80')?.slot;
  const written = readConfig(log.state);
  expect(log.run({ type: 'config.replace', document: written })).toMatchObject({ changed: false });
  log.run({ type: 'config.replace', document: sampleDocument(2, { discover: DISCOVER, slowStartMs: 5 }) });
  log.run({ type: 'config.rollback', revision: first });
  expect(ids(log)).toEqual(['b1', '10-0-0-9-80']);
  expect(log.state.backends.get('api/10-0-0-9-80')).toMatchObject({ slot, config: { state: 'draining' } });
});

it('removes discovered backends when their pool or its `discover` setting is removed', () => {
  const log = logWith({}, 1);
  putDiscovered(log, '10.0.0.9:80');
  const without = log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { discover: null } });
  expect(without).toMatchObject({ ok: true });
  expect(ids(log)).toEqual(['b1']);
  expect(putDiscovered(log, '10.0.0.9:80')).toMatchObject({ ok: false, code: 'CONFLICT' });
  log.run({ type: 'config.rollback', revision: log.state.meta.revision - 2 });
  log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { discover: DISCOVER } });
  putDiscovered(log, '10.0.0.9:80');
  log.run({ type: 'config.replace', document: {} });
  expect([log.state.backends.size, log.state.discoveries.size]).toEqual([0, 0]);
});

it('keeps the backends of the previous DNS name until the new name resolves', () => {
  const log = logWith();
  putDiscovered(log, '10.0.0.1:80');
  log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { discover: { name: 'other.test' } } });
  expect(putDiscovered(log, '10.0.0.2:80')).toMatchObject({ ok: false, code: 'CONFLICT' });
  expect(ids(log)).toEqual(['10-0-0-1-80']);
  const next = { type: 'discovery.put', pool: 'api', source: 'address other.test 80 auto' } as const;
  log.run({ ...next, fault: 'ENOTFOUND' });
  expect(ids(log)).toEqual(['10-0-0-1-80']);
  log.run({ ...next, items: [item('10.0.0.3:80')], fault: '' });
  expect(ids(log)).toEqual(['10-0-0-3-80']);
  expect(log.state.discoveries.get('api')?.fault).toBe('');
});

it('gives a configured backend precedence over a discovered one with the same ID', () => {
  const log = logWith();
  putDiscovered(log, '10.0.0.1:80', '10.0.0.2:80');
  const own = { id: '10-0-0-1-80', address: '10.0.0.1:80' };
  const slot = log.state.backends.get('api/10-0-0-1-80')?.slot;
  log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { backends: [own] } });
  expect(log.state.backends.get('api/10-0-0-1-80')).toMatchObject({ slot });
  expect(log.state.backends.get('api/10-0-0-1-80')).not.toHaveProperty('discovered');
  putDiscovered(log, '10.0.0.1:80', '10.0.0.2:80');
  expect(ids(log)).toEqual(['10-0-0-1-80', '10-0-0-2-80']);
  log.run({ type: 'resource.delete', kind: 'backend', pool: 'api', name: '10-0-0-1-80' });
  expect(ids(log)).toEqual(['10-0-0-2-80']);
  putDiscovered(log, '10.0.0.1:80', '10.0.0.2:80');
  expect(ids(log)).toEqual(['10-0-0-1-80', '10-0-0-2-80']);
});

it('allows only the weight and state of a discovered backend to be changed', () => {
  const log = logWith();
  putDiscovered(log, '10.0.0.1:80');
  const target = { kind: 'backend', pool: 'api', name: '10-0-0-1-80' } as const;
  const conflict = { ok: false, code: 'CONFLICT' };
  expect(log.run({ type: 'resource.delete', ...target })).toMatchObject(conflict);
  expect(log.run({ type: 'resource.patch', ...target, patch: { priority: 3 } })).toMatchObject(conflict);
  expect(log.run({ type: 'resource.put', ...target, value: { address: '10.0.0.7:80' } })).toMatchObject(conflict);
  // A conditional write advances the revision, as for other resources, so only one of two concurrent writers succeeds.
  const { revision } = log.state.meta;
  const write = { type: 'backend.set', pool: 'api', id: '10-0-0-1-80', weight: 3, ifMatch: revision } as const;
  expect(log.run(write)).toMatchObject({ ok: true, changed: true });
  expect(log.run({ ...write, weight: 4 })).toMatchObject({ ok: false, code: 'REVISION_MISMATCH' });
  expect(log.run({ type: 'config.rollback', revision })).toMatchObject({ ok: true, changed: false });
  expect(routed(log)).toMatchObject([{ weight: 3 }]);
});

it('uses the discovery name as the default TLS server name', () => {
  const names = (pool: object) => compileRouting(logWith(pool).state).pools[0]?.upstream.tls?.serverName;
  expect(names({ upstream: { tls: {} }, discover: { name: 'pods.test.', port: 80 } })).toBe('pods.test');
  expect(names({ upstream: { tls: { serverName: 'api.test' } } })).toBe('api.test');
});

it('keeps the previous TLS server name until the new DNS name resolves', () => {
  const log = logWith({ upstream: { tls: {} } });
  const serverName = () => compileRouting(log.state).pools[0]?.upstream.tls?.serverName;
  putDiscovered(log, '10.0.0.1:80');
  log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { discover: { name: 'other.test' } } });
  const next = { type: 'discovery.put', pool: 'api', source: 'address other.test 80 auto' } as const;
  log.run({ ...next, fault: 'ENOTFOUND' });
  expect(serverName()).toBe('pods.test');
  log.run({ ...next, items: [item('10.0.0.1:80')], fault: '' });
  expect(serverName()).toBe('other.test');
});

it.each([
  ['keeps the state and the marker of an unfinished deployment', false, FEATURE_LEVEL, 'maintenance'],
  ['ends the state of a deployment that has removed its marker', true, FEATURE_LEVEL, 'enabled'],
  ['keeps that state in a cluster with older nodes', true, LEVEL_OF.deployedAbsentees - 1, 'maintenance'],
])('%s when DNS lists a backend again', (_, isReleased, level, state) => {
  const log = logWith({}, 0, level);
  const enabledSinceMs = (): number => log.state.backends.get('api/10-0-0-1-80')!.enabledSinceMs;
  putDiscovered(log, '10.0.0.1:80', '10.0.0.2:80', '10.0.0.3:80');
  const [name, holder] = [`${deployLeasePrefix('api/10-0-0-1-80')}0a1b2c3d`, deployMarker(enabledSinceMs())];
  log.run({ type: 'lease.take', name, holder, session: 's', ttlMs: 3_600_000 });
  for (const id of ['10-0-0-1-80', '10-0-0-2-80'])
    log.run({ type: 'backend.set', pool: 'api', id, state: 'maintenance' });
  putDiscovered(log, '10.0.0.3:80');
  if (isReleased) log.run({ type: 'lease.release', name, token: log.state.leases.get(name)!.token });
  log.pass(1_000);
  putDiscovered(log, '10.0.0.1:80', '10.0.0.2:80', '10.0.0.3:80');
  expect(routed(log).map((backend) => backend.state)).toEqual([state, 'maintenance', 'enabled']);
  expect(deployMarker(enabledSinceMs()) === holder).toBe(!isReleased);
});

it("returns a backend to an operator's drain if a deployment has removed its marker while DNS omitted it", () => {
  const log = logWith();
  putDiscovered(log, '10.0.0.1:80');
  const name = `${deployLeasePrefix('api/10-0-0-1-80')}0a1b2c3d`;
  const holder = `${deployMarker(log.state.backends.get('api/10-0-0-1-80')!.enabledSinceMs)}; was draining`;
  log.run({ type: 'lease.take', name, holder, session: 's', ttlMs: 3_600_000 });
  log.run({ type: 'backend.set', pool: 'api', id: '10-0-0-1-80', state: 'maintenance' });
  putDiscovered(log);
  log.run({ type: 'lease.release', name, token: log.state.leases.get(name)!.token });
  putDiscovered(log, '10.0.0.1:80');
  expect(routed(log)).toMatchObject([{ state: 'draining' }]);
});
