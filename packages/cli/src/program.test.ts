/** Tests properties that all commands share. */
import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { addCommands } from './commands/index.ts';
import { buildProgram } from './program.ts';
import { rootCommand } from './root-command.ts';

function helpOf(command: Command): string {
  let text = '';
  command.configureOutput({ writeOut: (part) => void (text += part) }).outputHelp();
  return text;
}

/** Returns the help that the program prints for these arguments. Without any, that is an error. */
function printedHelp(args: readonly string[], program = buildProgram()): string {
  const isError = args.length === 0;
  let text = '';
  program.configureOutput({ [isError ? 'writeErr' : 'writeOut']: (part: string) => void (text += part) });
  const exit = expect.objectContaining({ exitCode: isError ? 1 : 0 });
  expect(() => program.parse(args, { from: 'user' })).toThrow(exit);
  return text;
}

const listedCommands = (help: string): string[] => help.match(/(?<=^ {2})[a-z][a-z-]*/gm) ?? [];
const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];

it('includes an example in the help of every command', () => {
  const withoutExample = all(buildProgram()).filter((command) => !helpOf(command).includes('$ ./flotilla'));
  expect(withoutExample.map((command) => command.name())).toEqual([]);
});

it("points to the command's help after a usage error", async () => {
  for (const [args, help] of [
    [['weight', 'api'], './flotilla weight --help'],
    [['members', 'remove'], './flotilla members remove --help'],
    [['nonsense'], './flotilla --help'],
    [['events', 'shop'], 'For one app: ./flotilla events --app NAME'],
    [['top', 'shop'], 'For one app: ./flotilla top --host HOST'],
    [['remove', 'shop'], './flotilla delete app shop'],
    [['remove', 'app', 'shop'], './flotilla delete app shop'],
  ] as const) {
    const program = buildProgram();
    let stderr = '';
    for (const command of all(program)) command.configureOutput({ writeErr: (part) => void (stderr += part) });
    await expect(program.parseAsync(['node', 'flotilla', ...args])).rejects.toThrow();
    expect(stderr).toContain(help);
  }
});

it('registers every documented command', () => {
  const names = buildProgram().commands.map((command) => command.name());
  const wanted =
    'status members leader get apply diff delete weight drain undrain watch health sessions explain history rollback ' +
    'transfer backup restore recover log certs validate top node demo sim bench rolling-restart completion';
  expect(wanted.split(' ').filter((name) => !names.includes(name))).toEqual([]);
});

it('lists every command in a group, starting with those for new users', () => {
  const program = buildProgram();
  const withoutGroup = program.commands.filter((command) => command.helpGroup() === '');
  expect(withoutGroup.map((command) => `add ${command.name()} to a group in commands/index.ts`)).toEqual([]);
  const headings = printedHelp(['help', '--all']).match(/^[A-Z][\w ]+:$/gm);
  expect(headings?.slice(0, 2)).toEqual(['Options:', 'Get started:']);
  expect(headings).not.toContain('Commands:');
});

it.each(['--help', '-h', 'help', ''])('fits the help for "%s" on 45 lines of 80 columns, with apps first', (arg) => {
  const help = printedHelp(arg === '' ? [] : [arg]);
  expect(help.split('\n').length).toBeLessThanOrEqual(45);
  expect(help.split('\n').filter(({ length }) => length > 80)).toEqual([]);
  expect(help).toContain('flotilla help --all');
  const listed = listedCommands(help);
  expect(listed).toHaveLength(21);
  expect(listed).toContain('delete');
  expect(listed[0]).toBe('apply');
  expect(buildProgram().commands.map((command) => command.name())).toEqual(expect.arrayContaining(listed));
});

it.each(['help --all', '--help --all'])('lists all commands for "%s"', (args) => {
  const names = [...buildProgram().commands.map((command) => command.name()), 'help'];
  expect(listedCommands(printedHelp(args.split(' '))).toSorted()).toEqual(names.toSorted());
});

it('omits the commands that need a clone from the help of an installed package', () => {
  const help = (isClone: boolean): string =>
    printedHelp(
      ['help', '--all'],
      rootCommand((program) => addCommands(program, isClone)),
    );
  expect(help(true)).toMatch(/Develop Flotilla:\n {2}sim .*\n {2}bench /);
  expect(help(false)).not.toMatch(/Develop|\bsim|bench/);
});
