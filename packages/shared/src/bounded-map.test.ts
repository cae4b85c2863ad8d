/** Tests the eviction of `BoundedMap`. */
import { expect, test } from 'vitest';
import { BoundedMap } from './bounded-map.ts';

test('evicts the oldest entries by weight, and counts a replaced entry once', () => {
  const map = new BoundedMap<number>(100);
  for (const key of ['a', 'b', 'c', 'a', 'a']) map.set(key, 1, 30);
  map.set('d', 1, 30);
  expect(['a', 'b', 'c', 'd'].map((key) => map.get(key))).toEqual([1, undefined, 1, 1]);
  map.set('huge', 1, 101);
  expect(['a', 'c', 'd', 'huge'].filter((key) => map.get(key) !== undefined)).toEqual([]);
});
