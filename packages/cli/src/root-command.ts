/** What is true of every command: strict arguments, help that teaches, errors as exceptions. */
import { Command } from 'commander';
import { VERSION } from '@flotilla/node';
import { examples, FLOTILLA } from './invocation.ts';

export function rootCommand(groups: readonly ((program: Command) => void)[]): Command {
  const program = new Command('flotilla')
    .description('Run and manage a cluster of load balancers.')
    .version(VERSION, '-V, --version')
    // Options belong to the command that they follow: `members remove` has its own --server.
    .enablePositionalOptions()
    .addHelpText(
      'after',
      `${examples(
        'demo                       run a test cluster on this machine',
        'status                     show nodes and leader',
        'get config > cluster.yaml  save the configuration',
        'apply cluster.yaml         apply the edited configuration',
        'weight api/b1 50',
        'health',
      )}
Exit codes: 0 success, 1 refused or differences found, 64 invalid arguments, 69 unavailable, 70 internal error,
74 file error, 78 invalid configuration.
Environment: FLOTILLA_SERVER, FLOTILLA_TOKEN, FLOTILLA_CA; for node settings see \`flotilla node --help\`.
`,
    );
  for (const register of groups) register(program);
  forEach(program, (command, path) => {
    command.exitOverride().showHelpAfterError(`(see ${path} --help)`);
  });
  return program;
}

/** The command and all below it, each with how it is called. */
function forEach(command: Command, act: (command: Command, path: string) => void, path = FLOTILLA): void {
  act(command, path);
  for (const below of command.commands) forEach(below, act, `${path} ${below.name()}`);
}
