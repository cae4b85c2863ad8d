/** Tests upgrades whose request has a body, such as that of `docker exec`. */
import { expect, test } from 'vitest';
import { CLOSE, get, proxyRequest, startFixture } from '../../testing/http-fixture.ts';
import { rawClient, rawRequest } from '../../testing/raw-tcp.ts';

const UPGRADE = 'Connection: Upgrade\r\nUpgrade: tcp\r\n';
const POST = `POST / HTTP/1.1\r\nHost: a\r\n${UPGRADE}`;
const BODIES = [
  { field: 'Content-Length: 4', first: '{{', rest: '}}' },
  { field: 'Transfer-Encoding: chunked', first: '2\r\n{{\r\n', rest: '2\r\n}}\r\n0\r\n\r\n' },
];

test.each(BODIES.flatMap((body) => ['before', 'after'].map((when) => ({ ...body, when }))))(
  'opens a tunnel if the 101 comes $when the end of a body with $field',
  async ({ field, first, rest, when }) => {
    const { backend, port } = await startFixture(() => null);
    const client = await rawClient(port);
    client.send(`${POST}${field}\r\n\r\n${first}${when === 'after' ? `${rest}input` : ''}`);
    const peer = await backend.peer();
    expect(await peer.contains(when === 'after' ? rest : first)).toContain(UPGRADE);
    expect(peer.received).not.toContain('input');
    peer.send(`HTTP/1.1 101 UPGRADED\r\n${UPGRADE}\r\noutput`);
    expect(await client.contains('output')).toMatch(/^HTTP\/1\.1 101 /);
    client.socket.end(when === 'after' ? '' : `${rest}input`);
    expect(await peer.toEnd()).toContain(`\r\n\r\n${first}${rest}input`);
    await client.toEnd();
    expect(client.error).toBe(null);
  },
);

test('treats what follows the body as a request if the backend declines the upgrade', async () => {
  const { backend, port } = await startFixture();
  await rawRequest(port, `${POST}Content-Length: 2\r\n\r\n{}${get()}`);
  expect(backend.received.match(/X-Forwarded-For/g)).toHaveLength(2);
});

test('drops the offer of a WebSocket handshake that has a body', async () => {
  const { sent } = await proxyRequest(`${POST.replace('tcp', 'websocket')}${CLOSE}Content-Length: 2\r\n\r\n{}`);
  expect(sent).toMatch(/^POST /);
  expect(sent).not.toContain('Upgrade');
});
