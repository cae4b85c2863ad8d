/** Tests which entry wins when two nodes have a flow for the same client address and port. */
import { expect, it } from 'vitest';
import { isNewer, LIFE_PARTS } from './flow-table.ts';

const fresh = { slot: 1, life: LIFE_PARTS };

it('replaces a slightly older flow only if it has a different backend', () => {
  expect(isNewer(fresh, { slot: 2, life: LIFE_PARTS - 100 })).toBe(true);
  expect(isNewer(fresh, { slot: 1, life: LIFE_PARTS - 100 })).toBe(false);
});

it('keeps a local flow that is more recent than the one from a peer', () => {
  expect(isNewer({ slot: 2, life: LIFE_PARTS - 100 }, fresh)).toBe(false);
});
