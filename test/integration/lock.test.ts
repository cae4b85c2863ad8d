/** `flotilla lock`: one command at a time, also where its machine fails or the cluster is away. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { flotilla, FlotillaProcess } from '../harness/process.ts';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, backends: 1 });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const server = () => ({ FLOTILLA_SERVER: cluster.nodes[0]?.api ?? '' });
const file = (name: string): string => join(cluster.directory, name);
const tokenIn = (name: string): number => Number(readFileSync(file(name), 'utf8'));
/** Says which token it has and stays. */
const stay = (name: string): string[] => [
  '--',
  'sh',
  '-c',
  `echo $$ > ${file(name)}.pid; printf %s "$FLOTILLA_LOCK_TOKEN" > ${file(name)}; exec sleep 600`,
];

it('gives the answer of the command, and the lock back', async () => {
  const ran = await flotilla(['lock', 'job', '--', 'sh', '-c', 'echo done; exit 3'], { env: server() });
  expect(ran).toMatchObject({ code: 3, stdout: 'done\n' });
  expect(await flotilla(['lock', 'job', '--no-wait', '--', 'true'], { env: server() })).toMatchObject({ code: 0 });
});

it('runs nowhere else until its holder is gone, and then with a larger token', async () => {
  const first = new FlotillaProcess(['lock', 'one', '--ttl', '5000', ...stay('first')], server());
  first.start();
  await waitFor('the first command', () => tokenIn('first') > 0);
  const refused = await flotilla(['lock', 'one', '--no-wait', '--', 'true'], { env: server() });
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('one is held by') });
  const second = new FlotillaProcess(['lock', 'one', '--ttl', '5000', ...stay('second')], server());
  second.start();
  await second.waitForOutput('waiting: one is held by');
  expect(existsSync(file('second'))).toBe(false);
  await first.end('SIGKILL');
  await waitFor('the second command', () => tokenIn('second') > 0);
  expect(tokenIn('second')).toBeGreaterThan(tokenIn('first'));
  await second.end('SIGTERM');
});

it('ends the command before somebody else can have the lock, where the cluster is away', async () => {
  const holder = new FlotillaProcess(['lock', 'two', '--ttl', '5000', '--retry-for', '0', ...stay('two')], server());
  holder.start();
  await waitFor('the command', () => existsSync(file('two')));
  cluster.nodes[0]?.process.signal('SIGSTOP');
  expect((await holder.waitForEnd()).code).toBe(69);
  expect(holder.output).toContain('the lock two could not be kept');
  cluster.nodes[0]?.process.signal('SIGCONT');
  // What it ran is gone, too.
  expect(isRunning(tokenIn('two.pid'))).toBe(false);
});

it('ends what the command started, too', async () => {
  const script = `sh -c 'echo $$ > ${file('inner')}; exec sleep 601' ; true`;
  const holder = new FlotillaProcess(
    ['lock', 'three', '--ttl', '5000', '--retry-for', '0', '--', 'sh', '-c', script],
    server(),
  );
  holder.start();
  await waitFor('the inner command', () => existsSync(file('inner')) && tokenIn('inner') > 0);
  cluster.nodes[0]?.process.signal('SIGSTOP');
  expect((await holder.waitForEnd()).code).toBe(69);
  cluster.nodes[0]?.process.signal('SIGCONT');
  expect(isRunning(tokenIn('inner'))).toBe(false);
});

/** One that has ended and was not collected yet has no command line. */
function isRunning(pid: number): boolean {
  const commandLine = `/proc/${pid}/cmdline`;
  return existsSync(commandLine) && readFileSync(commandLine, 'utf8') !== '';
}
