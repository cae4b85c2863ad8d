/** Tests that no stream keeps the others on its client connection or backend connection from finishing. */
import { once } from 'node:events';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { seeds, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryBudget } from '../base/memory-budget.ts';
import { startFixture, startProxy, response as rawResponse } from '../testing/http-fixture.ts';
import { Http2Backend, http2Client, http2Get } from '../testing/http2-peers.ts';
import { frame, getFields, headers, RawHttp2, word } from '../testing/raw-http2.ts';
import { skipTime } from '../testing/skip-time.ts';
import { checkStreamIsolation, writeEndlessly } from '../testing/stream-isolation.ts';
import { untilSteady } from '../testing/until-steady.ts';
import { PROBE_TIMEOUT_MS } from './limits.ts';
import { CODE, FRAME } from './protocol.ts';

test('finishes requests beside streams that stall, cancel, read late or send a lot', async () => {
  const server = createHttp2Server({ maxSessionMemory: 100 }, (request, response) => {
    const echo = () =>
      void buffer(request).then(
        (body) => response.end(body),
        () => {},
      );
    if (request.url === '/echo') echo();
    else if (request.url === '/late') setTimeout(echo, 30);
    else if (request.url === '/endless') writeEndlessly(response.writeHead(200).stream);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const memory = new MemoryBudget();
  const { port } = server.address() as AddressInfo;
  const proxy = await startProxy([port], { upstream: { protocol: 'h2c' }, overrides: { memory } });
  for (const seed of seeds({ few: 1, many: 20 })) await checkStreamIsolation(proxy.port, seed);
  await waitFor('the windows to be released', () => memory.reservedBytes === 0);
});

test('gives every download a turn if the connection window opens in small steps', async () => {
  const { port } = await startFixture(() => rawResponse('', 'x'.repeat(200_000)));
  const client = await RawHttp2.connect(port);
  onTestFinished(() => client.close());
  const ids = [1, 3, 5, 7];
  for (const id of ids) client.send(headers(id, getFields()), frame(FRAME.windowUpdate, 0, id, word(1_000_000)));
  const total = () => client.of(FRAME.data).reduce((sum, { payload }) => sum + payload.length, 0);
  await waitFor('the responses to begin', () => client.of(FRAME.headers).length === 4 && total() === 65_535);
  const earlierCount = client.of(FRAME.data).length;
  for (let step = 0; step < 10; step++) client.send(frame(FRAME.windowUpdate, 0, 0, word(10_000)));
  await waitFor('the window to be used', () => total() === 165_535);
  const served = client.of(FRAME.data).slice(earlierCount);
  expect(new Set(served.map(({ streamId }) => streamId))).toEqual(new Set(ids));
});

test('replaces an unresponsive backend connection after a cancellation, and lets its other requests finish', async () => {
  const backend = await Http2Backend.start((stream) => stream.respond({}, { endStream: true }));
  onTestFinished(() => backend.close());
  const links: Socket[] = [];
  const relay = createServer((near) => {
    const far = connect(backend.port, '127.0.0.1').on('error', () => {});
    links.push(near.on('error', () => {}));
    near.pipe(far).pipe(near);
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void relay.close());
  const proxy = await startProxy([(relay.address() as AddressInfo).port], { upstream: { protocol: 'h2c' } });
  const { runtime } = proxy.backend('app', 'b1');
  const session = await http2Client(proxy.port);
  onTestFinished(() => session.destroy());
  await http2Get(session, {});
  links[0]!.cork();
  const patient = http2Get(session, { ':method': 'POST' });
  const impatient = session.request().on('error', () => {});
  await waitFor('both requests', () => backend.requests.length === 3);
  await skipTime(proxy, PROBE_TIMEOUT_MS);
  impatient.close(CODE.cancel);
  await waitFor('the cancellation', () => runtime.inFlight() === 1);
  await untilSteady('the probe', () => links[0]!.bytesRead);
  await skipTime(proxy, 2 * PROBE_TIMEOUT_MS);
  await waitFor('a new connection', () => backend.sessions[1]?.pendingSettingsAck === false);
  expect((await http2Get(session, {})).headers[':status']).toBe(200);
  links[0]!.uncork();
  expect((await patient).headers[':status']).toBe(200);
  await waitFor('the first connection to close', () => links[0]!.readableEnded);
});
