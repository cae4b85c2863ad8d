/**
 * Checks the invariant of the data plane's `routing/readings.ts`: whatever a backend can read from the request that it
 * receives was allowed by the access rules. Random requests pass a proxy with random rules, and real parsers read the result.
 */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { explain } from '@flotilla/dataplane/table';
import { configuredSnapshot, InProcessProxy, send, startApp } from '@flotilla/dataplane/testing';
import { rounds, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { SeededRandom } from '../harness/random.ts';
import { has, PYTHON } from '../interop/tools.ts';
import { FILE_CONDITIONS, type Mount, randomRequest, randomRules } from './access-model.ts';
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

const key = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' }).toString();
const readingOf = (path: string) => ({ reader: '', path, host: '', method: '', mode: '', role: '', header: '' });

const startAuth = (rules: () => ReturnType<typeof randomRules>) =>
  startApp(({ headers }, response) => {
    const path = decodeURI(String(headers['x-forwarded-uri']).split('?', 1)[0] ?? '');
    response.writeHead(rules().forbidden.holds(readingOf(path)) ? 403 : 200).end();
  });

test('serves an index file, fallback or precompressed file exactly if the rules allow its own path too', async () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'flotilla-access-')));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const directoriesOf = (bases: string[]) => bases.flatMap((base) => [`${base}/`, `${base}/admin/`, `${base}/public/`]);
  for (const directory of directoriesOf(['', '/app', '/inner'])) {
    mkdirSync(root + directory, { recursive: true });
    for (const name of ['index.html', 'index.html.gz']) writeFileSync(root + directory + name, directory + name);
  }
  const random = new SeededRandom();
  let rules = randomRules(random, FILE_CONDITIONS);
  const [auth, app] = [await startAuth(() => rules), await startApp()];
  const options = { pools: { app: app.port, mirror: app.port, auth: auth.port }, secrets: { key } };
  const proxy = new InProcessProxy(configuredSnapshot(rules.listener, options));
  proxy.overrides = { fileRoots: [root] };
  await proxy.listen();
  onTestFinished(() => proxy.close());
  const names = { index: '', fallback: 'none', original: 'index.html.gz' };
  const seen = new Set<string>();

  for (let round = 0; round < 3 * CONFIGURATIONS_COUNT; round++) {
    rules = randomRules(random, FILE_CONDITIONS);
    // A 404 would hide only the URL of a fallback.
    for (const [at, route] of rules.listener.routes!.entries())
      if (route.pool === undefined) Object.assign(route, { respond: { status: 403 } });
      else
        Object.assign(route, {
          files: { root, precompressed: true, fallback: `${rules.mounts[at]!.to}/admin/index.html` },
        });
    proxy.replace(configuredSnapshot(rules.listener, options));
    for (const directory of directoriesOf(['', '/app']))
      for (const [kind, name] of Object.entries(names)) {
        const request = readingOf(directory + name);
        if (!rules.allows(request, { from: '', to: '' })) continue;
        const { from, to } = rules.routeOf(request)!.mount;
        const file = `${kind === 'fallback' ? `${from}/admin/` : directory}index.html`;
        const refusals = rules.fileRefusals(request, file);
        // An authentication server that has allowed the request need not be asked about the fallback or a copy.
        const isFallback = kind !== 'original' && file === `${from}/admin/index.html`;
        if (isFallback && refusals.length > 0 && refusals.every((type) => type === 'forward-auth')) continue;
        const ofVariant = rules.fileRefusals(request, `${file}.gz`);
        if (refusals.length + ofVariant.length === 0 && random.chance(0.9)) continue;
        const target = random.chance(0.3) ? request.path.replace('admin', '%61dmin') : request.path;
        const response = await send(proxy.port, target, { headers: { 'accept-encoding': 'gzip' } });
        const context = JSON.stringify({ listener: rules.listener, target, text: response.text });
        expect(refusals.length === 0 ? [200] : [401, 403, 404], context).toContain(response.status);
        for (const refusal of refusals) seen.add(refusal).add(kind);
        if (refusals.length > 0 || ofVariant.includes('forward-auth')) continue;
        seen.add(ofVariant.length > 0 ? 'plain' : 'compressed');
        expect(response.text, context).toBe(to + file.slice(from.length) + (ofVariant.length > 0 ? '' : '.gz'));
      }
  }
  expect(seen).toEqual(new Set([...Object.keys(names), 'deny', 'jwt', 'forward-auth', 'route', 'plain', 'compressed']));
});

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
    const auth = await startAuth(() => rules);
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
