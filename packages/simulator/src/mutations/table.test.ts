/** Checks that the mutations match the current source. main.ts checks that the simulator detects them. */
import { readFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { mutate, sourceOf } from './load-mutated.ts';
import { MUTATIONS } from './table.ts';

it.each(MUTATIONS)('matches the source exactly once for each change of "$name"', async (mutation) => {
  for (const change of mutation.changes) {
    const source = await readFile(sourceOf(change), 'utf8');
    expect(mutate(source, [change])).not.toBe(source);
  }
});

it('defines at least 24 mutations with unique names', () => {
  expect(MUTATIONS.length).toBeGreaterThanOrEqual(24);
  expect(new Set(MUTATIONS.map(({ name }) => name)).size).toBe(MUTATIONS.length);
});
