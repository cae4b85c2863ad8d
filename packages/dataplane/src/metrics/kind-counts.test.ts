/** Tests that the kinds of a backend stay bounded without losing what they show. */
import { expect, it } from 'vitest';
import { KindCounts } from './kind-counts.ts';

it('counts further kinds for their folder, and has room again once they are idle', () => {
  const counts = new KindCounts();
  for (let at = 1; at <= 500; at++) counts.add(`GET /blog/${'a'.repeat(at)}`, 'failed', 0);
  const rows = [...counts.take(1_000)];
  expect([rows.length, rows.at(-1)]).toEqual([101, ['GET /blog/**', 'failed', 400]]);
  expect([...counts.take(5_000)]).toEqual([]);
  counts.add('GET /cart', 'served', 5_000);
  expect([...counts.take(30_000)]).toEqual([['GET /cart', 'served', 1]]);
});
