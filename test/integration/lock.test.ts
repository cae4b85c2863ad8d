/** Tests that `flotilla lock` runs one command at a time, even if its holder dies or the cluster is unreachable. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { flotilla, FlotillaProcess } from '../harness/process.ts';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, backends: 1 });
});
// Some tests suspend the node.
beforeEach(() => cluster.node('n1').waitReady());
afterAll(() => cluster?.[Symbol.asyncDispose]());

const server = () => ({ FLOTILLA_SERVER: cluster.nodes[0]?.api ?? '' });
const file = (name: string): string => join(cluster.directory, name);
const tokenIn = (name: string): number => Number(readFileSync(file(name), 'utf8'));
/** Returns a command that writes its PID and lock token to files and keeps running. */
const holdCommand = (name: string): string[] => [
  '--',
  'sh',
  '-c',
  `echo $$ > ${file(name)}.pid; printf %s "$FLOTILLA_LOCK_TOKEN" > ${file(name)}; exec sleep 600`,
];

it("passes on the command's output and exit code and releases the lock", async () => {
  const ran = await flotilla(['lock', 'job', '--', 'sh', '-c', 'echo done; exit 3'], { env: server() });
  expect(ran).toMatchObject({ code: 3, stdout: 'done\n' });
  expect(await flotilla(['lock', 'job', '--no-wait', '--', 'true'], { env: server() })).toMatchObject({ code: 0 });
});

it('does not spend the lease on a slow start of the watchdog', async () => {
  const stall = 'if (process.send) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3500);';
  writeFileSync(file('stall.cjs'), stall);
  const env = { ...server(), NODE_OPTIONS: `--require ${file('stall.cjs')}` };
  expect(await flotilla(['lock', 'slow', '--ttl', '5s', '--', 'true'], { env })).toMatchObject({ code: 0 });
});

it('grants the lock to a waiter with a higher token only after the holder is gone', async () => {
  // A holder gives up if a renewal is late by 5/12 of the TTL, which must be longer than a stall of the machine.
  const first = new FlotillaProcess(['lock', 'one', '--ttl', '10000', ...holdCommand('first')], server());
  first.start();
  await waitFor('the first command', () => tokenIn('first') > 0);
  const refused = await flotilla(['lock', 'one', '--no-wait', '--', 'true'], { env: server() });
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('one is held by') });
  const second = new FlotillaProcess(['lock', 'one', '--ttl', '10000', ...holdCommand('second')], server());
  second.start();
  await second.waitForOutput('waiting: one is held by');
  expect(existsSync(file('second'))).toBe(false);
  await first.end('SIGKILL');
  await waitFor('the second command', () => tokenIn('second') > 0);
  expect(tokenIn('second')).toBeGreaterThan(tokenIn('first'));
  await second.end('SIGTERM');
});

/** Starts a TCP relay to the node's API. If `intercept` is set, it handles new connections instead. */
async function relay() {
  const [port] = await freePorts(1);
  const state = { api: `127.0.0.1:${port}`, intercept: null as ((socket: Socket) => void) | null };
  const listener = createServer((socket) => {
    socket.on('error', () => socket.destroy());
    if (state.intercept !== null) return state.intercept(socket);
    const upstream = connect(Number(server().FLOTILLA_SERVER.split(':').at(-1)), '127.0.0.1');
    socket.pipe(upstream.on('error', () => socket.destroy())).pipe(socket);
  }).listen(port, '127.0.0.1');
  onTestFinished(() => void listener.close());
  return state;
}

it('runs the command even if the grant has taken most of the TTL', async () => {
  const front = await relay();
  front.intercept = (socket) =>
    socket.once('data', (request) => {
      const upstream = connect(Number(server().FLOTILLA_SERVER.split(':').at(-1)), '127.0.0.1');
      socket.pause().unshift(request);
      const forward = () => socket.pipe(upstream).pipe(socket);
      upstream.on('error', () => socket.destroy());
      setTimeout(forward, String(request).startsWith('POST') ? 3_400 : 0);
    });
  const env = { FLOTILLA_SERVER: front.api };
  const ran = await flotilla(['lock', 'late', '--ttl', '5s', '--no-wait', '--', 'true'], { env });
  expect(ran).toMatchObject({ code: 0, stderr: '' });
});

it('keeps waiting for a lock while its requests get no response', async () => {
  const { body } = await cluster.nodes[0]!.call('POST', '/v1/leases/four', {
    body: { holder: 'test', ttlMs: 600_000 },
  });
  const front = await relay();
  const waiter = new FlotillaProcess(['lock', 'four', '--retry-for', '0', '--', 'echo', 'ran'], {
    FLOTILLA_SERVER: front.api,
  });
  waiter.start();
  await waiter.waitForOutput('waiting: four is held by');
  front.intercept = (socket) => socket.once('data', () => socket.resetAndDestroy());
  await waiter.waitForOutput(/no server is reachable|may have been applied/);
  front.intercept = null;
  await cluster.nodes[0]!.call('DELETE', `/v1/leases/four?token=${body.token}`);
  expect((await waiter.waitForEnd()).code, waiter.output).toBe(0);
  expect(waiter.output).toMatch(/^ran$/m);
});

