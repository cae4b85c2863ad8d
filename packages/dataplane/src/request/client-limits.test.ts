/** Tests `maxHeaderBytes` and `timeouts.uploadMs`. */
import { once } from 'node:events';
import { request } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { startApp, startConfiguredProxy } from '../testing/configured-proxy.ts';
import { get, response, startFixture, startProxy } from '../testing/http-fixture.ts';
import { Http2Backend } from '../testing/http2-peers.ts';
import { rawRequest } from '../testing/raw-tcp.ts';

it.each(['http1', 'h2c'] as const)(
  'forwards large heads in both directions over %s, up to maxHeaderBytes',
  async (protocol) => {
    const [target, cookie, large] = [
      `/${'u'.repeat(20_000)}`,
      `cookie: ${'~'.repeat(100_000)}\r\n`,
      `x-large: ${'~'.repeat(150_000)}\r\n`,
    ];
    const listener = { maxHeaderBytes: 160_000 };
    // A second proxy is the HTTP/2 peer, because Node's own has a lower limit.
    const { backend, port: inner } = await startFixture(() => response(large), { listener });
    const { port } = await startProxy([inner], { listener, upstream: { protocol } });
    expect((await rawRequest(port, get(cookie, target))).includes(large)).toBe(true);
    expect([backend.received.includes(target), backend.received.toLowerCase().includes(cookie)]).toEqual([true, true]);
    expect(await rawRequest(port, get(cookie + cookie))).toMatch(/^HTTP\/1.1 431/);
    const byDefault = await startProxy([inner], { upstream: { protocol } });
    expect(await rawRequest(byDefault.port, get('', target))).toMatch(/^HTTP\/1.1 414/);
    expect(await rawRequest(byDefault.port, get())).toMatch(/^HTTP\/1.1 502/);
  },
);

it('forwards the trailers of an HTTP/2 backend up to maxHeaderBytes', async () => {
  const details = 'a'.repeat(40_000);
  const backend = await Http2Backend.start((stream) => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ details })).end('body');
  });
  onTestFinished(() => backend.close());
  const hasTrailers = async (listener: { maxHeaderBytes?: number }): Promise<boolean> => {
    const { port } = await startProxy([backend.port], { listener, upstream: { protocol: 'h2c' } });
    return (await rawRequest(port, get('te: trailers\r\n')).catch(() => '')).includes(details);
  };
  expect([await hasTrailers({ maxHeaderBytes: 50_000 }), await hasTrailers({})]).toEqual([true, false]);
});

it('limits the pauses of an upload by uploadMs instead of idleMs', async () => {
  const routes = [
    {
      match: { path: '/patient' },
      pool: 'app',
      timeouts: { idleMs: 20, uploadMs: 60_000 },
      buffering: { request: true },
    },
    { pool: 'app' },
  ];
  const { port } = await startConfiguredProxy(
    { timeouts: { uploadMs: 50 }, routes },
    { pools: { app: (await startApp()).port } },
  );
  const begin = (path: string) => {
    const outgoing = request({ host: '127.0.0.1', port, path, method: 'POST', agent: false }).on('error', () => {});
    outgoing.write('part');
    return { outgoing, status: once(outgoing, 'response').then(([{ statusCode }]) => statusCode) };
  };
  const patient = begin('/patient');
  for (let round = 0; round < 3; round++) expect(await begin('/').status).toBe(408);
  patient.outgoing.end();
  expect(await patient.status).toBe(200);
});
