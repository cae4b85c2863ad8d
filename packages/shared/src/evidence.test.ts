/** Tests the kinds, the patterns of paths, and the bounded list of failures. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { addFailures, type Failures, groupKind, poolOfKind, pathPattern, sortOf, withoutPath } from './evidence.ts';

it.each([
  ['/orders/7f3', '/orders/*'],
  ['/api/v2/cart', '/api/v2/cart'],
])('removes the IDs from %s', (path, expected) => {
  expect(pathPattern(path)).toBe(expected);
});

it('hides the path of a group, and keeps its pool', () => {
  const stored = withoutPath(groupKind('GET /reset/secret with login', 'shop'));
  expect(stored).toMatch(/^#[\da-f]+ in pool shop$/);
  expect([withoutPath(stored), poolOfKind(stored), sortOf(stored)]).toEqual([stored, 'shop', 'group']);
  expect(withoutPath('pool shop')).toBe('pool shop');
});

it('loses no failure and keeps the worst client, however many clients fail', () => {
  let overflowsCount = 0;
  const property = fc.property(fc.array(fc.nat(99), { maxLength: 200, size: 'max' }), fc.nat(200), (clients, at) => {
    const list: Failures[] = [];
    const rows = clients.map((client) => ({ client: String(client), count: 1 }));
    for (const row of rows.toSpliced(at, 0, { client: 'bot', count: 1_000 }))
      addFailures(list, { ...row, reason: 'server-error', isHidden: false, kinds: [row.client] });
    expect(list.reduce((sum, { count }) => sum + count, 0)).toBe(clients.length + 1_000);
    expect(list).toContainEqual(expect.objectContaining({ client: 'bot', count: 1_000 }));
    expect(list.length).toBeLessThanOrEqual(17);
    if (list.some(({ client }) => client === '')) overflowsCount++;
  });
  fc.assert(property, { numRuns: 50 });
  expect(overflowsCount).toBeGreaterThan(0);
});
