/** Which of two nodes' entries for one client port wins. */
import { expect, it } from 'vitest';
import { isNews, LIFE_PARTS } from './memory.ts';

const fresh = { slot: 1, life: LIFE_PARTS };

it('replaces a slightly older entry only if it has another backend', () => {
  expect(isNews(fresh, { slot: 2, life: LIFE_PARTS - 100 })).toBe(true);
  expect(isNews(fresh, { slot: 1, life: LIFE_PARTS - 100 })).toBe(false);
});

it('keeps an entry that is more recent than the reported one', () => {
  expect(isNews({ slot: 2, life: LIFE_PARTS - 100 }, fresh)).toBe(false);
});
