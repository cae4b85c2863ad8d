/** Tests that a page passes only if its commands do what it shows. */
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { matchesOutput } from './output.ts';
import { runCommand, runPage } from './run.ts';
import { Shell } from './shell.ts';

const block = (language: string, body: string, directives?: string): string =>
  `${directives === undefined ? '' : `<!-- manual: ${directives} -->\n`}\`\`\`${language}\n${body}\n\`\`\`\n\n`;

async function run(markdown: string, waitMs = 60_000): Promise<void> {
  await using shell = new Shell({ cwd: tmpdir() });
  const page = join(shell.directory, 'page.md');
  writeFileSync(page, markdown);
  await runCommand(shell, `cd ${shell.directory}`);
  await runPage(shell, page, { variant: 'npm', waitMs });
}

it('runs the commands of a page in one shell, as its directives say', async () => {
  const page = [
    block('yaml', 'name: $unexpanded', 'file a.yaml'),
    block('sh', 'FILE=a.yaml\necho ignored'),
    block('console', '$ cat \\\n  $FILE |\n  tr a-z A-Z\nNAME: $UNEXPANDED'),
    block('sh', 'false', 'skip it fails'),
    block('sh', 'false', 'only compose'),
    block('console', '$ true\n$ echo refused >&2; (exit 3)\nrefused', 'only npm; exits 3'),
    block('console', '$ echo ready; sleep 600\nready', 'terminal'),
    block('console', '$ echo >> count; wc -l < count\n2', 'eventually'),
  ];
  await expect(run(page.join(''))).resolves.toBeUndefined();
});

it.for<[string, string, RegExp]>([
  ['other output', block('console', '$ true\n$ echo b\na'), /page\.md:3: echo b\n--- actual \(exit code 0\)\nb/],
  ['output that is not shown', block('console', '$ echo warning >&2'), /actual.*\nwarning/],
  ['a failure before the last command', block('sh', 'false\ntrue'), /:2: false/],
  ['a failure in a pipeline', block('sh', 'false | cat'), /actual \(exit code 1/],
  ['a failure in a list item', block('sh', 'false').replaceAll(/^(?=.)/gm, '   '), /:2: false/],
  ['an unexpected success', block('sh', 'true', 'exits 1'), /expected \(exit code 1/],
  ['a server that exits', block('console', '$ false\nready', 'terminal'), /expected \(still running/],
  ['a misspelled directive', block('sh', 'true', 'only docker'), /not a valid directive/],
  ['a skip without a reason', block('sh', 'true', 'skip'), /not a valid directive/],
  ['a directive without a block', `<!-- manual: exits 1 -->\ntext\n${block('sh', 'true')}`, /directly before/],
  ['commands that would not run', block('bash', 'true'), /mark the block/],
  ['commands in a block with a title', block('sh title', 'false') + block('sh', 'true'), /mark the block/],
  ['a prompt in a block of text', block('text', '$ false') + block('sh', 'true'), /mark the block/],
  ['no commands', block('yaml', 'a: 1'), /has no commands/],
])('fails a page with %s', async ([, page, error]) => {
  await expect(run(page)).rejects.toThrow(error);
});

it('fails a page whose result never appears', async () => {
  await expect(run(block('console', '$ echo down\nup', 'eventually'), 100)).rejects.toThrow(/:3: echo down/);
});

it.for<[string, string, boolean]>([
  ['{"id":"n1","term":1}', '{"id":"n3","term":12}\n', true],
  ['{"id":"n1","term":1}', '{"id":null,"term":1}', false],
  ['{"weight":10,…}', '{"weight":100,"tags":{}}', false],
  ['b1  up  2026-01-01T00:00:00.000Z\n…', 'b1 up 2027-02-03T04:05:06.789Z\nb2 down', true],
  ['a.c', 'abc', false],
])('compares the shown output %j with %j', ([shown, actual, isMatch]) => {
  expect(matchesOutput(shown, actual, ['n[123]'])).toBe(isMatch);
});
