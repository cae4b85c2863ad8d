/** Tests of the filter chain: order, waiting, failures, header edits and access to the request body. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { FilterRequest, FilterResult } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import { filterEvents, PROTOCOLS, send, startApp } from '../testing/configured-proxy.ts';
import { rawClient, rawRequest } from '../testing/raw-tcp.ts';
import { scripted, startScripted } from '../testing/scripted-filters.ts';

const tracing = (name: string, result?: FilterResult) =>
  scripted({
    onRequest(request) {
      request.headers.append('X-Order', name);
      return result;
    },
    onResponse: (_, response) => response.headers.append('X-Order', name),
  });

const waiting = () => scripted({ onRequest: () => nextTurn(undefined) });

const editing = (edit: (request: FilterRequest) => void) => ({
  onRequest(request: FilterRequest): undefined {
    edit(request);
  },
});

function fail(): never {
  throw new Error('planned failure');
}

describe.each(PROTOCOLS)('over %s', (protocol) => {
  test('runs the filters of the listener, then those of the route, and their response hooks in reverse', async () => {
    const skipped = { ...tracing('x'), when: { method: 'PUT' } };
    const routes = [{ pool: 'app', filters: [waiting(), skipped, tracing('b'), tracing('c')] }];
    const { app, port } = await startScripted({ filters: [tracing('a')], routes });
    expect((await send(port, '/', { protocol })).headers['x-order']).toBe('c, b, a');
    expect(app.seen[0]?.headers['x-order']).toBe('a, b, c');
  });

  test('passes generated responses through all response hooks, also of filters that the request did not reach', async () => {
    const routes = [
      { match: { path: '/denied' }, pool: 'app', filters: [tracing('b', { status: 403 }), tracing('c')] },
      { match: { path: '/moved' }, redirect: { path: '/' } },
    ];
    const { app, port } = await startScripted({ filters: [tracing('a')], routes });
    const responses = await Promise.all(['/denied', '/moved', '/none'].map((path) => send(port, path, { protocol })));
    expect(responses.map(({ status, headers }) => `${status} ${headers['x-order']}`)).toEqual([
      '403 c, b, a',
      '308 a',
      '503 a',
    ]);
    expect(app.seen).toEqual([]);
  });

  test.each([
    ['throws', { onRequest: fail }],
    ['rejects', { onRequest: () => nextTurn().then(fail) }],
    ['returns false', { onRequest: () => false as never }],
    ['returns an invalid status', { onRequest: () => ({ status: 101 }) }],
    ['injects a header line', editing((request) => request.headers.set('a', 'b\r\nc: d'))],
    ['changes the framing', editing((request) => request.headers.remove('Content_Length'))],
    ['sets a target with a space', editing((request) => request.setTarget('/a b'))],
  ])('responds with 500 and forwards nothing if a filter %s', async (_, hooks) => {
    const { app, port } = await startScripted({ filters: [tracing('a'), scripted(hooks)] });
    const headers = { 'x-flotilla-error': 'filter-failed', 'x-order': 'a' };
    expect(await send(port, '/', { protocol })).toMatchObject({ status: 500, headers });
    expect(app.seen).toEqual([]);
  });

  test("withholds the backend's response if a response hook throws or is asynchronous", async () => {
    for (const onResponse of [fail, (async () => {}) as () => void]) {
      const { proxy, port } = await startScripted({ filters: [tracing('a'), scripted({ onResponse })] });
      expect(await send(port, '/', { protocol })).toMatchObject({ status: 500, headers: { 'x-order': 'a' } });
      expect(filterEvents(proxy, 'plugin:scripted')).toMatchObject({ failed: 1 });
    }
  });

  test('holds a large upload while a filter waits, and forwards it unchanged', async () => {
    const body = Buffer.alloc(3_000_000, 'upload');
    const { app, port } = await startScripted({ filters: [waiting(), waiting()] });
    expect((await send(port, '/', { protocol, method: 'POST', body })).status).toBe(200);
    expect(app.seen[0]?.body.equals(body)).toBe(true);
  });

  test('gives a filter a copy of the body up to its limit, and forwards the body in any case', async () => {
    const reader = scripted({
      async onRequest(request) {
        const body = await request.readBody(500_000);
        request.headers.set('X-Read', body === null ? 'none' : `${body.length} ${body.includes(0x0d)}`);
        return undefined;
      },
    });
    const { app, port } = await startScripted({ filters: [waiting(), reader] });
    const framings = protocol === 'HTTP/2' ? [{}] : [{}, { 'transfer-encoding': 'chunked' }];
    for (const headers of framings)
      for (const [size, read] of [
        [0, '0 false'],
        [500_000, '500000 false'],
        [500_001, 'none'],
      ] as const) {
        await send(port, '/', { protocol, method: 'POST', headers, body: Buffer.alloc(size, 'a') });
        expect([app.seen.at(-1)?.headers['x-read'], app.seen.at(-1)?.body.length]).toEqual([read, size]);
      }
  });

  test('ends a request whose filter never returns, aborts its signal, and ignores its late result', async () => {
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const events: string[] = [];
    const stuck = scripted({
      onRequest({ signal }) {
        signal.addEventListener('abort', () => events.push('aborted'));
        events.push('waiting');
        return promise;
      },
      onComplete: () => void events.push('complete'),
    });
    const { app, proxy, port } = await startScripted({ filters: [stuck] });
    const response = send(port, '/', { protocol });
    await waitFor('the filter', () => events.length > 0);
    proxy.aheadMs = 61_000;
    expect(await response).toMatchObject({ status: 504, headers: { 'x-flotilla-error': 'filter-timeout' } });
    resolve(undefined);
    await send(port, '/next', { protocol });
    expect(events.slice(0, 3)).toEqual(['waiting', 'aborted', 'complete']);
    expect(app.seen.map(({ url }) => url)).toEqual(['/next']);
  });

  test('replaces every spelling of a header, the headers of the proxy and the target', async () => {
    const editor = scripted({
      onRequest(request) {
        request.headers.set('X-User', 'ann');
        request.headers.set('Host', 'inner');
        request.headers.remove('X-Forwarded-For');
        request.setTarget(`/v2${request.target}`);
        return undefined;
      },
    });
    const { app, port } = await startScripted({ filters: [editor] });
    await send(port, '/a?b', { protocol, headers: { x_user: 'root', 'x-user': 'root' } });
    const { url, headers } = app.seen[0]!;
    expect([url, headers.host, headers['x-user']]).toEqual(['/v2/a?b', 'inner', 'ann']);
    expect(Object.keys(headers).filter((name) => ['x_user', 'x-forwarded-for'].includes(name))).toEqual([]);
  });
});

test('keeps pipelined requests in order and apart while their filters wait', async () => {
  const seen: FilterRequest[] = [];
  const echo = scripted({
    async onRequest(request) {
      seen.push(request);
      await nextTurn();
      return request.path === '/2' ? { status: 200, body: 'local' } : undefined;
    },
  });
  const { port } = await startScripted({ filters: [echo] }, ({ url }, response) => void response.end(`[${url}]`));
  const get = (n: number, more = ''): string => `GET /${n} HTTP/1.1\r\nHost: a\r\nX-N: ${n}\r\n${more}\r\n`;
  const responses = await rawRequest(port, get(1) + get(2) + get(3, 'Connection: close\r\n'));
  expect(responses.match(/\[.*\]|local/g)).toEqual(['[/1]', 'local', '[/3]']);
  expect(seen.map(({ headers }) => headers.get('x-n'))).toEqual(['1', '2', '3']);
});

test('sends 100 (Continue) itself only if a filter waits for the body', async () => {
  const reader = scripted({ onRequest: (request) => request.readBody(100).then(() => undefined) });
  const routes = [
    { match: { path: '/read' }, pool: 'app', filters: [reader] },
    { pool: 'app', filters: [waiting(), tracing('a', { status: 401 })] },
  ];
  const { app, port } = await startScripted({ routes });
  const head = (path: string): string =>
    `POST ${path} HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\nConnection: close\r\n\r\n`;
  expect(await rawRequest(port, head('/denied'))).toMatch(/^HTTP\/1.1 401/);
  const client = await rawClient(port);
  client.send(head('/read'));
  await client.contains('100 Continue');
  client.send('hi');
  expect((await client.toEnd()).match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 100', 'HTTP/1.1 200']);
  client.socket.destroy();
  expect([app.seen[0]?.body.toString(), app.seen[0]?.headers.expect]).toEqual(['hi', undefined]);
});

test('removes a trailer that arrived while an earlier filter was waiting', async () => {
  const remover = scripted(editing((request) => request.headers.remove('X-User')));
  const trailers: unknown[] = [];
  const { port } = await startScripted({ filters: [waiting(), remover] }, (request, response) => {
    trailers.push(request.trailers);
    response.end();
  });
  const head = 'POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n';
  await rawRequest(port, `${head}1\r\na\r\n0\r\nX-User: root\r\nX-Sum: 1\r\n\r\n`);
  expect(trailers).toEqual([{ 'x-sum': '1' }]);
});

test('lets filters edit the 101 response of an upgrade, and opens no tunnel if one fails', async () => {
  const routes = [
    { pool: 'app', filters: [tracing('a'), { ...scripted({ onResponse: fail }), when: { path: '/fail' } }] },
  ];
  const { app, port } = await startScripted({ routes });
  app.server.on('upgrade', (_, socket) =>
    socket
      .on('error', () => {})
      .end('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\ndata'),
  );
  const upgrade = (path: string): Promise<string> =>
    rawRequest(port, `GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: Upgrade, close\r\nUpgrade: websocket\r\n\r\n`);
  expect(await upgrade('/')).toMatch(/^HTTP\/1.1 101 [^]*X-Order: a\r\n\r\ndata$/);
  expect(await upgrade('/fail')).toMatch(/^HTTP\/1.1 500 [^]*"status":500}}\n$/);
});

test("keeps a route's own headers unless a filter replaces them, and never restores cookies that it removes", async () => {
  const editor = scripted({
    onRequest({ headers }) {
      headers.remove('Authorization');
      headers.set('X-User', 'ann');
      headers.set('Cookie', 'rest=1');
      return undefined;
    },
  });
  const headers = { set: { Authorization: 'internal', 'X-User': 'guest' }, remove: ['Cookie'] };
  const { app, port } = await startScripted({ routes: [{ pool: 'app', headers, filters: [editor] }] });
  await send(port, '/', { headers: { authorization: 'client', cookie: 'session=1; rest=1' } });
  const { authorization, cookie, 'x-user': user } = app.seen[0]!.headers;
  expect([authorization, user, cookie]).toEqual(['internal', 'ann', undefined]);
});

test('completes a waiting filter when its client disconnects', async () => {
  const events: string[] = [];
  const reader = scripted({
    async onRequest(request) {
      events.push('waiting');
      events.push(`body ${await request.readBody(100)}`);
      return undefined;
    },
    onComplete: () => void events.push('complete'),
  });
  const { app, port } = await startScripted({ filters: [reader] });
  const client = await rawClient(port);
  client.send('POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\npart');
  await waitFor('the filter', () => events.length > 0);
  client.socket.resetAndDestroy();
  await waitFor('the end of the request', () => events.length === 3);
  expect([events, app.seen]).toEqual([['waiting', 'complete', 'body null'], []]);
});

test('closes a filter that has been idle, and creates it again', async () => {
  const events: string[] = [];
  const counted = scripted(() => {
    events.push('create');
    return { onComplete() {}, close: () => void events.push('close') };
  });
  const { proxy, port } = await startScripted({ filters: [counted] });
  await send(port, '/');
  await send(port, '/');
  proxy.aheadMs = 700_000;
  await waitFor('the filter to close', () => events.includes('close'));
  await send(port, '/');
  expect(events).toEqual(['create', 'close', 'create']);
});

test('sends subrequests over pooled connections, and rejects responses that are late, long or missing', async () => {
  const other = await startApp(({ url }, response) => {
    if (url === '/reset') response.destroy();
    else if (url !== '/late') response.setHeader('X-From', 'other').end('x'.repeat(url === '/long' ? 11 : 10));
  });
  let connections = 0;
  other.server.on('connection', () => connections++);
  const caller = scripted((services) => ({
    onRequest: ({ target }) =>
      services
        .subrequest('other', {
          method: 'POST',
          target,
          body: Buffer.from('hi'),
          maxBodyBytes: 10,
          timeoutMs: target === '/late' ? 20 : 60_000,
        })
        .catch((error: Error) => ({ status: 502, body: error.message })),
  }));
  const { port } = await startScripted({ filters: [{ ...caller, pools: ['other'] }] }, undefined, {
    other: other.port,
  });
  expect(await send(port, '/a')).toMatchObject({ status: 200, text: 'x'.repeat(10), headers: { 'x-from': 'other' } });
  expect(other.seen[0]?.body.toString()).toBe('hi');
  for (let count = 0; count < 9; count++) await send(port, '/a');
  expect(connections).toBeLessThan(10);
  expect((await send(port, '/long')).text).toMatch(/response-too-large$/);
  expect((await send(port, '/late')).text).toMatch(/upstream-timeout$/);
  expect((await send(port, '/reset')).text).toMatch(/upstream-reset$/);
  expect(other.seen.filter(({ url }) => url === '/reset')).toHaveLength(1);
});
