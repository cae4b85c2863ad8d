/** Runs the model tests, which README.md describes, with the seed of this test run. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { TEST_SEED } from '@flotilla/shared/testing';

it('uses only healthy backends and keeps sessions under random faults in every cluster shape', async ({ signal }) => {
  const args = [join(import.meta.dirname, 'main.ts'), String(TEST_SEED)];
  const { stdout } = await promisify(execFile)(process.execPath, args, { signal });
  expect(stdout).toMatch(/\d+ {2}scenarios/);
});

it('replaces a node with a hung disk, link or thread in bounded time, keeps a busy one, and recovers without harm', async ({
  signal,
}) => {
  const args = [join(import.meta.dirname, 'members/main.ts'), String(TEST_SEED)];
  const { stdout } = await promisify(execFile)(process.execPath, args, { signal });
  expect(stdout).toMatch(/^[1-9]\d* scenarios/m);
});
