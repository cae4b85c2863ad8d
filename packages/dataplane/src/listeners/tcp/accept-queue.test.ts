/** Tests that connections which the kernel has queued for a busy thread are served when their socket closes. */
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import type { ListenerSpec } from '@flotilla/shared';
import { freePorts } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { TestAuthority } from '../../testing/certificates.ts';
import { startHttpBackend } from '../../testing/http-backend.ts';
import { fixtureSnapshot, get } from '../../testing/http-fixture.ts';
import { missingIoReason } from '../../testing/io.ts';
import { startProxyThreads, type TestProxyThread } from '../../testing/proxy-threads.ts';
import { rawClient } from '../../testing/raw-tcp.ts';

/** More than a thread accepts in two turns. */
const CLIENTS_PER_THREAD_COUNT = 150;

type Change = (thread: TestProxyThread, apply: (listener: Partial<ListenerSpec>) => unknown, port: number) => unknown;

test.for<[string, number, Change]>([
  ['the thread stops', 1, (thread) => thread.stop(30_000)],
  ['one of two threads on the port stops', 2, (thread) => thread.stop(30_000)],
  ['the node drains', 1, (thread) => thread.send({ type: 'drain', draining: true, deadlineMs: 30_000 })],
  ['the listener moves to another port', 1, (_, apply, port) => apply({ port })],
  ['the listener moves to another address', 1, (_, apply) => apply({ addresses: ['127.0.0.2'] })],
])('serves the connections in the accept queue when %s', async ([, count, change], context) => {
  context.skip(missingIoReason('epoll') !== '', 'emptying the queue needs node:ffi');
  const backend = await startHttpBackend('one');
  onTestFinished(() => backend.close());
  const threads = startProxyThreads({ count });
  onTestFinished(() => threads.close());
  const [port = 0, otherPort = 0] = await freePorts(2);
  const snapshot = (index: number, listener: Partial<ListenerSpec>) =>
    fixtureSnapshot([backend.port], { listener: { port, ...listener }, snapshot: { index } });
  await threads.apply(snapshot(1, {}));
  const thread = threads.threads[0]!;
  await thread.block();
  const connecting = Array.from({ length: count * CLIENTS_PER_THREAD_COUNT }, () => rawClient(port));
  onTestFinished(() => thread.unblock());
  const clients = await Promise.all(connecting);
  for (const client of clients) client.send(get());
  const changed = change(thread, (listener) => thread.apply(snapshot(2, listener)), otherPort);
  thread.unblock();
  let lostCount = 0;
  for (const client of clients) {
    if (!(await client.toEnd()).startsWith('HTTP/1.1 200')) lostCount++;
    client.socket.destroy();
  }
  await changed;
  expect(lostCount).toBe(0);
});

test('completes the TLS handshakes of queued connections when the thread stops', async (context) => {
  context.skip(missingIoReason('epoll') !== '', 'emptying the queue needs node:ffi');
  const backend = await startHttpBackend('one');
  onTestFinished(() => backend.close());
  const threads = startProxyThreads();
  onTestFinished(() => threads.close());
  const [port = 0] = await freePorts(1);
  const certificates = [{ name: 'c', ...(await (await TestAuthority.create()).issue('a')) }];
  const tls = { certificates: ['c'], clientCa: null, clientAuth: 'require', minVersion: '1.2', alpn: [] } as const;
  await threads.apply(
    fixtureSnapshot([backend.port], {
      listener: { port, protocol: 'https', tls },
      snapshot: { index: 1, certificates },
    }),
  );
  const thread = threads.threads[0]!;
  await thread.block();
  onTestFinished(() => thread.unblock());
  const clients = Array.from({ length: 70 }, () => connect({ host: '127.0.0.1', port, rejectUnauthorized: false }));
  await Promise.all(clients.map((client) => once(client, 'connect')));
  for (const client of clients) client.write(get());
  const stopped = thread.stop(30_000);
  thread.unblock();
  for (const response of await Promise.all(clients.map(text))) expect(response).toMatch(/^HTTP\/1\.1 200/);
  await stopped;
});