it('renews the lock through another server when the first one hangs', async () => {
  const front = await relay();
  // The second server has a sixth of the TTL to renew the lock.
  const holder = new FlotillaProcess(['lock', 'five', '--ttl', '24000', ...holdCommand('five')], {
    FLOTILLA_SERVER: `${front.api},${server().FLOTILLA_SERVER}`,
  });
  holder.start();
  await waitFor('the command', () => tokenIn('five') > 0);
  front.intercept = (socket) => socket.resume();
  const renewedMs = async (): Promise<number> => {
    const { body } = await cluster.nodes[0]!.call('GET', '/v1/leases');
    return body.items.find(({ name }: { name: string }) => name === 'five').renewed;
  };
  const beforeMs = await renewedMs();
  await waitFor('a renewal', async () => (await renewedMs()) > beforeMs);
  await holder.end('SIGTERM');
  expect(holder.output).not.toContain('lost the lock');
});

it('kills the command if the lock cannot be renewed', async () => {
  const holder = new FlotillaProcess(
    ['lock', 'two', '--ttl', '5000', '--retry-for', '0', ...holdCommand('two')],
    server(),
  );
  holder.start();
  await waitFor('the command', () => existsSync(file('two')));
  cluster.nodes[0]?.process.signal('SIGSTOP');
  expect((await holder.waitForEnd()).code).toBe(69);
  expect(holder.output).toContain('lost the lock two');
  cluster.nodes[0]?.process.signal('SIGCONT');
  expect(isRunning(tokenIn('two.pid'))).toBe(false);
});

it("kills the command's child processes when the lock is lost", async () => {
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

/** Starts a job with descendants in its own process group, in another group, and optionally in another session. */
async function startFamily(name: string, ttl: string, prefixes = ['', 'timeout 600', 'setsid']) {
  const files = prefixes.map((_, at) => `${name}.${at}`);
  const lines = prefixes.map((prefix, at) => `${prefix} sh -c 'echo $$ > ${file(files[at]!)}; exec sleep 600' &`);
  const script = `ulimit -c 0; echo $PPID > ${file(name)}; ${lines.join(' ')} wait`;
  const holder = new FlotillaProcess(['lock', name, '--ttl', ttl, '--', 'sh', '-c', script], server());
  holder.start();
  onTestFinished(() => holder.signal('SIGKILL'));
  await waitFor('the descendants', () => files.every((each) => tokenIn(each) > 0));
  return { holder, watchdog: tokenIn(name), running: () => files.map(tokenIn).filter(isRunning) };
}

it.each(['SIGKILL', 'SIGQUIT', 'SIGHUP'] as const)('ends all descendants of the command after %s', async (signal) => {
  const { holder, running } = await startFamily(signal.toLowerCase(), '1h');
  holder.signal(signal);
  await waitFor('the end of the job', () => running().length === 0);
});

it('ends the job of a suspended holder before the lock is granted again', async () => {
  const { holder, running } = await startFamily('suspended', '5s');
  holder.signal('SIGSTOP');
  expect((await flotilla(['lock', 'suspended', '--', 'true'], { env: server() })).code).toBe(0);
  expect(running()).toEqual([]);
  expect((await holder.end('SIGCONT')).code).toBe(69);
});

it('ends the job if its watchdog is killed', async () => {
  const { holder, watchdog, running } = await startFamily('unwatched', '1h', ['', 'timeout 600']);
  process.kill(watchdog, 'SIGKILL');
  expect((await holder.waitForEnd()).code).toBe(137);
  expect(running()).toEqual([]);
});

it('holds the lock until the background processes of the command have ended', async () => {
  const script = `until [ -e ${file('finish')} ]; do sleep 0.1; done & exit 3`;
  const holder = new FlotillaProcess(['lock', 'background', '--', 'sh', '-c', script], server());
  holder.start();
  await holder.waitForOutput('holding the lock until');
  const body = { holder: 'test', ttlMs: 60_000 };
  expect((await cluster.nodes[0]!.call('POST', '/v1/leases/background', { body })).status).toBe(409);
  writeFileSync(file('finish'), '');
  expect((await holder.waitForEnd()).code).toBe(3);
});

/** Treats zombies, which have an empty command line, as not running. */
function isRunning(pid: number): boolean {
  const commandLine = `/proc/${pid}/cmdline`;
  return existsSync(commandLine) && readFileSync(commandLine, 'utf8') !== '';
}

it('permits only one of several simultaneous stops that `may-stop` reserves', async () => {
  const check = (...options: string[]) => flotilla(['may-stop', ...options], { env: server() });
  const results = await Promise.all([check('--reserve'), check('--reserve')]);
  expect(results.toSorted((a, b) => Number(a.code) - Number(b.code))).toMatchObject([
    { code: 0 },
    { code: 1, stdout: expect.stringContaining('another stop is reserved') },
  ]);
  expect(await check('--reserve', '--timeout', '1m')).toMatchObject({ code: 0 });
});
