/** Formats the manual page with the programs that lintian uses to check it. */
import { spawnSync } from 'node:child_process';
import { Command } from 'commander';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { beforeEach, expect, it } from 'vitest';
import { manPage } from './man-page.ts';
import { buildProgram } from './program.ts';

beforeEach((context) => {
  for (const program of ['groff', 'lexgrog']) skipUnlessRuns(context, program, [program, '--version']);
});

function run(program: string, args: readonly string[], input: string): string {
  const env = { PATH: process.env['PATH'], LC_ALL: 'C.UTF-8', MANWIDTH: '80', MANROFFSEQ: '' };
  const { status, stdout, stderr } = spawnSync(program, args, { input, env, encoding: 'utf8' });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  return stdout;
}

const format = (page: string): string => run('man', ['--warnings', '-E', 'UTF-8', '-l', '-'], page);
const all = (command: Command): Command[] => command.commands.flatMap((each) => [each, ...all(each)]);

it('describes every command and option without a warning from man or lexgrog', () => {
  const program = buildProgram();
  const page = `${manPage(program)}\n`;
  expect(run('lexgrog', ['-'], page)).toContain('flotilla - cluster of');
  const text = format(page).replaceAll(/\s+/g, ' ');
  const terms = all(program).flatMap((command) => {
    const help = command.createHelp();
    const options = command.options.filter(({ hidden }) => !hidden);
    return [help.commandUsage(command), ...options.map(({ flags }) => flags)];
  });
  expect(terms.filter((term) => !text.includes(term))).toEqual([]);
  expect(text).toContain('$ ./flotilla get config > cluster.yaml');
});

it('prints text literally that roff would interpret', () => {
  const example = `  $ a --b 'c' "d" ~/e ^f \\fB \`g\` …\n.SH one\n'two`;
  const command = new Command('odd').description('.hidden').addHelpText('after', `\n${example}`);
  const text = format(`${manPage(new Command('flotilla').addCommand(command.helpGroup('Odd:')))}\n`);
  for (const line of ['.hidden', ...example.split('\n')]) expect(text).toContain(line);
});
