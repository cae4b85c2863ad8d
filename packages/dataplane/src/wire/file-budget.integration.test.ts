/** Runs a proxy thread in a process that has fewer file descriptors than clients. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { startHttpBackend } from '../testing/http-backend.ts';
import { missingIoReason } from '../testing/io.ts';

const LIMIT_COUNT = 256;
const CLIENTS_COUNT = 300;

/** For each line of its input, the program prints its errors and how many files it can still open. */
const PROGRAM = `(async () => {
  const { closeSync, openSync } = require('node:fs');
  const { startProxyThreads } = await import('${import.meta.resolve('../testing/proxy-threads.ts')}');
  const specs = await import('${import.meta.resolve('../testing/snapshots.ts')}');
  const { io, protocol, port, backendPort } = JSON.parse(process.argv[1]);
  const threads = startProxyThreads({ io });
  const listeners = [specs.listenerSpec('web', { port, protocol, routes: [specs.routeTo('app')] })];
  const pools = [specs.poolSpec('app', { backends: [specs.backendSpec('b1', { port: backendPort })] })];
  await threads.apply(specs.routingSnapshot({ index: 1, listeners, pools }));
  console.log('{}');
  for await (const _ of require('node:readline').createInterface(process.stdin)) {
    const free = [];
    try {
      for (;;) free.push(openSync('/dev/null'));
    } catch {
      free.forEach((descriptor) => closeSync(descriptor));
    }
    console.log(JSON.stringify({ errors: (await threads.threads[0].stats()).errors, freeCount: free.length }));
  }
})()`;

function open(port: number): Socket {
  const socket = connect(port, '127.0.0.1').on('error', () => socket.destroy());
  onTestFinished(() => void socket.destroy());
  return socket.resume();
}

async function statusOf(socket: Socket): Promise<string> {
  socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  const [chunk] = await once(socket, 'data');
  return String(chunk).slice(9, 12);
}

test.for([
  ['node', 'http'],
  ['epoll', 'tcp'],
  ['io_uring', 'http'],
] as const)(
  'with %s, a %s listener resets the clients that do not fit, and serves the others',
  async ([io, protocol], context) => {
    context.skip(missingIoReason(io) !== '', missingIoReason(io));
    const backend = await startHttpBackend('one');
    onTestFinished(() => backend.close());
    const [port = 0] = await freePorts(1);
    const options = JSON.stringify({ io, protocol, port, backendPort: backend.port });
    const command = `ulimit -n ${LIMIT_COUNT} && exec "$0" -e "$1" "$2"`;
    const child = spawn('sh', ['-c', command, process.execPath, PROGRAM, options], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    onTestFinished(() => void child.kill());
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    await lines.next();

    const clients = Array.from({ length: CLIENTS_COUNT }, () => open(port));
    const accepted = () => clients.filter((socket) => !socket.destroyed);
    // Without the reserve of 64 and the 56 idle files, 136 remain for the listening socket and two for each client.
    await waitFor('the refusals', () => accepted().length === 67);
    expect(new Set(await Promise.all(accepted().map(statusOf)))).toEqual(new Set(['200']));
    child.stdin.write('\n');
    const { errors, freeCount } = JSON.parse(String((await lines.next()).value));
    expect(errors).toEqual([['web', 'max-open-files', CLIENTS_COUNT - 67]]);
    expect(freeCount).toBeGreaterThanOrEqual(64);

    for (const socket of clients) socket.destroy();
    await waitFor('the recovery', async () => (await statusOf(open(port))) === '200');
  },
);
