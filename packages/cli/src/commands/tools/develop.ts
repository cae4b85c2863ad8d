/**
 * `flotilla sim` and `flotilla bench`: run the simulator and the benchmarks from a clone of the repository. Arguments
 * are passed through.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Command } from 'commander';
import { EXIT } from '@flotilla/shared';
import { CliCommand } from '../../cli-command.ts';
import { CliError } from '../../cli-error.ts';
import { show } from '../../output/index.ts';

const CLONE = fileURLToPath(new URL('../../../../../', import.meta.url));
const SIMULATOR = join(CLONE, 'packages/simulator/src/main.ts');
const BENCHES = join(CLONE, 'bench');

export function simCommand(): Command {
  return new CliCommand('sim', 'Run the cluster simulator')
    .argument('[arguments...]', '--seeds N, --seed S, --time 30s, --trace LINES, --plan, --shrink')
    .allowUnknownOption()
    .helpOption('-h, --help')
    .action((args: string[]) => runScript([SIMULATOR, ...args]))
    .examples('sim --seeds 200', 'sim --seed 43 --trace 200', 'sim --seed 43 --plan');
}

export function benchCommand(): Command {
  return new CliCommand('bench', 'List or run benchmarks')
    .argument('[name]', 'benchmark to run; omit it to list all benchmarks')
    .argument('[arguments...]', 'arguments passed to the benchmark')
    .allowUnknownOption()
    .action((name: string | undefined, args: string[]) => {
      if (name === undefined) return show(listBenches());
      const file = join(BENCHES, `${name}.ts`);
      if (!/^[\w-]+$/.test(name) || !existsSync(file)) {
        throw new CliError(EXIT.usage, `unknown benchmark ${name}; available:\n${listBenches()}`);
      }
      return runScript([file, ...args]);
    })
    .examples('bench', 'bench failover');
}

function listBenches(): string {
  if (!existsSync(BENCHES)) throw new CliError(EXIT.failure, 'benchmarks need a clone of the repository');
  const names = readdirSync(BENCHES).filter((file) => file.endsWith('.ts') && !file.endsWith('.test.ts'));
  return names
    .sort()
    .map((file) => `${file.slice(0, -3).padEnd(16)} ${summaryOf(join(BENCHES, file))}`)
    .join('\n');
}

/** Returns the first sentence of the file's header comment. */
function summaryOf(file: string): string {
  const comment = /\/\*\*([\s\S]*?)\*\//.exec(readFileSync(file, 'utf8'))?.[1] ?? '';
  const text = comment.replaceAll(/\s*\n\s*\*?\s*/g, ' ').trim();
  return (/^.*?[.:](?=\s|$)/.exec(text)?.[0] ?? text).replace(/:$/, '.');
}

/** Runs a script as a child process that shares the terminal, receives our signals and sets our exit code. */
async function runScript(args: readonly string[]): Promise<void> {
  if (!existsSync(args[0] ?? '')) throw new CliError(EXIT.failure, 'this command needs a clone of the repository');
  const child = spawn(process.execPath, args, { stdio: 'inherit' });
  // Forward signals and let the child decide when to exit.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.kill(signal));
  await once(child, 'close');
  process.exitCode = child.exitCode ?? EXIT.internal;
}
