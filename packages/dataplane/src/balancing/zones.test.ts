/** Tests when zone-aware balancing keeps traffic in the local zone. */
import { expect, test } from 'vitest';
import { splitByZone } from './zones.ts';

const members = (weights: Record<string, number>) =>
  Object.entries(weights).map(([zone, weight]) => ({ zone, weight }));
const split = (weights: Record<string, number>, localZone: string) =>
  splitByZone(members(weights), localZone, (member) => member).map((group) => group.map(({ zone }) => zone));

test.each([
  [
    'prefers a local zone with enough capacity and keeps the others as a fallback',
    { a: 100, b: 100, c: 100 },
    'b',
    [['b'], ['a', 'c']],
  ],
  ['prefers a local zone with exactly half the average weight', { a: 50, b: 150 }, 'a', [['a'], ['b']]],
  ['uses all zones if the local one has less than half the average weight', { a: 49, b: 151 }, 'a', [['a', 'b']]],
  ['uses all zones if the local one has no backend', { a: 100, b: 100 }, 'c', [['a', 'b']]],
  ['uses all zones if the node has no zone', { a: 100, b: 100 }, '', [['a', 'b']]],
  ['returns one group if there is only one zone', { a: 100 }, 'a', [['a']]],
])('%s', (_name, weights, localZone, expected) => {
  expect(split(weights as Record<string, number>, localZone)).toEqual(expected);
});
