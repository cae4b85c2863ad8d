/** Tests the `certs` commands that work on local files. */
import { mkdtempSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, it, onTestFinished } from 'vitest';
import { certsCommand } from './certs.ts';

it('rotates the key file behind a symbolic link and keeps the link', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-certs-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [file, link] = [join(directory, 'key.txt'), join(directory, 'link')];
  writeFileSync(file, 'old\n');
  symlinkSync(file, link);
  const program = new Command().addCommand(certsCommand());
  await program.parseAsync(['certs', 'key', link, '--rotate'], { from: 'user' });
  expect(readFileSync(file, 'utf8')).toMatch(/^\S{44}\nold\n$/);
  expect(readlinkSync(link)).toBe(file);
});
