/**
 * Generates streams that disturb a shared HTTP/2 connection, and checks that the other streams on it finish.
 *
 * The backend must serve four paths. `/echo` reads the body and then returns it, and `/late` does so after a pause.
 * `/ignore` neither reads nor responds. `/endless` sends until it is cancelled.
 */
import { ok } from 'node:assert/strict';
import { once } from 'node:events';
import { type ClientHttp2Session, type ClientHttp2Stream, constants } from 'node:http2';
import type { Writable } from 'node:stream';
import { waitFor } from '@flotilla/shared/testing';
import { http2Client, http2Get, readHttp2Response } from './http2-peers.ts';
import { seededRandom } from './random.ts';
import { untilSteady } from './until-steady.ts';

const PART = Buffer.alloc(65_536);

/** Writes as fast as `target` accepts data. Returns a function that reports the bytes written so far. */
export function writeEndlessly(target: Writable): () => number {
  let bytes = 0;
  const write = (error?: Error | null): void => {
    if (error || !target.writable) return;
    bytes += PART.length;
    target.write(PART, write);
  };
  write();
  return () => bytes;
}

type Open = (path: string) => ClientHttp2Stream;

/** Each resolves once the disturbance is in effect. */
const DISTURBANCES: Record<string, (open: Open) => Promise<unknown>> = {
  'unread upload': (open) => untilSteady('the upload', writeEndlessly(open('/ignore'))),
  'unread download': (open) => once(open('/endless').end(), 'readable'),
  'endless downloads': (open) =>
    Promise.all(Array.from({ length: 6 }, () => once(open('/endless').end().resume(), 'response'))),
  'upload that is read late': (open) => once(open('/late').end(Buffer.alloc(1_500_000)), 'finish'),
  'cancelled download': async (open) => {
    const stream = open('/endless').end();
    await once(stream, 'data');
    stream.close(constants.NGHTTP2_CANCEL);
  },
  'cancelled upload': async (open) => {
    const stream = open('/ignore');
    await new Promise((resolve) => stream.write(PART, resolve));
    stream.destroy(new Error('cancelled'));
  },
};

/** Opens a request. The returned function sends its body, reads the response and compares the two. */
function openEcho(session: ClientHttp2Session, random: () => number): (scenario: string) => Promise<void> {
  const stream = session.request({ ':method': 'POST', ':path': '/echo' }).on('error', () => {});
  const body = ''.padEnd(Math.ceil(300_000 * random() ** 3), String(random()));
  return async (scenario) => {
    const response = readHttp2Response(stream.end(body));
    await waitFor(`an echo of ${body.length} bytes beside ${scenario}`, () => stream.destroyed);
    ok((await response).body === body, `wrong echo of ${body.length} bytes beside ${scenario}`);
  };
}

/** Checks that an upload finishes after many others, which began at the same time, have stalled one by one. */
export async function checkSuccessiveStalls(port: number): Promise<void> {
  const session = await http2Client(port, { maxSessionMemory: 100 });
  try {
    const open = () => session.request({ ':method': 'POST', ':path': '/ignore' }).on('error', () => {});
    const uploads = Array.from({ length: 10 }, open);
    const finish = openEcho(session, () => 0.9);
    await http2Get(session, { ':path': '/echo' });
    for (const upload of uploads) await untilSteady('the upload', writeEndlessly(upload));
    await finish('successive stalls');
  } finally {
    session.destroy();
  }
}

/** Runs every disturbance, together with a random other one, through the h2c listener on `port`. */
export async function checkStreamIsolation(port: number, seed: number): Promise<void> {
  const random = seededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;
  const all = Object.entries(DISTURBANCES);
  for (const first of all) {
    const chosen = [first, pick(all)];
    const initialWindowSize = pick([16_384, 65_535, 1_048_576]);
    const scenario = `${chosen.map(([name]) => name).join(' and ')} (window ${initialWindowSize}, seed ${seed})`;
    const shared = await http2Client(port, { settings: { initialWindowSize }, maxSessionMemory: 100 });
    const sessions = [shared, await http2Client(port)];
    const open: Open = (path) => shared.request({ ':method': 'POST', ':path': path }).on('error', () => {});
    try {
      const earlier = sessions.map((session) => openEcho(session, random));
      // After these responses, the requests above have reached the backend.
      for (const session of sessions) await http2Get(session, { ':path': '/echo' });
      for (const [, disturb] of chosen) await disturb(open);
      const later = sessions.map((session) => openEcho(session, random));
      await Promise.all([...earlier, ...later].map((finish) => finish(scenario)));
    } finally {
      for (const session of sessions) session.destroy();
    }
  }
}
