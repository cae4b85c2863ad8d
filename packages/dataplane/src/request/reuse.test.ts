/** Tests the objects that serve one request after another: nothing of a request may show in a later one. */
import { once } from 'node:events';
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { ChunkedDecoder } from '../http1/chunked-decoder.ts';
import { acceptValue } from '../http2/websocket-key.ts';
import { get, response, startFixture } from '../testing/http-fixture.ts';
import { http2Client } from '../testing/http2-peers.ts';
import { stateOf } from '../testing/object-state.ts';
import { OK_RESPONSE, rawClient, type RawPeer, rawRequest } from '../testing/raw-tcp.ts';
import { routeTo } from '../testing/snapshots.ts';
import type { Exchange } from './exchange.ts';
import { RequestPipeline } from './pipeline.ts';

const accessLog = { sampleRatio: 1 };
const CHUNKS = '2;a=b\r\nok\r\n0\r\nX-Sum: 1\r\n\r\n';
const INSPECTED = [
  'Http1Connection',
  'ServerStream',
  'RequestPipeline',
  'Exchange',
  'RequestHead',
  'Attempt',
  'ResponseSender',
  'UpstreamConnection',
  'SocketWriter',
  'ResponseWriter',
];
/** The fields that may differ between two equal requests. Any other field must be reset. */
const MAY_DIFFER = [
  // The times and the ID of the request itself.
  /^Exchange\.((started|startedCoarse|attemptStarted|requestDone)Ms|requestId|idField)$/,
  // Only a sample of the requests is counted in the table of responses.
  /^Exchange\.sample$/,
  // The history of a connection.
  /\.(requestCount|#sinceMs|idleSinceMs|openedMs|#bytesBefore|#wireBytesBefore)$/,
  /^UpstreamConnection\/SocketWriter\.#bytes$/,
  // A decoder is created on first use, and has its own test.
  /\.#chunked$/,
];

/** Gives every public field that holds a primitive value another one. */
function soil<T extends object>(object: T): T {
  for (const [key, value] of Object.entries(object))
    if (!(value instanceof Object)) Reflect.set(object, key, typeof value === 'boolean' ? !value : 77);
  return object;
}

function switching(_: number, { received }: RawPeer): string {
  if (!received.startsWith('GET /chat')) return OK_RESPONSE;
  const proof = acceptValue(/sec-websocket-key: (.*)\r\n/i.exec(received)?.[1] ?? '');
  return `HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${proof}\r\n\r\n`;
}

async function openHttp2(port: number) {
  const session = await http2Client(port);
  onTestFinished(() => session.destroy());
  return session;
}

test('resets every field of a chunked decoder, wherever it has stopped', () => {
  for (let end = 1; end <= CHUNKS.length; end++) {
    const decoder = new ChunkedDecoder();
    decoder.decode(Buffer.from(CHUNKS), 0, end, { bodyBytes() {} });
    soil(decoder).reset(true);
    expect(stateOf(decoder)).toEqual(stateOf(new ChunkedDecoder()));
  }
});

/** Captures the `Exchange` object of each request for inspection, because connections keep it private. */
function watchExchanges(): Exchange[] {
  const exchanges: Exchange[] = [];
  const start = Reflect.get(RequestPipeline.prototype, 'start');
  RequestPipeline.prototype.start = function () {
    exchanges.push(this.exchange);
    start.call(this);
  };
  onTestFinished(() => void (RequestPipeline.prototype.start = start));
  return exchanges;
}

interface History {
  readonly reply?: string;
  readonly method?: string;
  readonly isBuffered?: boolean;
  readonly isSlow?: boolean;
}
const LARGE = response('', 'x'.repeat(12_000_000));
const HISTORIES = Object.entries<History>({
  'an upload': { method: 'POST' },
  'a buffered upload': { method: 'POST', isBuffered: true },
  'a HEAD request': { method: 'HEAD', reply: response('') },
  'early hints and trailers': {
    reply: `HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n${CHUNKS}`,
  },
  'an invalid response': { reply: 'nonsense\r\n\r\n' },
  'a slow download': { reply: LARGE, isSlow: true },
  'a buffered slow download': { reply: LARGE, isSlow: true, isBuffered: true },
});

test.each([1, 2].flatMap((version) => HISTORIES.map(([name, history]) => [version, name, history] as const)))(
  'an HTTP/%d request after %s has the same state as on a new connection',
  async (version, _, { reply = OK_RESPONSE, method = 'GET', isBuffered = false, isSlow = false }) => {
    const exchanges = watchExchanges();
    const routes = [{ ...routeTo('app'), buffering: { request: isBuffered, response: isBuffered } }];
    const { proxy, backend, port } = await startFixture(
      (_count, { received }) => (received.includes('/held') ? null : reply),
      { listener: { accessLog, routes } },
    );
    const connect = async () => {
      const session = version === 2 ? await openHttp2(port) : null;
      const socket = version === 1 ? (await rawClient(port)).socket : null;
      onTestFinished(() => void socket?.destroy());
      return (verb: string, path: string, host: string) => {
        const rest = verb === 'POST' ? `Transfer-Encoding: chunked\r\n\r\n${CHUNKS}` : '\r\n';
        socket?.write(`${verb} ${path} HTTP/1.1\r\nHost: ${host}\r\n${rest}`);
        const stream = session?.request({ ':method': verb, ':path': path, ':authority': host }).on('error', () => {});
        if (verb === 'POST') stream?.end('ok');
        return (stream ?? socket!).pause();
      };
    };
    const state = () => stateOf(exchanges.at(-1)!, INSPECTED);
    const hold = async (send: Awaited<ReturnType<typeof connect>>, count: number) => {
      send('GET', '/held', 'a');
      await waitFor('the request', () => backend.received.split('/held').length > count);
      return Object.fromEntries(
        Object.entries(state()).filter(([key]) => !MAY_DIFFER.some((field) => field.test(key))),
      );
    };
    const fresh = await hold(await connect(), 1);
    for (const name of ['RequestPipeline/ResponseSender.wasCongested', 'Attempt/UpstreamConnection.#state'])
      expect(Object.keys(fresh)).toContain(name);
    const send = await connect();
    const download = send(method, '/first?a=b', 'b');
    if (isSlow) await waitFor('congestion', () => state()['RequestPipeline/ResponseSender.wasCongested'] === true);
    download.resume();
    await waitFor('the first response', () => proxy.accessLines.length === 1);
    expect(await hold(send, 2)).toEqual(fresh);
    expect(exchanges[2]!.client === exchanges[1]!.client).toBe(version === 1);
    await proxy.close();
    expect(proxy.accessLines.map(({ target }) => target)).toEqual(['/first?a=b', '/held', '/held']);
  },
);

test.each([
  [1, 'client'],
  [1, 'backend'],
  [2, 'client'],
  [2, 'backend'],
])('logs an HTTP/%d WebSocket that the %s closes with its own request', async (version, closer) => {
  const { proxy, backend, port } = await startFixture(switching, { listener: { accessLog } });
  const session = version === 2 ? await openHttp2(port) : null;
  const stream = session?.request({
    ':method': 'CONNECT',
    ':protocol': 'websocket',
    ':path': '/chat',
    ':authority': 'b',
  });
  const client = stream === undefined ? await rawClient(port) : null;
  onTestFinished(() => void client?.socket.destroy());
  client?.send('GET /chat HTTP/1.1\r\nHost: b\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n');
  await (client?.contains('\r\n\r\n') ??
    once(
      stream!.on('error', () => {}),
      'response',
    ));
  await rawRequest(port, get('', '/other'));
  if (closer === 'backend') backend.peers[0]!.socket.resetAndDestroy();
  else if (client === null) stream!.destroy(new Error('canceled'));
  else client.socket.resetAndDestroy();
  await waitFor('both lines', () => proxy.accessLines.length === 2);
  expect(proxy.accessLines[1]).toMatchObject({ status: 101, host: 'b', target: '/chat' });
});

test.each([
  ['a malformed head', get('Bad Name: 1\r\n'), OK_RESPONSE],
  ['a malformed body', `${get('Transfer-Encoding: chunked\r\n')}zz\r\n`, OK_RESPONSE],
  ['a response that is too large', get(), response('', 'too large')],
  [
    'chunks that are too large',
    get(),
    'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n9\r\ntoo large\r\n0\r\n\r\n',
  ],
  ['an upgrade that was not offered', get(), 'HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: a\r\n\r\n'],
])('logs once after %s', async (_, request, reply) => {
  const { proxy, port } = await startFixture(() => reply, { listener: { accessLog, maxResponseBodyBytes: 4 } });
  expect(await rawRequest(port, request)).toMatch(/^HTTP\/1\.1 (400|502)/);
  expect(proxy.accessLines).toHaveLength(1);
});
