/** Runs the store test suite against the in-memory store that the log tests use. */
import { it } from 'vitest';
import { MemoryDatabase } from './memory-store.ts';
import { storeCases } from './store-suite.ts';

it.each(storeCases)('$name', async ({ run }) => {
  const database = new MemoryDatabase();
  await run(() => Promise.resolve(database.client()));
});
