/** Entry point of the `flotilla` command. */
import { registerNode } from './commands/operations/node.ts';
import { rootCommand } from './root-command.ts';

// A closed pipe, as in `flotilla … | head`, is not a failure. The command continues without its output, because it may
// be in the middle of a change, and its exit code must still report the result.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') process.exit(1);
});
process.stderr.on('error', () => undefined);
// By default, Node.js answers this signal by opening a debugger that every local user can connect to.
process.on('SIGUSR1', () => undefined);

try {
  // Servers load only their own command, to keep the code of all other commands out of memory.
  const isServer = ['node', 'backend'].includes(process.argv[2] ?? '');
  const program = isServer ? rootCommand([registerNode]) : (await import('./program.ts')).buildProgram();
  await program.parseAsync(process.argv);
} catch (error) {
  const { report } = await import('./report.ts');
  process.exitCode = report(error);
}
