/** Backends that a pool discovers by name, as the log has them. */
import { expect, it } from 'vitest';
import { compileRouting, readConfig, readHealth } from '../../../state-machine/index.ts';
import { sampleDocument, TestLog } from '../../../state-machine/testing/log.ts';
import { ABSENTEE_KEPT_MS } from '../../../state/limits.ts';
import type { DiscoveredItem } from './commands.ts';

const SOURCE = 'address pods.test 80 auto';
const DISCOVER = { name: 'pods.test', port: 80 };

const item = (address: string, priority = 0, weight = 0): DiscoveredItem => ({ address, priority, weight });

function logWith(pool: object = {}, backends = 0): TestLog {
  const log = new TestLog();
  log.join('n1');
  const document = sampleDocument(backends, { discover: DISCOVER, ...pool });
  expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
  return log;
}

function found(log: TestLog, ...items: readonly (string | DiscoveredItem)[]) {
  const all = items.map((one) => (typeof one === 'string' ? item(one) : one));
  return log.run({ type: 'discovery.put', pool: 'api', source: SOURCE, items: all, fault: '' });
}

const routed = (log: TestLog) => compileRouting(log.state).pools[0]?.backends ?? [];
const ids = (log: TestLog) => routed(log).map(({ id }) => id);
const idle = { weight: 100, state: 'enabled', priority: 0 };

it('has each address as a backend with a name of its own, in no document and no revision', () => {
  const log = logWith();
  const { revision } = log.state.meta;
  expect(found(log, '10.0.0.2:80', '[fd00::1]:80', '[::1]:80', '10.0.0.1:80')).toMatchObject({
    changed: true,
    revision,
  });
  expect(ids(log)).toEqual(['0--1-80', '10-0-0-1-80', '10-0-0-2-80', 'fd00--1-80']);
  expect(routed(log)[3]).toMatchObject({ host: 'fd00::1', port: 80, verdict: 'unknown', ...idle });
  expect(readHealth(log.state)).toHaveLength(4);
  expect(readConfig(log.state).pools[0]).toMatchObject({ backends: [], discover: DISCOVER });
  expect(found(log, '10.0.0.1:80', '10.0.0.2:80', '[::1]:80', '[fd00::1]:80')).toMatchObject({ changed: false });
});

it('uses records of a higher priority as a reserve, and the heaviest of each priority with full weight', () => {
  const log = logWith();
  found(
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

it('keeps what was set by hand while the set changes, and for an hour after the address went', () => {
  const log = logWith();
  const { revision } = log.state.meta;
  found(log, item('10.0.0.1:80', 0, 1), item('10.0.0.2:80', 0, 1));
  const drain = { type: 'backend.set', pool: 'api', id: '10-0-0-1-80', weight: 7, state: 'draining' } as const;
  expect(log.run(drain)).toMatchObject({ ok: true, changed: true, revision });
  found(log, item('10.0.0.1:80', 0, 1), item('10.0.0.2:80', 0, 2));
  expect(routed(log)).toMatchObject([{ weight: 7, state: 'draining' }, idle]);
  found(log, item('10.0.0.2:80', 0, 2));
  expect(ids(log)).toEqual(['10-0-0-2-80']);
  log.leap(ABSENTEE_KEPT_MS);
  found(log, item('10.0.0.1:80', 0, 1), item('10.0.0.2:80', 0, 2));
  expect(routed(log)).toMatchObject([{ weight: 7, state: 'draining' }, idle]);
  // The weight that DNS gives is followed again once it is set.
  log.run({ type: 'backend.set', pool: 'api', id: '10-0-0-1-80', weight: 50, state: 'enabled' });
  found(log, item('10.0.0.1:80', 0, 2), item('10.0.0.2:80', 0, 2));
  expect(routed(log)).toMatchObject([idle, idle]);
  log.run(drain);
  found(log);
  log.leap(ABSENTEE_KEPT_MS + 1);
  found(log, '10.0.0.1:80');
  expect(routed(log)).toMatchObject([idle]);
});

it('is untouched by documents that change something else, and by the way back to them', () => {
  const log = logWith({}, 1);
  const first = log.state.meta.revision;
  found(log, '10.0.0.9:80');
  log.run({ type: 'backend.set', pool: 'api', id: '10-0-0-9-80', state: 'draining' });
  const slot = log.state.backends.get('api/10-0-0-9-80')?.slot;
  const written = readConfig(log.state);
  expect(log.run({ type: 'config.replace', document: written })).toMatchObject({ changed: false });
  log.run({ type: 'config.replace', document: sampleDocument(2, { discover: DISCOVER, slowStartMs: 5 }) });
  log.run({ type: 'config.rollback', revision: first });
  expect(ids(log)).toEqual(['b1', '10-0-0-9-80']);
  expect(log.state.backends.get('api/10-0-0-9-80')).toMatchObject({ slot, config: { state: 'draining' } });
});

it('goes with its pool and with `discover`', () => {
  const log = logWith({}, 1);
  found(log, '10.0.0.9:80');
  const without = log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { discover: null } });
  expect(without).toMatchObject({ ok: true });
  expect(ids(log)).toEqual(['b1']);
  expect(found(log, '10.0.0.9:80')).toMatchObject({ ok: false, code: 'CONFLICT' });
  log.run({ type: 'config.rollback', revision: log.state.meta.revision - 2 });
  log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { discover: DISCOVER } });
  found(log, '10.0.0.9:80');
  log.run({ type: 'config.replace', document: {} });
  expect([log.state.backends.size, log.state.discoveries.size]).toEqual([0, 0]);
});

