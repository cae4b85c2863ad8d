/** Checks that the tables in test/mutations match the current source. Its main.ts checks that tests detect them. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { AREAS, mutatedSources, ROOT, tableOf } from '../mutations/mutation.ts';

it.each(AREAS)('finds the text of each mutation of %s exactly once, and its test files', async (area) => {
  const mutations = await tableOf(area);
  for (const mutation of mutations) {
    const hint = `update "${mutation.name}" in test/mutations/tables/${area}.ts`;
    const missing = mutation.tests.filter(({ file }) => !existsSync(join(ROOT, file)));
    expect.soft(() => mutatedSources(mutation), hint).not.toThrow();
    expect.soft(missing, hint).toEqual([]);
  }
  const names = mutations.map(({ name }) => name);
  expect(names, 'give each mutation its own name').toEqual([...new Set(names)]);
});
