/** Tests that files which root creates in another user's directory belong to that user. */
import { chownSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { asOwnerOf } from './store-owner.ts';

const OWNER = { uid: 12_345, gid: 23_456 };

it('creates files as the owner of the directory, then restores the original user', async ({ skip }) => {
  skip(process.geteuid?.() !== 0, 'needs root');
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-owner-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  chownSync(directory, OWNER.uid, OWNER.gid);
  const before = [process.geteuid?.(), process.getegid?.()];
  const file = join(directory, 'new');
  await asOwnerOf(directory, () => writeFile(file, ''));
  expect(statSync(file)).toMatchObject(OWNER);
  await expect(asOwnerOf(directory, () => Promise.reject(new Error('x')))).rejects.toThrow('x');
  expect([process.geteuid?.(), process.getegid?.()]).toEqual(before);
});
