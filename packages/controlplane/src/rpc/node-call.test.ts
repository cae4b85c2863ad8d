/** Tests which servers get the join token of a node that has no TLS. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { callJoinAddress } from './node-call.ts';

/** Returns the Authorization headers that the server has received. */
async function joinThrough(respond: RequestListener): Promise<string[]> {
  const tokens: string[] = [];
  const server = createServer((request, response) => {
    if (request.headers.authorization !== undefined) tokens.push(request.headers.authorization);
    respond(request, response);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const api = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  await Promise.allSettled([
    callJoinAddress({ api, method: 'POST', path: '/v1/members', tls: null, body: { id: 'n2' } }, 'secret'),
  ]);
  return tokens;
}

it('sends the join token to an API without TLS', async () => {
  expect(await joinThrough((_, response) => response.end('{"live":true}'))).toEqual(['Bearer secret']);
});

it.each<[string, RequestListener]>([
  ['closes the connection, as a TLS port does', ({ socket }) => socket.destroy()],
  ['is a proxy', (_, response) => response.writeHead(503).end('{"error":{"code":"no-backend","status":503}}')],
  ['is another application', (_, response) => response.end('{}')],
])('sends no join token to a server that %s', async (_, respond) => {
  expect(await joinThrough(respond)).toEqual([]);
});
