/** Tests that proxy threads cannot both take the last connection of a backend, and which connections count for it. */
import { allocateQuotas, type BackendState, openQuotas } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { privateCounts, RuntimeRegistry } from './runtime-registry.ts';
import { backendSpec, poolSpec } from '../testing/snapshots.ts';

it('refuses the last connection if another thread takes it during the check', () => {
  const upstream = { ...poolSpec('app').upstream, maxConnections: 1, maxConnectionsScope: 'cluster' } as const;
  const backend = backendSpec('b1', { slot: 0 });
  const counts = privateCounts(1);
  const other = new RuntimeRegistry(counts).get('app', backend);
  const shared = openQuotas(allocateQuotas(64));
  // The limit is looked up after the count was read, which is when the other thread must run.
  const quotas = () => {
    other.tryBegin(upstream);
    return shared;
  };
  const own = new Int32Array(1);
  const runtime = new RuntimeRegistry({ inFlight: counts.inFlight, own, quotas }).get('app', backend);
  expect(runtime.tryBegin(upstream)).toBe(false);
  expect([runtime.inFlight(), counts.own[0], own[0]]).toEqual([1, 1, 0]);
});

it('refuses a connection if the control thread gives the permit away during the check', () => {
  const upstream = { ...poolSpec('app').upstream, maxConnections: 1, maxConnectionsScope: 'cluster' } as const;
  const counts = privateCounts(1);
  const shared = openQuotas(allocateQuotas(64));
  const quotas = () => {
    // With a limit in the table, the node's share of 0 applies.
    if (counts.inFlight[0] === 1) shared.connections.set(0, 'limit', 1);
    return shared;
  };
  const runtime = new RuntimeRegistry({ ...counts, quotas }).get('app', backendSpec('b1', { slot: 0 }));
  expect([runtime.hasRoom(upstream), runtime.tryBegin(upstream), runtime.inFlight()]).toEqual([true, false, 0]);
});

it.each([
  ['in the same update', true],
  ['after the backend was absent from the table', false],
])('counts only the connections to the current address if it changes %s', (_, isAtOnce) => {
  const upstream = { ...poolSpec('app').upstream, maxConnections: 2 };
  const counts = privateCounts(1);
  const registry = new RuntimeRegistry(counts);
  const at = (port: number) => registry.get('app', backendSpec('b1', { slot: 0, port }));
  const first = at(1);
  expect([1, 2, 3].map(() => first.tryBegin(upstream))).toEqual([true, true, false]);
  if (isAtOnce) at(2);
  registry.remove(first);
  // A backend that is only absent may be draining, so its connections must stay visible.
  expect(counts.inFlight[0]).toBe(isAtOnce ? 0 : 2);
  const second = at(2);
  expect(second.tryBegin(upstream)).toBe(true);
  first.end();
  expect(second.inFlight()).toBe(1);

  const returned = at(1);
  registry.remove(second);
  expect([1, 2].map(() => returned.tryBegin(upstream))).toEqual([true, false]);
  for (const runtime of [first, second, returned]) runtime.end();
  expect([counts.inFlight[0], counts.own[0]]).toEqual([0, 0]);
});

it.each(['before', 'after'])('makes a drain that begins %s an address change wait for the previous address', (when) => {
  const counts = privateCounts(1);
  const registry = new RuntimeRegistry(counts);
  const at = (port: number, state: BackendState) => registry.get('app', backendSpec('b1', { slot: 0, port, state }));
  const first = at(1, 'enabled');
  first.begin();
  at(2, when === 'before' ? 'draining' : 'enabled');
  registry.remove(first);
  if (when === 'after') at(2, 'draining');
  expect(counts.inFlight[0]).toBe(1);
  at(2, 'enabled');
  expect(counts.inFlight[0]).toBe(0);
  first.end();
  expect([counts.inFlight[0], counts.own[0]]).toEqual([0, 0]);
});
