/** Tests which pools are reported while old and upgraded nodes divide the connection limits. */
import { expect, it } from 'vitest';
import { upgradeWarnings } from './upgrade-warnings.ts';

it('warns during an upgrade only about pools in which one side lacks a backend that it needs', () => {
  const holders = ['n1', 'n2', 'n3'];
  const pools = new Map([
    ['sessions', { limit: 2, slots: [1, 2], isSticky: true }],
    ['single', { limit: 1, slots: [0], isSticky: false }],
    ['spread', { limit: 1, slots: [3, 4, 5], isSticky: false }],
    ['large', { limit: 3, slots: [6], isSticky: true }],
    ['empty', { limit: 1, slots: [], isSticky: false }],
  ]);
  expect(upgradeWarnings(pools, { holders, users: ['n1'] })).toEqual([
    expect.stringMatching(/^pool sessions: .* on n1 for .* to 3$/),
    expect.stringMatching(/^pool single: .* on n2, n3 for /),
  ]);
  expect(upgradeWarnings(pools, { holders, users: holders })).toEqual([]);
});
