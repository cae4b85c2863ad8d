/**
 * Checks the invariant of the data plane's `routing/readings.ts`: whatever a backend can read from the request that it
 * receives was allowed by the access rules. Random requests pass a proxy with random rules, and real parsers read the result.
 */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { explain } from '@flotilla/dataplane/table';
import { configuredSnapshot, InProcessProxy, startApp } from '@flotilla/dataplane/testing';
import { rounds, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { SeededRandom } from '../harness/random.ts';
import { has, PYTHON } from '../interop/tools.ts';
import { type Mount, randomRequest, randomRules } from './access-model.ts';
import { type Forwarded, startReaders } from './real-readers.ts';

const CONFIGURATIONS_COUNT = rounds(100, 1_500);
const REQUESTS_COUNT = 30;

/** Starts a backend for requests without a body, and returns its port. `node:http` would reject a lower-case method. */
async function startRecorder(record: (request: Forwarded) => void): Promise<number> {
  const server = createServer((socket) => {
    let pending = '';
    socket.on('error', () => {});
    socket.setEncoding('latin1').on('data', (data: string) => {
      pending += data;
      if (!pending.endsWith('\r\n\r\n')) return;
      const [start = '', ...lines] = pending.trimEnd().split('\r\n');
      const [method = '', target = ''] = start.split(' ');
      record({
        method,
        target,
        fields: lines.map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 2)]),
      });
      pending = '';
      socket.write('HTTP/1.1 204 No Content\r\n\r\n');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Returns the error reason of the response, or '' if it has none. */
async function reasonFor(port: number, { method, target, fields }: Forwarded): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  socket.write(
    `${method} ${target} HTTP/1.1\r\n${fields.map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`,
  );
  return /^X-Flotilla-Error: (.*)\r$/m.exec(await text(socket))?.[1] ?? '';
}

test.skipIf(!has('nginx') || !has(PYTHON))(
  'forwards nothing that a real parser reads as a forbidden request',
  async () => {
    const readers = await startReaders();
    onTestFinished(readers.close);
    const random = new SeededRandom();
    let rules = randomRules(random);
    const received: [Forwarded, Mount | undefined][] = [];
    const recording = (mountOf: (request: Forwarded) => Mount | undefined) =>
      startRecorder((request) => void received.push([request, mountOf(request)]));
    const app = await recording(({ fields }) => rules.mounts[Number(fields.find(([name]) => name === 'x-route')?.[1])]);
    const mirror = await recording(() => rules.mirrorMount);
    const auth = await startApp(({ headers }, response) => {
      const path = decodeURI(String(headers['x-forwarded-uri']).split('?', 1)[0] ?? '');
      const reading = { reader: 'auth', path, host: '', method: '', mode: '', role: '', header: '' };
      response.writeHead(rules.forbidden.holds(reading) ? 403 : 200).end();
    });
    const key = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' }).toString();
    const options = { pools: { app, mirror, auth: auth.port }, secrets: { key } };
    const proxy = await new InProcessProxy(configuredSnapshot(rules.listener, options)).listen();
    onTestFinished(() => proxy.close());
    const mirrored = (event: string): number => proxy.stats.listener('web').filters.get('mirror')?.get(event) ?? 0;
    const copiesCount = (): number => mirrored('sent') + mirrored('skipped');
    const readersSeen = new Set<string>();
    let forwardedCount = 0;

    for (let round = 0; round < CONFIGURATIONS_COUNT; round++) {
      rules = randomRules(random);
      const snapshot = configuredSnapshot(rules.listener, options);
      proxy.replace(snapshot);
      for (let count = 0; count < REQUESTS_COUNT; count++) {
        const request = randomRequest(random);
        const copiesBefore = copiesCount();
        const reason = await reasonFor(proxy.port, request);
        if (received.length > 0 && rules.listener.filters?.at(-1)?.type === 'mirror')
          await waitFor('the copy', () => copiesCount() > copiesBefore, { everyMs: 1 });
        const context = JSON.stringify({ listener: rules.listener, request, reason });
        const isForwarded = received.length > 0;
        if (isForwarded) forwardedCount++;
        for (const [forwarded, mount] of received.splice(0)) {
          expect(forwarded.fields.flat(), context).not.toContain('forged.test');
          for (const reading of await readers.read(forwarded)) {
            readersSeen.add(reading.reader);
            expect(
              rules.allows(reading, mount!),
              `${forwarded.target} was read as ${JSON.stringify(reading)}: ${context}`,
            ).toBe(true);
          }
        }
        const [, host = request.fields[0]![1], path = ''] = /^(?:http:\/\/([^/]*))?(.*)/.exec(request.target)!;
        const headers = request.fields.map(([name, value]) => ({ name, value }));
        const { refusal, filters } = explain(snapshot, {
          listener: 'web',
          method: request.method,
          host,
          path,
          clientIp: '127.0.0.1',
          headers,
        })!;
        // Explain runs no filters, so it can report an ambiguity that the request did not reach.
        if (!isForwarded && !reason.startsWith('ambiguous')) continue;
        const refusing = filters.filter(({ name, applies }) => applies && /deny|jwt/.test(name));
        expect({ refusal, refusing }, context).toEqual({ refusal: reason, refusing: [] });
      }
    }
    expect([...readersSeen].toSorted()).toEqual(['URL', 'nginx', 'urllib', 'wsgiref']);
    expect(forwardedCount).toBeGreaterThan((CONFIGURATIONS_COUNT * REQUESTS_COUNT) / 10);
  },
);
