/** Tests that the client fails over, waits for a leader, and retries a write only if it cannot have taken effect. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { ApiClient } from './api-client.ts';
import { ApiError, UnknownOutcomeError, UnreachableError } from './errors.ts';
import { parseServers } from './servers.ts';

type Handler = (request: IncomingMessage, response: ServerResponse) => void;

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) {
    server.close();
    server.closeAllConnections();
  }
});

/** Starts a server that responds to `/live` like a node and passes all other requests to `handler`. */
const serve = (handler: Handler): Promise<string> =>
  listen((request, response) => (request.url === '/live' ? respond(200, { live: true }) : handler)(request, response));

async function listen(handler: Handler): Promise<string> {
  const server = createServer(handler);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const client = (list: readonly string[], retryForMs = 0): ApiClient =>
  new ApiClient({ servers: parseServers(list.join(',')), token: 'secret', retryForMs });

const respond =
  (status: number, body: object, headers: Record<string, string> = {}): Handler =>
  (_request, response) =>
    response.writeHead(status, { 'content-type': 'application/json', ...headers }).end(JSON.stringify(body));

const refuse = (code: string): Handler =>
  respond(503, { error: { code, message: code, hint: 'wait', retry: 'after' } });
const CLOSED_PORT = '127.0.0.1:9';

describe('reads', () => {
  it('fails over to the next server and tries the working one first next time', async () => {
    let requests = 0;
    const good = await serve((request, response) => {
      requests += 1;
      respond(200, { n: requests, auth: request.headers.authorization }, { etag: '"17"' })(request, response);
    });
    let failures = 0;
    const broken = await serve((request) => {
      failures += 1;
      request.socket.destroy();
    });
    const api = client([CLOSED_PORT, broken, good]);
    const first = await api.call('GET /v1/config');
    expect(first.revision).toBe('17');
    expect(first.body).toMatchObject({ auth: 'Bearer secret' });
    expect(await api.get('GET /v1/config')).toMatchObject({ n: 2 });
    expect(failures).toBe(1);
  });

  it('lists the servers it tried when none is reachable', async () => {
    const error = await client([CLOSED_PORT])
      .get('GET /v1/status')
      .catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(UnreachableError);
    expect((error as Error).message).toContain(CLOSED_PORT);
  });
});

describe('writes', () => {
  const write = [
    'PATCH /v1/pools/:pool/backends/:name',
    { params: { pool: 'api', name: 'b1' }, body: { weight: 1 } },
  ] as const;

  it('sends the method, path and query of a write and of its dry run', async () => {
    const requests: string[] = [];
    const server = await serve((request, response) => {
      requests.push(`${request.method} ${request.url}`);
      respond(200, { revision: 4 })(request, response);
    });
    await client([server]).call(...write);
    await client([server]).dryRun('PUT /v1/config', { query: { force: true }, yaml: '{}' });
    expect(requests).toEqual(['PATCH /v1/pools/api/backends/b1', 'PUT /v1/config?dryRun=true&force=true']);
  });

  it('sends a write to the next server if the first has no quorum', async () => {
    const isolated = await serve(refuse('NO_QUORUM'));
    const good = await serve(respond(200, { revision: 5 }));
    expect((await client([isolated, good]).call(...write)).body.revision).toBe(5);
  });

  it('retries a write until a leader is elected', async () => {
    let requests = 0;
    const electing = await serve((request, response) => {
      requests += 1;
      (requests < 3 ? refuse('NO_LEADER') : respond(200, { revision: 6 }))(request, response);
    });
    expect((await client([electing], 5_000).call(...write)).body.revision).toBe(6);
    expect(requests).toBe(3);
  });

  it('throws the last API error when it gives up', async () => {
    const isolated = await serve(refuse('NO_QUORUM'));
    const error = await client([isolated])
      .call(...write)
      .catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(ApiError);
    expect(error).toMatchObject({ code: 'NO_QUORUM', status: 503, hint: 'wait' });
  });

  it('does not retry a write that may have reached the server', async () => {
    let second = 0;
    const disconnecting = await serve((request) => request.socket.destroy());
    const other = await serve((request, response) => {
      second += 1;
      respond(200, { revision: 7 })(request, response);
    });
    const error = await client([disconnecting, other], 1_000)
      .call(...write)
      .catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(UnknownOutcomeError);
    expect((error as Error).message).toContain('may have been applied');
    expect(second).toBe(0);
  });

  it('does not send a write to a server that is not a Flotilla node', async () => {
    const changes: string[] = [];
    const unrelated = await listen((request, response) => {
      if (request.method !== 'GET') changes.push(request.url ?? '');
      respond(200, { backend: 'b1', path: request.url })(request, response);
    });
    await expect(client([unrelated]).call(...write)).rejects.toThrow(`${unrelated}: is not the API of a Flotilla node`);
    const good = await serve(respond(200, { revision: 8 }));
    expect((await client([unrelated, good]).call(...write)).body.revision).toBe(8);
    expect(changes).toEqual([]);
  });

  it('reports an https URL that points to a plain HTTP server', async () => {
    const plain = await serve(respond(200, { revision: 9 }));
    await expect(client([`https://${plain}`]).call(...write)).rejects.toThrow('does not use TLS; try http://');
  });
});

it('parses server-sent events that span chunk boundaries', async () => {
  const parts = ['id: 1\nevent: config\nda', 'ta: {"a":1}\n\n: comment\n\nid: 2\ndata: x\n', '\nid: 3\n: idle\n\n'];
  const requests: unknown[] = [];
  const server = await serve((request, response) => {
    requests.push(request.headers['last-event-id']);
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    for (const part of parts) response.write(part);
    response.end();
  });
  const { signal } = new AbortController();
  const events = await Array.fromAsync(client([server]).events('/v1/watch', signal, '0.1.ab'));
  expect(requests).toContain('0.1.ab');
  expect(events).toEqual([
    { id: '1', event: 'config', data: '{"a":1}' },
    { id: '2', event: 'message', data: 'x' },
    { id: '3', event: 'message', data: '' },
  ]);
});

describe('servers that are not the API', () => {
  const proxyError = respond(503, { error: { code: 'no-backend', status: 503 } });

  it.each([
    ['the 503 of a proxy', proxyError],
    ['an error of another API', respond(403, { error: { code: 'FORBIDDEN', message: 'no' } })],
    ['a redirect', respond(307, { live: true }, { location: '/elsewhere' })],
  ])('sends no token to a server that responds to /live with %s', async (_, handler) => {
    const received: unknown[] = [];
    const server = await listen((request, response) => {
      received.push([request.url, request.headers.authorization]);
      handler(request, response);
    });
    await expect(client([server]).get('GET /v1/status')).rejects.toThrow('is not the API of a Flotilla node');
    expect(received).toEqual([['/live', undefined]]);
  });

  it('repeats a read but not a write after the 503 of a proxy in front of a node', async () => {
    const list = [await serve(proxyError), await serve(respond(200, { revision: 1 }))];
    expect(await client(list).get('GET /v1/config')).toEqual({ revision: 1 });
    await expect(client(list).call('DELETE /v1/rotation')).rejects.toMatchObject({ status: 503 });
  });
});

it('reports the remedy of a node that refuses the host name', async () => {
  const server = await listen(respond(403, { error: { code: 'FORBIDDEN', hint: 'Use its address.', retry: 'no' } }));
  await expect(client([server]).get('GET /v1/status')).rejects.toMatchObject({ hint: 'Use its address.' });
});

it('names both ways of upgrading if the node lacks a route, but not if it lacks a resource', async () => {
  const notFound = (message: string) => serve(respond(404, { error: { code: 'NOT_FOUND', message, retry: 'no' } }));
  const [old, current] = [
    client([await notFound('there is nothing at /v1/apps/')]),
    client([await notFound('no app')]),
  ];
  const read = (api: ApiClient, name: string) => api.get('GET /v1/apps/:name', { params: { name } });
  await expect(read(old, 'shop')).rejects.toThrow(/without GET \/v1\/apps\/:name.* first.* stop all nodes/);
  await expect(read(old, '')).rejects.toBeInstanceOf(ApiError);
  await expect(read(current, 'shop')).rejects.toBeInstanceOf(ApiError);
});

it('tries each token once after a 401, ending with the one that was last accepted', async () => {
  let [tokens, loaded] = [['new', 'old'], 'old'];
  const seen: string[] = [];
  const server = await serve((request, response) => {
    seen.push(request.headers.authorization!.replace('Bearer ', ''));
    respond(seen.at(-1) === loaded ? 200 : 401, {})(request, response);
  });
  const api = new ApiClient({ servers: parseServers(server), token: () => tokens });
  await api.call('DELETE /v1/rotation');
  tokens = ['newer'];
  await Array.fromAsync(api.events('/v1/watch', new AbortController().signal));
  loaded = 'another';
  await expect(api.call('DELETE /v1/rotation')).rejects.toMatchObject({ status: 401 });
  expect(seen).toEqual(['new', 'old', 'newer', 'old', 'newer', 'old']);
});
