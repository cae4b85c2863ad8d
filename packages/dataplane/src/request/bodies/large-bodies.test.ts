/** Tests responses that are large enough for the kernel to pass their bodies to the client directly. */
import { randomBytes } from 'node:crypto';
import { rounds, TEST_SEED, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { response, startFixture } from '../../testing/http-fixture.ts';
import { seededRandom } from '../../testing/random.ts';
import { rawClient, type RawPeer } from '../../testing/raw-tcp.ts';

const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const TEXT = randomBytes(4_000_000).toString('hex');
/** Body sizes near the limits at which the proxy changes how it reads: 1 KiB, 16 KiB and 128 KiB. */
const SIZES_BYTES = [0, 900, 1_024, 5_000, 16_384, 17_000, 65_536, 131_072, 140_000, 600_000];
const LARGE = response('', TEXT.slice(0, 60_000));

async function open(port: number): Promise<RawPeer> {
  const client = await rawClient(port);
  onTestFinished(() => void client.socket.destroy());
  return client;
}

/** Waits for the next response, and returns its body. */
async function takeBody(client: RawPeer): Promise<string> {
  const start = (await client.contains('\r\n\r\n')).indexOf('\r\n\r\n') + 4;
  const end = start + Number(/Content-Length: (\d+)/.exec(client.received.slice(0, start))?.[1]);
  await client.until('the body', ({ length }) => length >= end);
  const body = client.received.slice(start, end);
  client.received = client.received.slice(end);
  return body;
}

test('forwards and counts a sequence of pipelined responses with heads and bodies of any size', async () => {
  const random = seededRandom(TEST_SEED);
  const below = (count: number): number => Math.floor(random() * count);
  const bodies = Array.from({ length: rounds(60, 600) }, (_, at) =>
    TEXT.slice(at, at + SIZES_BYTES[below(SIZES_BYTES.length)]! + below(3)),
  );
  const { backend, proxy, port } = await startFixture(
    (at) => response(`X-Padding: ${'p'.repeat(below(2) * below(3_000))}\r\n`, bodies[at]),
    { listener: { accessLog: { sampleRatio: 1 } } },
  );
  const client = await open(port);
  client.send(GET.repeat(bodies.length));
  for (const [at, body] of bodies.entries()) expect((await takeBody(client)) === body, `response ${at}`).toBe(true);
  expect(backend.peers).toHaveLength(1);
  const countedBytes = proxy.accessLines.reduce((sum, line) => sum + Number(line['bytesOut']), 0);
  expect(countedBytes).toBe(client.socket.bytesRead);
});

test('does not take bytes after a body for the next response', async () => {
  const { backend, port } = await startFixture((at) => (at === 2 ? LARGE + response('', 'forged') : LARGE));
  const client = await open(port);
  client.send(GET.repeat(4));
  for (let count = 0; count < 4; count++) expect(await takeBody(client)).toHaveLength(60_000);
  expect([client.received, backend.peers.length]).toEqual(['', 2]);
});

test('resets the client if the backend ends the body early', async () => {
  const { port } = await startFixture((at, peer) => {
    if (at < 2) return LARGE;
    peer.socket.end(LARGE.slice(0, -1));
    return null;
  });
  const client = await open(port);
  client.send(GET.repeat(3));
  await waitFor('a reset', () => client.error);
});

test('stops reading for a client that does not read, and loses nothing', async () => {
  const body = TEXT.repeat(4);
  const { backend, port } = await startFixture(() => response('', body));
  const client = await open(port);
  client.socket.pause();
  client.send(GET);
  const { socket } = await backend.peer();
  await waitFor('the backend to be blocked', () => socket.writableLength > 0 && client.socket.readableLength > 0);
  client.socket.resume();
  expect((await takeBody(client)) === body).toBe(true);
});
