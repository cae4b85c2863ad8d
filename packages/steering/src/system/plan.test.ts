/** Planned changes reach the desired state from any actual one, and touch only this node's objects. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Address, EMPTY_MACHINE, type Machine } from './machine.ts';
import { type Change, planChanges } from './plan.ts';

const key = { ip: fc.constantFrom('10.0.0.1', '10.0.0.2', 'fd00::1'), linkIndex: fc.constantFrom(2, 3) };
const keyOf = ({ ip, linkIndex }: { ip: string; linkIndex: number }): string => `${ip} ${linkIndex}`;
const unique = <T extends { ip: string; linkIndex: number }>(item: fc.Arbitrary<T>) =>
  fc.uniqueArray(item, { selector: keyOf });
const routing = {
  routes: unique(fc.record({ ...key, prefix: fc.constant(32), type: fc.constantFrom('local', 'link') })),
  neighbors: unique(fc.record({ ...key, mac: fc.constantFrom('a', 'b') })),
  blackholes: fc.uniqueArray(fc.record({ ip: key.ip, port: fc.constant(80) }), { selector: ({ ip }) => ip }),
};
const desired = fc.record({
  ...routing,
  addresses: unique(fc.record({ ...key, extendToMs: fc.constant(1), detectsDuplicates: fc.constant(false) })),
});
const owner = fc.constantFrom('self', 'node', 'machine');
const actual = fc.record({
  ...routing,
  addresses: unique(fc.record({ ...key, owner, prefix: fc.constant(32), isTentative: fc.constant(false) })),
});

function apply(machine: Machine, change: Change): Machine {
  const update = <T>(items: readonly T[], item: T, keyFor: (value: T) => string): T[] => [
    ...items.filter((value) => keyFor(value) !== keyFor(item)),
    ...(change.action === 'delete' ? [] : [item]),
  ];
  if (change.kind === 'route')
    return { ...machine, routes: update(machine.routes, change.route, (value) => value.type + keyOf(value)) };
  if (change.kind === 'neighbor') return { ...machine, neighbors: update(machine.neighbors, change.neighbor, keyOf) };
  if (change.kind === 'blackhole')
    return { ...machine, blackholes: update(machine.blackholes, change.blackhole, ({ ip }) => ip) };
  const address: Address = { ...change.address, prefix: 32, owner: 'self', isTentative: false };
  return { ...machine, addresses: update(machine.addresses, address, keyOf) };
}

it('plans changes that converge in one pass and leave the addresses of other programs alone', () => {
  fc.assert(
    fc.property(desired, actual, (wanted, present) => {
      const before = { ...EMPTY_MACHINE, ...present };
      const after = planChanges(wanted, before).reduce(apply, before);
      const others = ({ addresses }: Machine) => addresses.filter((value) => value.owner !== 'self');
      expect(others(after)).toEqual(others(before));
      expect(new Set(after.addresses.map(keyOf))).toEqual(new Set([...wanted.addresses, ...others(before)].map(keyOf)));
      for (const list of ['routes', 'neighbors', 'blackholes'] as const)
        expect(new Set<object>(after[list])).toEqual(new Set<object>(wanted[list]));
      expect(planChanges(wanted, after).filter(({ action }) => action !== 'extend')).toEqual([]);
    }),
  );
});
