/** Tests that a backend connection authenticated with NTLM or Negotiate is never shared with another client. */
import http from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { startProxy } from '../testing/http-fixture.ts';
import { http2Client, http2Get } from '../testing/http2-peers.ts';
import { rawClient, rawRequest } from '../testing/raw-tcp.ts';
import type { RawPeer } from '../testing/raw-tcp.ts';

const servers: http.Server[] = [];

afterEach(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

/** Starts a server that, like IIS, authenticates a whole connection after a challenge on that connection. */
async function startWindowsLike(
  users = new Map<Socket, string>(),
): Promise<{ port: number; users: Map<Socket, string> }> {
  const server = http.createServer(({ socket, headers }, response) => {
    const [scheme = '', token = ''] = (headers.authorization ?? '').split(' ');
    socket.once('close', () => users.delete(socket));
    if (scheme === 'Negotiate' || (token !== 'hello' && users.has(socket)))
      users.set(socket, token || (users.get(socket) ?? ''));
    else users.delete(socket);
    if (token === 'hello') users.set(socket, '');
    const user = users.get(socket) ?? '';
    const challenge = token === 'hello' ? 'NTLM challenge' : 'Basic realm="a", NTLM';
    if (user === '') response.writeHead(401, { 'WWW-Authenticate': challenge }).end('anonymous');
    else response.end(`you are ${user}`);
  });
  server.listen(0, '127.0.0.1');
  servers.push(server);
  await new Promise((resolve) => void server.once('listening', resolve));
  return { port: (server.address() as AddressInfo).port, users };
}

async function requestAs(client: RawPeer, authorization = ''): Promise<string> {
  const before = client.received.length;
  const line = authorization === '' ? '' : `Authorization: ${authorization}\r\n`;
  client.send(`GET / HTTP/1.1\r\nHost: a\r\n${line}\r\n`);
  const text = await client.until('a response', (received) => /anonymous|you are \w+/.test(received.slice(before)));
  return /anonymous|you are \w+/.exec(text.slice(before))?.[0] ?? '';
}

const ANONYMOUS = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';

test('keeps an NTLM login private to its client with several backends and other clients', async () => {
  const users = new Map<Socket, string>();
  const backends = [await startWindowsLike(users), await startWindowsLike(users)];
  const { port } = await startProxy(backends.map((backend) => backend.port));
  const alice = await rawClient(port);
  expect(await requestAs(alice)).toBe('anonymous');
  expect(await requestAs(alice, 'NTLM hello')).toBe('anonymous');
  expect(await rawRequest(port, ANONYMOUS)).toContain('anonymous');
  expect(await requestAs(alice, 'NTLM alice')).toBe('you are alice');
  for (let count = 0; count < 4; count++) expect(await rawRequest(port, ANONYMOUS)).toContain('anonymous');
  expect(await requestAs(alice)).toBe('you are alice');
  alice.socket.destroy();
  await waitFor('the end of her connection', () => ![...users.values()].includes('alice'));
});

test('keeps a Negotiate login private to its client over HTTP/1.1 and HTTP/2', async () => {
  const { port: backend } = await startWindowsLike();
  const { port } = await startProxy([backend]);
  const bob = await rawClient(port);
  expect(await requestAs(bob, 'Negotiate bob')).toBe('you are bob');
  expect(await rawRequest(port, ANONYMOUS)).toContain('anonymous');
  expect(await requestAs(bob)).toBe('you are bob');
  const session = await http2Client(port);
  expect((await http2Get(session, { ':path': '/', authorization: 'Negotiate carol' })).body).toBe('you are carol');
  session.destroy();
  expect(await rawRequest(port, ANONYMOUS)).toContain('anonymous');
  bob.socket.destroy();
});
