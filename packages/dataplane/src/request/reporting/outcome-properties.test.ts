/** Sends concurrent requests to backends that fail at random, and compares the outcomes with what both sides saw. */
import { request } from 'node:http';
import { constants } from 'node:http2';
import type { OutcomeName } from '@flotilla/shared';
import { seeds, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { startBackend, startProxy } from '../../testing/http-fixture.ts';
import { http2Client, readHttp2Response } from '../../testing/http2-peers.ts';
import { countedOutcomes } from '../../testing/outcomes.ts';
import { seededRandom } from '../../testing/random.ts';
import type { RawPeer } from '../../testing/raw-tcp.ts';
import { poolSpec } from '../../testing/snapshots.ts';

const REQUESTS_COUNT = 160;
const CLIENTS_COUNT = 8;
const BODY = 'whole';

/** Connections are not reused, so that a reset is never taken for a stale connection. */
const head = (status: number): string =>
  `HTTP/1.1 ${status} X\r\nConnection: close\r\nContent-Length: ${BODY.length}\r\n\r\n`;

/** One request, as its client and its backends see it. */
interface Call {
  readonly attempts: OutcomeName[];
  /** Runs when the client has the response head. */
  onHead(): void;
  leave(): void;
}

const BEHAVIORS: Partial<Record<OutcomeName, (peer: RawPeer, call: Call) => void>> = {
  success: (peer) => peer.send(head(200) + BODY),
  redirect: (peer) => peer.send(head(302) + BODY),
  'client-error': (peer) => peer.send(head(404) + BODY),
  'server-error': (peer) => peer.send(head(503) + BODY),
  'upstream-reset': (peer) => peer.socket.resetAndDestroy(),
  'upstream-invalid-response': (peer) => peer.send('nonsense\r\n\r\n'),
  'response-cut': (peer, call) => {
    call.onHead = () => peer.socket.destroy();
    peer.send(`${head(200)}w`);
  },
  'client-abort': (peer, call) => {
    call.onHead = () => call.leave();
    peer.send(`${head(200)}w`);
  },
};
const NAMES = Object.keys(BEHAVIORS) as OutcomeName[];
const BY_STATUS: Record<number, OutcomeName> = {
  200: 'success',
  302: 'redirect',
  404: 'client-error',
  503: 'server-error',
};

interface Seen {
  readonly status: number;
  readonly error: unknown;
  readonly body: string;
}

function sendHttp1(port: number, path: string, call: Call): Promise<Seen> {
  return new Promise((resolve) => {
    const outgoing = request({ host: '127.0.0.1', port, path, agent: false }, (response) => {
      const { statusCode: status = 0, headers } = response;
      let body = '';
      response.on('data', (chunk: Buffer) => (body += String(chunk))).on('error', () => {});
      response.on('close', () => resolve({ status, error: headers['x-flotilla-error'], body }));
      call.onHead();
    });
    call.leave = () => outgoing.socket?.resetAndDestroy();
    outgoing.on('error', () => {}).end();
  });
}

test.each(seeds({ few: 2, many: 30 }))('gives each request and each attempt one outcome (seed %d)', async (seed) => {
  const random = seededRandom(seed);
  const scripts = Array.from({ length: REQUESTS_COUNT }, () => ({
    isHttp2: random() < 0.5,
    steps: [0, 1, 2].map(() => NAMES[Math.floor(random() * NAMES.length)]!),
  }));
  const calls = scripts.map((): Call => ({ attempts: [], onHead() {}, leave() {} }));
  const respond = (_: number, peer: RawPeer): null => {
    const id = Number(/^GET \/(\d+)/.exec(peer.received)![1]);
    const call = calls[id]!;
    const step = scripts[id]!.steps[call.attempts.length]!;
    call.attempts.push(step);
    BEHAVIORS[step]!(peer, call);
    return null;
  };
  const backends = await Promise.all([0, 1, 2].map(() => startBackend(respond)));
  const retry = { ...poolSpec('app').retry, on: ['reset', 503] as const, attempts: 2, budgetMinCount: 10_000 };
  const proxy = await startProxy(
    backends.map(({ port }) => port),
    { listener: { accessLog: { sampleRatio: 1 } }, pool: { retry } },
  );
  const session = await http2Client(proxy.port);
  onTestFinished(() => session.destroy());

  async function sendHttp2(path: string, call: Call): Promise<Seen> {
    const stream = session.request({ ':path': path }).on('response', () => call.onHead());
    call.leave = () => stream.close(constants.NGHTTP2_CANCEL);
    const { headers, body } = await readHttp2Response(stream);
    return { status: headers[':status'] ?? 0, error: headers['x-flotilla-error'], body };
  }

  const expected: string[] = [];
  const waiting = scripts.entries();
  async function runClient(): Promise<void> {
    for (const [id, { isHttp2 }] of waiting) {
      const call = calls[id]!;
      const { status, error, body } = await (isHttp2
        ? sendHttp2(`/${id}`, call)
        : sendHttp1(proxy.port, `/${id}`, call));
      const incomplete = call.attempts.at(-1) === 'client-abort' ? 'client-abort' : 'response-cut';
      expected[id] = typeof error === 'string' ? error : body === BODY ? BY_STATUS[status]! : incomplete;
    }
  }
  await Promise.all(Array.from({ length: CLIENTS_COUNT }, runClient));
  await waitFor('all log lines', () => proxy.accessLines.length >= REQUESTS_COUNT);

  const logged = proxy.accessLines.map(({ target, outcome }) => `${String(target)} ${String(outcome)}`);
  expect(logged.sort()).toEqual(expected.map((outcome, id) => `/${id} ${outcome}`).sort());
  const harmless = ['success', 'redirect', 'client-error', 'client-abort'];
  const retried = calls.flatMap(({ attempts }) => attempts.slice(0, -1)).sort();
  expect(countedOutcomes(proxy)).toEqual({
    attempts: calls.flatMap(({ attempts }) => attempts).sort(),
    failed: expected.filter((outcome) => !harmless.includes(outcome)).sort(),
    retried,
  });
  expect(new Set(calls.flatMap(({ attempts }) => attempts))).toEqual(new Set(NAMES));
  expect(new Set(retried)).toEqual(new Set(['server-error', 'upstream-reset', 'upstream-invalid-response']));
});
