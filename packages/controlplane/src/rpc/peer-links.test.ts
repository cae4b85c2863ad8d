/** Tests links between nodes over real HTTP and HTTPS servers. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { TestAuthority } from '@flotilla/raft/testing';
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import type { ClusterHost } from '../host/cluster-host.ts';
import { CALL_FIELD, NodeIdentity } from './node-identity.ts';
import { PeerLinks } from './peer-links.ts';

async function startPair(authority?: TestAuthority) {
  const members = new Map<string, { api: string; callKey: string }>();
  const start = async (nodeId: string) => {
    const files = await authority?.issue(nodeId);
    const server = files === undefined ? createServer() : createTlsServer(files);
    server.on('request', (_request, response) => response.end());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const api = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const state = { members, meta: { logTimeMs: 0 } };
    const host = () => ({ nodeId, state, raft: { clusterId: 'test' } }) as unknown as ClusterHost;
    const identity = new NodeIdentity(host);
    members.set(nodeId, { api, callKey: identity.publicKey });
    const events: unknown[] = [];
    const log = { debug: () => undefined, error: () => void events.push('error') };
    const tls = () => (files === undefined ? null : { ca: [String(files.ca)] });
    const links = new PeerLinks({ nodeId, member: (id) => members.get(id), identity, tls, log });
    links.listen(server);
    const accepted: Duplex[] = [];
    server.on('upgrade', (_request, socket) => accepted.push(socket));
    const channel = links.channel<unknown>('test', {
      onOpen: (peer): void => void channel.send(peer, `from ${nodeId}`),
      onMessage: (_peer, message) => events.push(message),
      onClose: () => events.push('closed'),
    });
    channel.connect(['a', 'b']);
    onTestFinished(() => {
      channel.close();
      server.close();
    });
    return { api, host, channel, events, accepted };
  };
  const [a, b] = [await start('a'), await start('b')];
  await waitFor('the first messages', () => a.events.length + b.events.length === 2);
  return { a, b };
}

test.each(['HTTP', 'HTTPS'])('delivers messages in order over %s, and reopens after an overflow', async (protocol) => {
  const { a, b } = await startPair(protocol === 'HTTPS' ? await TestAuthority.create() : undefined);
  const messages = [{ counts: [1, 2] }, '€\n'.repeat(100_000), '?'];
  for (const message of messages) expect(a.channel.send('b', message)).toBe(true);
  await waitFor('the messages', () => b.events.length === 4);
  expect(b.events).toEqual(['from a', ...messages]);
  await waitFor('a round trip', () => a.channel.delayMs('b') > 0);

  while (b.channel.send('a', 'x'.repeat(1_000_000)));
  await waitFor('a new link', () => a.events.includes('closed') && a.events.at(-1) === 'from b');
});

test('replaces a link whose peer has stopped reading', async () => {
  const { a, b } = await startPair();
  b.accepted.at(-1)?.pause();
  await waitFor('a new link', () => a.channel.send('b', 1) && a.events.length === 3);
  expect(a.events).toEqual(['from b', 'closed', 'from b']);
});

test('refuses links without the signature of a member, and ignores offers of other protocols', async () => {
  const { a, b } = await startPair();
  const path = '/v1/links/test';
  const statusOf = async (fields: Record<string, string>) => {
    const headers = { connection: 'upgrade', upgrade: 'flotilla-link', ...fields };
    const [response] = await once(request(`http://${b.api}${path}`, { headers, agent: false }).end(), 'response');
    return (response as IncomingMessage).resume().statusCode;
  };
  const withOtherKey = new NodeIdentity(a.host).sign('b', { method: 'GET', path }, { role: 'admin', actor: '' });
  expect(await statusOf({})).toBe(403);
  expect(await statusOf({ [CALL_FIELD]: withOtherKey! })).toBe(403);
  expect(await statusOf({ upgrade: 'h2c' })).toBe(200);
  expect(b.events).toEqual(['from a']);
});
