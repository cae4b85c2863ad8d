/** Tests when a node logs and holds an allocated address that has no listener. */
import { assert, expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { UnservedAddresses } from './unserved-address-tracker.ts';

it('logs an allocated address only if it stays without listeners, and only once', () => {
  const log = new TestLog();
  log.join('n1');
  const steering = { addressRanges: [{ name: 'lan', first: '10.0.0.100/24', last: '10.0.0.109' }] };
  assert(log.run({ type: 'config.replace', document: { steering } }).ok);
  const provide = (kind: 'address' | 'listener', name: string, value: object): void => {
    const put = [{ kind, name, object: `Gateway ${name}`, value, fingerprint: name }];
    assert(log.run({ type: 'provider.update', provider: 'kubernetes', put, remove: [] }).ok);
  };
  const listen = (name: string): void => provide('listener', name, { port: 80, protocol: 'http', addresses: [name] });
  for (const name of ['served', 'late', 'never']) provide('address', name, { family: 'ipv4' });
  listen('served');
  const warnings: unknown[] = [];
  const node = { listen: { bindAddress: '0.0.0.0' }, log: { warn: (line: unknown) => void warnings.push(line) } };
  const tracker = new UnservedAddresses();
  tracker.update(log.state, node, 0);
  expect(tracker.amend({ addresses: [], faults: [] }).faults).toHaveLength(2);
  listen('late');
  tracker.update(log.state, node, 1);
  expect(tracker.amend({ addresses: [], faults: [] }).faults).toHaveLength(1);
  expect(warnings).toEqual([]);
  for (const nowMs of [60_000, 120_000]) tracker.update(log.state, node, nowMs);
  expect(warnings).toEqual([expect.stringContaining('address never is not held')]);
});

it('checks a newly allocated address at once, so that it is not held before it has a listener', () => {
  const log = new TestLog();
  log.join('n1');
  const addressRanges = [{ name: 'lan', first: '10.0.0.100/32', last: '10.0.0.102' }];
  const listeners = [{ name: 'own', port: 80, protocol: 'http', routes: [{ pool: 'own' }] }];
  const pools = [{ name: 'own' }];
  expect(
    log.run({ type: 'config.replace', document: { listeners, pools, steering: { addressRanges } } }),
  ).toMatchObject({ ok: true });
  const tracker = new UnservedAddresses();
  const node = { listen: { bindAddress: '127.0.0.1' }, log: { warn: () => undefined } };
  tracker.update(log.state, node);

  const put = [
    { kind: 'address', name: 'web', object: 'Gateway', fingerprint: 'a', value: { family: 'ipv4' } },
  ] as const;
  log.run({ type: 'provider.update', provider: 'kubernetes', put, remove: [] });
  tracker.update(log.state, node);
  expect(tracker.amend({ addresses: [], faults: [] }).faults).toEqual([expect.stringContaining('web is not held')]);
});

it('keeps an allocated address for as long as the connections of its removed listener can last', () => {
  const log = new TestLog();
  log.join('n1');
  const steering = { addressRanges: [{ name: 'lan', first: '10.0.0.100/24', last: '10.0.0.109' }] };
  assert(log.run({ type: 'config.replace', document: { steering } }).ok);
  const tracker = new UnservedAddresses();
  const node = { listen: { bindAddress: '0.0.0.0' }, log: { warn: () => undefined } };
  const resourcesOf = (name: string) =>
    [
      { kind: 'address', name, object: name, fingerprint: name, value: { family: 'ipv4' } },
      {
        kind: 'listener',
        name,
        object: name,
        fingerprint: name,
        value: { port: 80, protocol: 'http', addresses: [name] },
      },
    ] as const;
  const put = [...resourcesOf('web'), ...resourcesOf('other')];
  function isHeldAt(nowMs: number, hasListener: boolean): boolean {
    const change = hasListener
      ? { put, remove: [] }
      : { put: [], remove: [{ kind: 'listener', name: 'web' } as const] };
    assert(log.run({ type: 'provider.update', provider: 'kubernetes', ...change }).ok);
    // The tracker checks again after a second of log time.
    const state = { ...log.state, meta: { ...log.state.meta, logTimeMs: nowMs } };
    tracker.update(state, node, nowMs);
    return tracker.amend({ addresses: [], faults: [] }).faults.length === 0;
  }
  expect([isHeldAt(0, true), isHeldAt(1_000, false), isHeldAt(20_000, true)]).toEqual([true, true, true]);
  expect([25_000, 50_000, 56_000, 60_000].map((nowMs) => isHeldAt(nowMs, false))).toEqual([true, true, false, false]);
});
