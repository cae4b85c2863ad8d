/** Tests Roster membership as items are added and removed. */
import { expect, test } from 'vitest';
import { Roster } from './roster.ts';
import type { RosterItem } from './roster.ts';

interface Named extends RosterItem {
  readonly name: string;
}

function named(...names: string[]): Named[] {
  return names.map((name) => ({ name, position: -1 }));
}

test('holds the remaining items after removals from any position', () => {
  const roster = new Roster<Named>();
  const all = named('first', 'middle', 'last', 'later');
  for (const item of all.slice(0, 3)) roster.add(item);
  for (const item of all.slice(0, 2)) roster.remove(item);
  roster.add(all[3] as Named);
  expect(roster.all().map(({ name }) => name)).toEqual(['last', 'later']);
  roster.remove(all[2] as Named);
  roster.remove(all[3] as Named);
  expect(roster.count).toBe(0);
});

test('returns false when an item is removed twice', () => {
  const roster = new Roster<Named>();
  const [item, other] = named('one', 'other') as [Named, Named];
  roster.add(item);
  roster.add(other);
  expect([roster.remove(item), roster.remove(item)]).toEqual([true, false]);
  expect(roster.all()).toEqual([other]);
});

test('does not remove an item that belongs to another roster', () => {
  const [roster, other] = [new Roster<Named>(), new Roster<Named>()];
  const [member, nonMember] = named('here', 'there') as [Named, Named];
  roster.add(member);
  other.add(nonMember);
  expect(roster.remove(nonMember)).toBe(false);
  expect([roster.all(), other.all()]).toEqual([[member], [nonMember]]);
});

test('allows removal during iteration', () => {
  const roster = new Roster<Named>();
  for (const item of named('a', 'b', 'c')) roster.add(item);
  const seen: string[] = [];
  for (const item of roster.all()) {
    seen.push(item.name);
    roster.remove(item);
  }
  expect(seen).toEqual(['a', 'b', 'c']);
});
