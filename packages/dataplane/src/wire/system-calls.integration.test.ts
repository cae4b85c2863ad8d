/**
 * Limits the system calls per request at low load, when requests cannot share any. The proxy runs under strace with its
 * timers stopped, and gets one request at a time, so a slow machine adds no calls.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Agent } from 'node:http';
import { connect } from 'node:http2';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { ProxyIo } from '@flotilla/shared';
import { expect, onTestFinished, test } from 'vitest';
import { describeIo } from '../testing/each-io.ts';
import { httpGet, startHttpBackend } from '../testing/http-backend.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';

const REQUESTS_COUNT = 200;
/** A wait, a read and a write, for the request and again for the response. */
const EXCHANGE_CALLS = 6;
/** A wait, accept4, epoll_ctl, a check for further clients, shutdown and close. The test's listener adds getsockname. */
const CONNECTION_CALLS = 7;

/** `mark` puts a call into the trace, and `finish` returns the names of the calls between each two marks. */
async function startTracedProxy(io: ProxyIo, backendPort: number) {
  const snapshot = routingSnapshot({
    listeners: [listenerSpec('web', { routes: [routeTo('app')] })],
    pools: [poolSpec('app', { backends: [backendSpec('app1', { port: backendPort })] })],
  });
  const script = `
    import { InProcessProxy } from '${new URL('../testing/in-process-proxy.ts', import.meta.url).href}';
    const proxy = await new InProcessProxy(${JSON.stringify(snapshot)}).listen();
    proxy.timers.close();
    process.stdin.on('data', () => (process.chdir('/'), console.log('marked'))).on('end', () => process.exit());
    console.log(proxy.port);`;
  // These calls depend on V8's compiler and collector, or on the machine's clock source.
  const filter = '--trace=!%memory,futex,sched_yield,getpid,gettid,clock_gettime,gettimeofday';
  const child = spawn('strace', [filter, '--verbose=none', process.execPath, '--input-type=module', '-e', script], {
    env: { ...process.env, FLOTILLA_TEST_IO: io },
  });
  onTestFinished(() => void child.stdin.end());
  const trace = text(child.stderr);
  const lines = createInterface(child.stdout);
  const [port] = await Promise.race([once(lines, 'line'), trace.then(() => [])]);
  if (port === undefined) throw new Error(`the proxy did not start: ${(await trace).slice(-4_000)}`);
  return {
    port: Number(port),
    async mark(): Promise<void> {
      child.stdin.write('\n');
      await once(lines, 'line');
    },
    async finish(): Promise<string[][]> {
      child.stdin.end();
      const parts = (await trace).split(/^chdir.*/m).slice(1, -1);
      return parts.map((part) => part.match(/^\w+(?=\()/gm) ?? []);
    },
  };
}

// The sockets of Node.js have no limit here, because its version decides which calls they make.
describeIo(['io_uring', 'epoll'], (io) => {
  test('forwards a request with a fixed number of system calls', async () => {
    const backend = await startHttpBackend('ok');
    onTestFinished(() => backend.close());
    const { port, mark, finish } = await startTracedProxy(io, backend.port);
    const agent = new Agent({ keepAlive: true });
    const session = connect(`http://127.0.0.1:${port}`);
    const get = async (through: Agent) => (await httpGet(port, { agent: through })).body;
    const workloads = [
      { name: 'keep-alive', send: () => get(agent), calls: EXCHANGE_CALLS },
      { name: 'HTTP/2', send: () => text(session.request()), calls: EXCHANGE_CALLS },
      { name: 'new connections', send: () => get(new Agent()), calls: EXCHANGE_CALLS + CONNECTION_CALLS },
    ];
    try {
      for (const { send } of workloads) await send();
      await mark();
      for (const { send } of workloads) {
        for (let count = 0; count < REQUESTS_COUNT; count++) expect(await send()).toBe('ok');
        await mark();
      }
    } finally {
      agent.destroy();
      session.destroy();
    }
    const traces = await finish();
    for (const [at, { name, calls }] of workloads.entries()) {
      const names = traces[at] ?? [];
      const counts = [...Map.groupBy(names, String)].map(([call, all]) => `${all.length} ${call}`);
      // Rounding leaves room for the marks and for V8's own tasks, but not for one more call in each request.
      expect.soft(Math.round(names.length / REQUESTS_COUNT), `${name}: ${counts.join(', ')}`).toBe(calls);
    }
  });
});
