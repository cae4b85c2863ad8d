/** Tests that all commands use the same options for the same purposes. */
import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { buildProgram } from '../program.ts';

it.each(['log', 'recover'])('requires a data directory for %s', async (name) => {
  const program = buildProgram();
  program.commands.find((command) => command.name() === name)!.configureOutput({ writeErr: () => undefined });
  await expect(program.parseAsync([name], { from: 'user' })).rejects.toThrow("required option '--data-dir <dir>'");
});

/** The flag for each purpose, and the names that must not be used instead. */
const SYNONYMS = {
  '--data-dir <dir>': /^--(data|datadir|state-dir)$/,
  '-o, --output <format>': /^(-o|--(json|yaml|format))$/,
  '-y, --yes': /^(-y|--(confirm|no-confirm|assume-yes))$/,
  '-s, --server <list>': /^(-s|--(servers|endpoint))$/,
  '--dry-run': /^--(dryrun|preview|simulate)$/,
  '--limit <n>': /^--(last|count|max)$/,
  '--client <address>': /^--client-ip$/,
  '--port-offset <n>': /^--port-shift$/,
  '--duration <time>': /^--(seconds|minutes|hours)$/,
  '--timeout <time>': /^--(timeout-ms|wait-timeout|max-time)$/,
};

it('uses the same flag for the same purpose in every command', () => {
  const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];
  const problems = all(buildProgram()).flatMap((command) =>
    command.options
      .filter(({ hidden }) => !hidden)
      .flatMap(({ flags, long = '', short = '' }) =>
        Object.entries(SYNONYMS)
          .filter(([wanted, others]) => wanted.split(/,? /).includes(long) || others.test(long) || others.test(short))
          .filter(([wanted]) => flags !== wanted)
          .map(([wanted]) => `${command.name()} ${flags}: write ${wanted}`),
      ),
  );
  expect(problems).toEqual([]);
});
