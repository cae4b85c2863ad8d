/** Tests that commands send a token unencrypted only to addresses that the user has chosen for that. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { addSpareServers } from '../commands/operations/deploy/spare-servers.ts';
import { serveNothing, serveResets } from '../testing/stub-api.ts';
import { apiCommand, apiContext } from './api-command.ts';
import { quickRead } from './quick-read.ts';

/** Starts an API without TLS. Its IPv4-mapped address reaches loopback, but counts as that of another machine. */
async function plainNode() {
  const tokens: string[] = [];
  const server = createServer(({ headers: { authorization } }, response) => {
    if (authorization !== undefined) tokens.push(authorization);
    response.end(JSON.stringify({ live: true, node: { incarnation: 'one' } }));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  return { tokens, local: `127.0.0.1:${port}`, remote: `[::ffff:7f00:1]:${port}` };
}

function contextFor(server: string) {
  const args = ['--server', server, '--token', 'secret', '--retry-for', '0'];
  return apiContext(apiCommand('status', '').parse(args, { from: 'user' }));
}

it('sends no token to a bare remote address without TLS, and names the URL that would allow it', async () => {
  const { tokens, remote } = await plainNode();
  await expect(contextFor(remote).client.get('GET /v1/status')).rejects.toThrow(`try http://${remote} if`);
  expect(tokens).toEqual([]);
});

it('sends the token to an http:// address and to a bare loopback address', async () => {
  const { tokens, local, remote } = await plainNode();
  for (const server of [`http://${remote}`, local]) await contextFor(server).client.get('GET /v1/status');
  expect(tokens).toEqual(['Bearer secret', 'Bearer secret']);
});

it('uses TLS for a bare loopback address if a CA is set, but not for the default addresses', () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-ca-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const ca = join(directory, 'ca.pem');
  writeFileSync(ca, CERTIFICATE_ONE.certPem);
  const serversFor = (...args: string[]) => {
    const command = apiCommand('status', '').parse([...args, '--ca', ca, '--token', 'secret'], { from: 'user' });
    return apiContext(command, () => null).servers.map(({ origin }) => origin);
  };
  expect(serversFor('--server', '127.0.0.1')).toEqual(['https://127.0.0.1:7400']);
  expect(serversFor()).toEqual([7400, 7401, 7402, 7403].map((port) => `http://127.0.0.1:${port}`));
});

it('sends no token to the remote address that a member without TLS advertises', async () => {
  const [named, member] = [await plainNode(), await plainNode()];
  await contextFor(`http://${named.remote}`).clientOf(member.remote).text('/metrics');
  const context = contextFor(`http://${await serveResets()}`);
  await addSpareServers(context, [{ api: member.remote, alive: true, witness: false, incarnation: 'one' }]);
  await expect(context.client.get('GET /v1/status')).rejects.toThrow('no server is reachable');
  expect(member.tokens).toEqual([]);
});

it('keeps the scheme of each address while it tries several in parallel', async () => {
  const [encrypted, last] = [await plainNode(), await plainNode()];
  const context = contextFor(`${await serveNothing()},https://${encrypted.local},${last.local}`);
  await quickRead(context, (client) => client.once('GET /v1/status'), 10_000);
  expect([encrypted.tokens, last.tokens]).toEqual([[], ['Bearer secret']]);
});
