/** Tests probes against real sockets: all protocols, failure modes, thresholds and target changes. */
import { createSecureContext } from 'node:tls';
import { createServer as createHttp, type Server as HttpServer } from 'node:http';
import { createServer as createHttps } from 'node:https';
import { createServer as createHttp2, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createServer, type Server } from 'node:net';
import type { HealthSpec } from '@flotilla/shared';
import { CERTIFICATE_ONE, forgetNames, freePorts, resolveName, waitFor } from '@flotilla/shared/testing';
import { afterEach, describe, expect, it } from 'vitest';
import { probe } from './probe.ts';
import type { Opinion } from './opinion.ts';
import { Prober } from './prober.ts';
import type { ProbeResult, ProbeTarget } from './target.ts';

const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

const HEALTH: HealthSpec = {
  protocol: 'http',
  path: '/ready',
  method: 'GET',
  host: null,
  expectStatus: [200],
  port: null,
  tls: true,
  tlsOptions: null,
  proxyProtocol: true,
  timeoutMs: 10_000,
  intervalMs: 50,
  unhealthyAfter: 2,
  healthyAfter: 2,
  observers: 'majority',
};

async function listen(server: Server | HttpServer | ReturnType<typeof createHttp2>): Promise<number> {
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  closers.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

function target(port: number, health: Partial<HealthSpec> = {}, rest: Partial<ProbeTarget> = {}): ProbeTarget {
  return {
    pool: 'api',
    backend: 'b1',
    host: '127.0.0.1',
    port,
    health: { ...HEALTH, ...health },
    http2: false,
    proxyProtocol: 'none',
    tls: null,
    secret: () => undefined,
    ...rest,
  };
}

const probeOnce = (probeTarget: ProbeTarget) => new Promise<ProbeResult>((resolve) => void probe(probeTarget, resolve));

/** Starts a server that responds to every connection with `bytes`. Returns its port. */
function rawServer(bytes: string): Promise<number> {
  return listen(
    createServer((socket) => {
      socket.on('error', () => undefined);
      socket.once('data', () => socket.write(bytes));
    }),
  );
}

describe('probe', () => {
  it('skips interim responses and uses the final status', async () => {
    const port = await rawServer('HTTP/1.1 103 Early Hints\r\nlink: x\r\n\r\nHTTP/1.1 200 OK\r\n\r\n');
    expect(await probeOnce(target(port))).toMatchObject({ ok: true, detail: 'status 200' });
  });

  it.each(['HTTP/1.1 200 OK\nA: b\n\nready\n', 'HTTP/1.0 200\n\r\n', 'HTTP/1.1 100 Continue\n\nHTTP/1.1 200 OK\n\n'])(
    'accepts the bare line feeds of %j',
    async (bytes) => {
      expect(await probeOnce(target(await rawServer(bytes)))).toMatchObject({ ok: true, detail: 'status 200' });
    },
  );

  it.each([
    ['an unexpected status', 'HTTP/1.1 503 No\r\n\r\n', 'status 503'],
    ['a response that is not HTTP', 'SSH-2.0-OpenSSH\r\n', 'not an HTTP response'],
  ])('fails the probe on %s', async (_what, bytes, detail) => {
    expect(await probeOnce(target(await rawServer(bytes)))).toMatchObject({ ok: false, detail });
  });

  it('escapes the configured host and path to prevent header injection', async () => {
    let sent = '';
    const port = await listen(
      createServer((socket) => {
        socket.on('error', () => undefined);
        socket.on('data', (bytes: Buffer) => {
          sent += bytes.toString('latin1');
          socket.write('HTTP/1.1 200 OK\r\n\r\n');
        });
      }),
    );
    const health = { host: 'a\r\nX-Evil: 1', path: '/zdraví\0' };
    expect(await probeOnce(target(port, health))).toMatchObject({ ok: true });
    expect(sent).toMatch(/^GET \/zdrav%C3%AD%00 HTTP\/1\.1\r\nHost: a%0D%0AX-Evil%3A%201\r\nUser-Agent: /);
  });

  it('fails the probe on a timeout, a refused connection and an unresolvable name', async () => {
    const unresponsivePort = await listen(createServer((socket) => void socket.on('error', () => undefined)));
    expect(await probeOnce(target(unresponsivePort, { timeoutMs: 40 }))).toMatchObject({
      ok: false,
      detail: 'no response within 40 ms',
    });
    const [port = 0] = await freePorts(1);
    expect(await probeOnce(target(port))).toMatchObject({ ok: false, detail: 'connection refused' });
    expect((await probeOnce(target(port, {}, { host: 'missing.invalid' }))).ok).toBe(false);
  });

  it('sends the configured PROXY header, method, path and host, and checks the expected status', async () => {
    let sent = '';
    const server = createServer((socket) => {
      socket.on('error', () => undefined);
      socket.on('data', (chunk) => {
        sent += chunk.toString('latin1');
        if (sent.endsWith('\r\n\r\n')) socket.write('HTTP/1.1 204 No Content\r\n\r\n');
      });
    });
    const port = await listen(server);
    const health = { method: 'HEAD', path: '/healthz?deep=1', host: 'app.internal', expectStatus: [200, 204] };
    expect(await probeOnce(target(port, health, { proxyProtocol: 'v1' }))).toMatchObject({
      ok: true,
      detail: 'status 204',
    });
    const [proxy, line, ...fields] = sent.split('\r\n');
    // The header has the probe connection's own addresses, because some servers reject UNKNOWN.
    expect(proxy).toMatch(new RegExp(`^PROXY TCP4 127\\.0\\.0\\.1 127\\.0\\.0\\.1 \\d+ ${port}$`));
    expect(line).toBe('HEAD /healthz?deep=1 HTTP/1.1');
    expect(fields).toContain('Host: app.internal');
    expect(await probeOnce(target(port, { ...health, expectStatus: [200] }))).toMatchObject({ ok: false });
  });

  it('probes over TLS when only the second address of a host name accepts connections', async () => {
    const { certPem: cert, keyPem: key } = CERTIFICATE_ONE;
    const secure = createHttps({ cert, key }, (_request, response) => response.end());
    const port = await listen(secure);
    resolveName('app.test', ['::1', '127.0.0.1']);
    closers.push(forgetNames);
    const tls = { verify: false, serverName: null, context: createSecureContext };
    expect(await probeOnce(target(port, {}, { host: 'app.test', tls }))).toMatchObject({
      ok: true,
      detail: 'status 200',
    });
    const strict = { ...tls, verify: true };
    const { ok, detail } = await probeOnce(target(port, {}, { host: 'app.test', tls: strict }));
    expect([ok, detail]).toEqual([false, expect.stringContaining('certificate')]);
  });

  it('passes a TCP probe as soon as the connection is established', async () => {
    expect(await probeOnce(target(await rawServer(''), { protocol: 'tcp' }))).toMatchObject({
      ok: true,
      detail: 'connected',
    });
  });

  it.each([
    ['an invalid HTTP/2 host', { host: 'not a host' }, { http2: true }],
    ['an invalid gRPC host', { host: '::1', protocol: 'grpc' as const }, {}],
    ['the CONNECT method over HTTP/2', { method: 'CONNECT' }, { http2: true }],
  ])('fails the probe without throwing on %s', async (_what, health, rest) => {
    const port = await listen(createHttp2());
    expect((await probeOnce(target(port, health, rest))).ok).toBe(false);
  });

  it('probes an HTTP/2 pool over HTTP/2', async () => {
    const port = await listen(createHttp2((_request, response) => void response.writeHead(204).end()));
    expect(await probeOnce(target(port, { expectStatus: [204] }, { http2: true }))).toMatchObject({ ok: true });
  });

  it.each(['shop.Cart', 'a'.repeat(127), 'b'.repeat(128), 'c'.repeat(1_000)])(
    'encodes a path of any length as the gRPC service name (case %#)',
    async (service) => {
      let message = Buffer.alloc(0);
      const server = createHttp2();
      server.on('stream', (stream: ServerHttp2Stream) => {
        stream.on('data', (chunk: Buffer) => (message = Buffer.concat([message, chunk])));
        stream.on('end', () => {
          stream.respond({ ':status': 200 }, { waitForTrailers: true });
          stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
          stream.end(Buffer.from([0, 0, 0, 0, 2, 8, 1]));
        });
      });
      const sent = target(await listen(server), { protocol: 'grpc', path: `/${service}` });
      expect(await probeOnce(sent)).toMatchObject({ ok: true });
      expect(message.readUInt32BE(1)).toBe(message.length - 5);
      // Field 1, then its length as a varint, then the name.
      const [tag, low = 0, high = 0] = message.subarray(5);
      const [length, at] = low < 0x80 ? [low, 7] : [(low & 0x7f) | (high << 7), 8];
      expect([tag, length, message.subarray(at).toString()]).toEqual([0x0a, service.length, service]);
    },
  );

  it.each([
    [1, true, 'SERVING'],
    [2, false, 'NOT_SERVING'],
  ])('maps gRPC serving status %d to healthy: %s', async (serving, ok, detail) => {
    const server = createHttp2();
    server.on('stream', (stream: ServerHttp2Stream) => {
      stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      stream.end(Buffer.from([0, 0, 0, 0, 2, 8, serving]));
    });
    expect(await probeOnce(target(await listen(server), { protocol: 'grpc' }))).toMatchObject({ ok, detail });
  });
});

describe('prober', () => {
  function startProber(): { prober: Prober; opinions: Opinion[] } {
    const opinions: Opinion[] = [];
    const prober = new Prober({ onOpinion: (opinion) => opinions.push(opinion) });
    closers.push(() => prober.close());
    return { prober, opinions };
  }

  it('forms an opinion after the first probe, then applies the healthy and unhealthy thresholds', async () => {
    let status = 200;
    let probes = 0;
    const port = await listen(
      createHttp((_request, response) => {
        probes += 1;
        response.writeHead(status).end();
      }),
    );
    const { prober, opinions } = startProber();
    prober.setTargets([target(port, { unhealthyAfter: 3, intervalMs: 300 })]);
    expect(prober.settled).toBe(false);
    await waitFor('a first opinion', () => prober.settled);
    expect(opinions.map(({ ok }) => ok)).toEqual([true]);
    expect(probes).toBe(1);
    status = 503;
    const before = probes;
    await waitFor('down', () => opinions.length === 2);
    expect(opinions[1]).toMatchObject({ ok: false, detail: 'status 503' });
    expect(probes - before).toBeGreaterThanOrEqual(3);
    const whileDown = probes;
    status = 200;
    await waitFor('up again', () => opinions.at(-1)?.ok === true);
    expect(probes - whileDown).toBeGreaterThanOrEqual(HEALTH.healthyAfter);
  });

  it('reports a new failure reason only after it occurs twice in a row', async () => {
    const backend = { status: 503 };
    const server = createHttp((_request, response) => void response.writeHead(backend.status).end());
    const port = await listen(server);
    const reported: string[] = [];
    let probes = 0;
    const prober = new Prober({
      onOpinion: ({ detail }) => void reported.push(detail),
      onProbe: () => {
        probes += 1;
        if (probes < 10) backend.status = probes % 2 === 0 ? 503 : 500;
        else backend.status = 404;
      },
    });
    closers.push(() => prober.close());
    prober.setTargets([target(port, { intervalMs: 10, timeoutMs: 10_000 })]);
    await waitFor('the other reason', () => reported.length > 1);
    expect(reported).toEqual(['status 503', 'status 404']);
  });

  it('waits a full interval between the checks of a recovering backend', async () => {
    let probes = 0;
    const port = await listen(createHttp((_, response) => void response.writeHead(probes++ === 0 ? 503 : 200).end()));
    const { prober, opinions } = startProber();
    prober.setTargets([target(port, { intervalMs: 100, timeoutMs: 10_000, healthyAfter: 6 })]);
    await waitFor('up', () => opinions.length === 2);
    // Load cannot break a lower bound.
    expect(opinions[1]!.atMs - opinions[0]!.atMs).toBeGreaterThan(500);
  });

  it('ignores a single failed probe between successful ones', async () => {
    let probes = 0;
    const port = await listen(
      createHttp((_request, response) => {
        probes += 1;
        response.writeHead(probes % 3 === 2 ? 503 : 200).end();
      }),
    );
    const { prober, opinions } = startProber();
    prober.setTargets([target(port, { intervalMs: 10 })]);
    await waitFor('many probes', () => probes > 12);
    expect(opinions).toHaveLength(1);
  });

  it('probes a changed address immediately and forgets removed targets', async () => {
    const good = await rawServer('HTTP/1.1 200 OK\r\n\r\n');
    const bad = await rawServer('HTTP/1.1 500 No\r\n\r\n');
    const { prober, opinions } = startProber();
    prober.setTargets([target(good, { intervalMs: 60_000, unhealthyAfter: 1 })]);
    await waitFor('up', () => opinions.length === 1);
    prober.setTargets([target(bad, { intervalMs: 60_000, unhealthyAfter: 1 })]);
    // The opinion about the previous address does not carry over.
    expect([...prober.opinions()]).toEqual([]);
    expect(prober.settled).toBe(false);
    await waitFor('down at the new address', () => opinions.at(-1)?.ok === false);
    prober.setTargets([]);
    expect([...prober.opinions()]).toEqual([]);
    expect(prober.settled).toBe(true);
  });
});
