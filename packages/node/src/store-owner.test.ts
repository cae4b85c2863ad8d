/** Tests that files which root creates in another user's directory belong to that user. */
import { chownSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { asOwnerOf } from './store-owner.ts';

const isRoot = process.geteuid?.() === 0;
const OWNER = isRoot ? { uid: 12_345, gid: 23_456 } : { uid: process.geteuid?.(), gid: process.getegid?.() };

let directory = '';
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'flotilla-owner-'));
  if (isRoot) chownSync(directory, 12_345, 23_456);
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

it('creates files as the owner of the directory, then restores the original user', async () => {
  const before = [process.geteuid?.(), process.getegid?.()];
  const file = join(directory, 'new');
  await asOwnerOf(directory, () => writeFile(file, ''));
  expect(statSync(file)).toMatchObject(OWNER);
  await expect(asOwnerOf(directory, () => Promise.reject(new Error('x')))).rejects.toThrow('x');
  expect([process.geteuid?.(), process.getegid?.()]).toEqual(before);
});

it('runs the callback even if the directory does not exist', async () => {
  expect(await asOwnerOf(join(directory, 'none'), () => Promise.resolve('done'))).toBe('done');
});
