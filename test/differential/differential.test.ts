/**
 * Sends the same generated messages through release 0.4.0 and the working tree, and compares what clients and backends
 * receive. Deliberate differences belong in `fixes.ts`.
 */
import { inspect } from 'node:util';
import { freshSeed, rounds, TEST_SEED } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { REPOSITORY } from '../harness/process.ts';
import { SeededRandom } from '../harness/random.ts';
import { hasRelease, releasedCode, RELEASES } from '../harness/released-code.ts';
import { type Case, Cases } from './cases.ts';
import { hasEmptyHost, isForgedCertificate, withoutFixes } from './fixes.ts';
import { releasedHpack, TABLE_SIZES } from './hpack.ts';
import { ProxyUnderTest, type Received, type Setup } from './proxy.ts';
import { isRepaired } from './repaired.ts';

const { commit } = RELEASES['0.4.0'];
const CASES_COUNT = Number(process.env['FLOTILLA_TEST_CASES'] ?? rounds(1_500, 30_000));
/** A run continues for at most this many cases until all expected events have occurred, so that any seed passes. */
const EXTRA_CASES_COUNT = 20_000;
/** This stays below the number of resets after which the proxy takes a connection for a flood. */
const CASES_PER_CONNECTION_COUNT = 150;
const HPACK_EVENTS = [
  'entry from head in head',
  'entry from head in trailers',
  'entry from trailers in head',
  'entry with an invalid value',
  'name reference',
  'invalid name reference',
  'eviction by insertion',
  'eviction by resize',
];

/** Texts that a client or a backend must receive at least once, and events of the HPACK encoders. */
function expectedEvents(client: number, backend: number): string[] {
  return [
    ...'bad-header-name bad-header-value bad-host bad-target bad-content-length bad-max-forwards'.split(' '),
    ...'expectation-failed too-many-fields head-too-large target-too-long method-too-long'.split(' '),
    ...'upstream-invalid-response /edited added=1 local https://c.example 203.0.113.9 application/grpc'.split(' '),
    'tunnel data',
    ...(client === 1
      ? ['obs-fold', 'bare-lf', 'bad-trailer', ': 1.0 ', 'HTTP/1.1 102', 'HTTP/1.1 304', '<last chunk>']
      : [
          'bad-pseudo-field',
          'connection-field-in-http2',
          'host-differs',
          'unknown-protocol',
          ':status: 103',
          ':status: 304',
          'a=1; a=2',
          'hello<headers>',
          '<reset 1>',
        ]),
    ...(client === 2 ? HPACK_EVENTS.map((event) => `client: ${event}`) : []),
    ...(backend === 2 ? HPACK_EVENTS.map((event) => `backend: ${event}`) : []),
  ];
}

const shorten = (text: string) => text.replace(/([a-z])\1{99,}/g, (run, letter) => `<${run.length} times ${letter}>`);
const readable = ({ client, backend }: Received) =>
  shorten(JSON.stringify(`The backend received:\n${backend}\nThe client received:\n${client}`)).replaceAll('\\n', '\n');

function caseText(item: Case, setup: Setup): string {
  const [response, ...requests] = [item.response, ...item.requests].map((message) => message.text ?? message);
  return shorten(
    inspect({ ...setup, requests, response }, { depth: null, maxArrayLength: null, maxStringLength: null }),
  );
}

describe.skipIf(!hasRelease(commit))('the proxy compared with release 0.4.0', () => {
  let proxies: ProxyUnderTest[] = [];

  beforeAll(async () => {
    const code = await releasedCode(commit);
    const hpack = await releasedHpack(code);
    proxies = [new ProxyUnderTest(hpack), new ProxyUnderTest(hpack)];
    await Promise.all([proxies[0]!.start(code), proxies[1]!.start(REPOSITORY)]);
  });

  afterAll(() => Promise.all(proxies.map((proxy) => proxy.stop())));

  it.for([
    [1, 1],
    [1, 2],
    [2, 1],
    [2, 2],
  ] as const)(
    'treats an HTTP/%i client and an HTTP/%i backend as 0.4.0 does',
    async ([client, backend], { signal }) => {
      const random = new SeededRandom(freshSeed(2 * client + backend));
      const cases = new Cases(random, client, backend);
      const { events } = proxies[1]!;
      events.clear();
      let describeCase = () => '';
      signal.addEventListener('abort', () => console.error(`no result for ${describeCase()}`));
      let missing = expectedEvents(client, backend);
      for (let count = 0; count < CASES_COUNT + (missing.length > 0 ? EXTRA_CASES_COUNT : 0); ) {
        const isTrusted = count % (2 * CASES_PER_CONNECTION_COUNT) > 0;
        const setup: Setup = { client, backend, isTrusted, tableBytes: random.pick(TABLE_SIZES) };
        for (const proxy of proxies) proxy.use(setup);
        for (const end = count + CASES_PER_CONNECTION_COUNT; count < end; count++) {
          const item = cases.next();
          if (isRepaired(item) || isForgedCertificate(item, setup) || hasEmptyHost(item, setup)) continue;
          describeCase = () => `case ${count} of seed ${TEST_SEED}: ${caseText(item, setup)}\n`;
          const results = await Promise.all(proxies.map((proxy) => proxy.run(item)));
          // After a timeout, the next test uses the nodes.
          signal.throwIfAborted();
          const [released, current] = results.map((each) => withoutFixes(each, item, setup)) as [Received, Received];
          missing = missing.filter(
            (event) => !events.has(event) && !current.client.includes(event) && !current.backend.includes(event),
          );
          if (current.client === released.client && current.backend === released.backend) continue;
          expect(readable(current), describeCase()).toBe(readable(released));
        }
      }
      expect(missing, 'events that the generated cases never caused').toEqual([]);
    },
  );
});