it('stays until there is an answer for another name', () => {
  const log = logWith();
  found(log, '10.0.0.1:80');
  log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { discover: { name: 'other.test' } } });
  expect(found(log, '10.0.0.2:80')).toMatchObject({ ok: false, code: 'CONFLICT' });
  expect(ids(log)).toEqual(['10-0-0-1-80']);
  const next = { type: 'discovery.put', pool: 'api', source: 'address other.test 80 auto' } as const;
  log.run({ ...next, fault: 'ENOTFOUND' });
  expect(ids(log)).toEqual(['10-0-0-1-80']);
  log.run({ ...next, items: [item('10.0.0.3:80')], fault: '' });
  expect(ids(log)).toEqual(['10-0-0-3-80']);
  expect(log.state.discoveries.get('api')?.fault).toBe('');
});

it('leaves a backend alone that is configured under the same name, and gives one over that is configured later', () => {
  const log = logWith();
  found(log, '10.0.0.1:80', '10.0.0.2:80');
  const own = { id: '10-0-0-1-80', address: '10.0.0.1:80' };
  const slot = log.state.backends.get('api/10-0-0-1-80')?.slot;
  log.run({ type: 'resource.patch', kind: 'pool', name: 'api', patch: { backends: [own] } });
  expect(log.state.backends.get('api/10-0-0-1-80')).toMatchObject({ slot });
  expect(log.state.backends.get('api/10-0-0-1-80')).not.toHaveProperty('discovered');
  found(log, '10.0.0.1:80', '10.0.0.2:80');
  expect(ids(log)).toEqual(['10-0-0-1-80', '10-0-0-2-80']);
  log.run({ type: 'resource.delete', kind: 'backend', pool: 'api', name: '10-0-0-1-80' });
  expect(ids(log)).toEqual(['10-0-0-2-80']);
  found(log, '10.0.0.1:80', '10.0.0.2:80');
  expect(ids(log)).toEqual(['10-0-0-1-80', '10-0-0-2-80']);
});

it('can be changed in weight and state only', () => {
  const log = logWith();
  found(log, '10.0.0.1:80');
  const target = { kind: 'backend', pool: 'api', name: '10-0-0-1-80' } as const;
  const refusal = { ok: false, code: 'CONFLICT' };
  expect(log.run({ type: 'resource.delete', ...target })).toMatchObject(refusal);
  expect(log.run({ type: 'resource.patch', ...target, patch: { priority: 3 } })).toMatchObject(refusal);
  expect(log.run({ type: 'resource.put', ...target, value: { address: '10.0.0.7:80' } })).toMatchObject(refusal);
  // A conditional write uses the revision up, as with all others: one of two writers wins.
  const { revision } = log.state.meta;
  const write = { type: 'backend.set', pool: 'api', id: '10-0-0-1-80', weight: 3, ifMatch: revision } as const;
  expect(log.run(write)).toMatchObject({ ok: true, changed: true });
  expect(log.run({ ...write, weight: 4 })).toMatchObject({ ok: false, code: 'REVISION_MISMATCH' });
  expect(log.run({ type: 'config.rollback', revision })).toMatchObject({ ok: true, changed: false });
  expect(routed(log)).toMatchObject([{ weight: 3 }]);
});

it('names the servers of TLS backends by the name they were found by', () => {
  const names = (pool: object) => compileRouting(logWith(pool).state).pools[0]?.upstream.tls?.serverName;
  expect(names({ upstream: { tls: {} }, discover: { name: 'pods.test.', port: 80 } })).toBe('pods.test');
  expect(names({ upstream: { tls: { serverName: 'api.test' } } })).toBe('api.test');
});
