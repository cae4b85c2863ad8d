/** Tests `asOwnerOf` in the cases that need no other user. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { asOwnerOf } from './store-owner.ts';

it('runs the callback even if the directory does not exist', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-owner-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  expect(await asOwnerOf(join(directory, 'none'), () => Promise.resolve('done'))).toBe('done');
});
