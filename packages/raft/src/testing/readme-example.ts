/** Runs the example in README.md as a reader would: saves it in a project with the package and starts three nodes. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePorts, waitFor } from '@flotilla/shared/testing';

const README = new URL('../../README.md', import.meta.url);
const NAMES = ['n1', 'n2', 'n3'];
const TIMEOUT_MS = 45_000;

export interface ExampleRun {
  /** The result that each node printed. */
  readonly sums: readonly number[];
  /** Exit codes after SIGTERM, or null for a process that a signal killed. */
  readonly codes: readonly (number | null)[];
}

export async function readmeExample(): Promise<string> {
  return /### A node in forty lines\n+```ts\n([\s\S]*?)```/.exec(await readFile(README, 'utf8'))?.[1] ?? '';
}

/** `command` is the program that runs the example, followed by the arguments that precede the file name. */
export async function runReadmeExample(
  directory: string,
  command: readonly [string, ...string[]],
): Promise<ExampleRun> {
  const example = await readmeExample();
  const ports = await freePorts(NAMES.length);
  const source = example.replace('[7501, 7502, 7503]', `[${ports.join(', ')}]`);
  if (source === example) throw new Error('the example of README.md no longer has the ports that are replaced here');
  await writeFile(join(directory, 'node.mts'), source);

  const nodes = NAMES.map((name) => start(directory, command, name));
  try {
    const sums = await waitFor(
      'the sums',
      () => {
        const found = nodes.map(({ output }) => Number(/result: (\d+)/.exec(output())?.[1]));
        if (nodes.some(({ child }) => child.exitCode !== null))
          throw new Error(nodes.map((node) => node.output()).join('\n'));
        return found.every(Number.isInteger) ? found : null;
      },
      { timeoutMs: TIMEOUT_MS },
    );
    const codes: (number | null)[] = [];
    for (const { child } of nodes) {
      const ended = once(child, 'exit') as Promise<[number | null]>;
      child.kill('SIGTERM');
      codes.push((await ended)[0]);
    }
    return { sums, codes };
  } finally {
    for (const { child } of nodes) child.kill('SIGKILL');
  }
}

/** Starts one node. `output` returns what it has printed so far. */
function start(
  directory: string,
  [program, ...before]: readonly [string, ...string[]],
  name: string,
): { readonly child: ChildProcess; readonly output: () => string } {
  const child = spawn(program, [...before, 'node.mts', name], { cwd: directory, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
  return { child, output: () => output };
}
