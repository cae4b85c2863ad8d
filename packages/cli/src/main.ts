/**
 * Entry of `./flotilla`.
 */
import { registerNode } from './commands/node.ts';
import { rootCommand } from './root-command.ts';

// A reader that has seen enough (`| head`) is no failure.
process.stdout.on('error', (error: NodeJS.ErrnoException) => process.exit(error.code === 'EPIPE' ? 0 : 1));

try {
  // A server would keep the code of all other commands in memory for as long as it runs.
  const isServer = ['node', 'backend'].includes(process.argv[2] ?? '');
  const program = isServer ? rootCommand([registerNode]) : (await import('./program.ts')).buildProgram();
  await program.parseAsync(process.argv);
} catch (error) {
  const { report } = await import('./report.ts');
  process.exitCode = report(error);
}
