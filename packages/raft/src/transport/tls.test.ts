/** Runs the transport conformance suite over mutual TLS, and tests which certificates are rejected. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { silentLogger } from '../driver/system.ts';
import { TestAuthority } from '../testing/certificates.ts';
import { startEndpoint, transportCases } from '../testing/transport-suite.ts';
import type { Endpoint, TransportSubject } from '../testing/transport-suite.ts';
import { replicaName } from '../core/conf-change.ts';
import type { TransportTls } from './options.ts';
import { TcpTransport } from './tcp-transport.ts';

let authority: TestAuthority;
const opened: TcpTransport[] = [];
const codes: string[] = [];

beforeAll(async () => {
  authority = await TestAuthority.create();
});

async function closeAll(): Promise<void> {
  await Promise.all(opened.splice(0).map((transport) => transport.close()));
}

afterEach(closeAll);
afterAll(closeAll);

async function create(replica: string, given?: TransportTls): ReturnType<TransportSubject['create']> {
  const tls = given ?? (await authority.issue(replicaName(replica)));
  const transport = new TcpTransport({
    listen: { host: '127.0.0.1', port: 0 },
    clusterName: 'test',
    clusterId: 'c1',
    replica,
    secret: '',
    tls,
    logger: { ...silentLogger, warn: (fields) => void codes.push(String((fields as { code?: string }).code)) },
  });
  opened.push(transport);
  await transport.listen();
  return { transport, address: { replica, host: '127.0.0.1', port: transport.port } };
}

describe('TLS', () => {
  test.each(transportCases(() => ({ create, destroy: closeAll })))('$name', async ({ run }) => {
    await expect(run()).resolves.toBeUndefined();
  });

  const node = (replica: string, tls?: TransportTls): Promise<Endpoint> =>
    startEndpoint({ create: () => create(replica, tls), destroy: closeAll }, replica);

  test('links to a peer without TLS only while plaintext is allowed', async () => {
    const secure = await node('n1#a');
    const listen = { host: '127.0.0.1', port: 0 };
    const transport = new TcpTransport({ listen, clusterName: 'test', clusterId: 'c1', replica: 'n2#b', secret: '' });
    opened.push(transport);
    await transport.listen();
    const address = { replica: 'n2#b', ...listen, port: transport.port };
    const plain = await startEndpoint({ create: async () => ({ transport, address }), destroy: closeAll }, 'n2#b');
    const own = secure.transport as TcpTransport;
    own.allowPlaintext(true);
    own.setPeers([plain.address]);
    transport.setPeers([secure.address]);
    await waitFor('both directions', () => own.contacts.some(({ reached, heard }) => reached && heard));

    own.allowPlaintext(false);
    const isFailing = ({ contacts }: TcpTransport): boolean => contacts.some(({ faults }) => faults.length > 0);
    await waitFor('both sides to fail to connect again', () => isFailing(own) && isFailing(transport));
    expect(own.contacts).toMatchObject([{ reached: false, heard: false }]);
  });

  test('rejects a certificate that names another node', async () => {
    codes.length = 0;
    const [a, b] = [await node('n1#a'), await node('n2#b', await authority.issue('n3'))];
    a.transport.setPeers([b.address]);
    b.transport.setPeers([a.address]);
    await waitFor('the refusal', () => codes.includes('BAD_CERTIFICATE'));
    expect([...a.links, ...b.links]).toEqual([]);
  });

  test('rejects a peer with another CA and still connects to the valid peers', async () => {
    codes.length = 0;
    const otherAuthority = await TestAuthority.create();
    const [a, b] = [await node('n1#a'), await node('n2#b', await otherAuthority.issue('n2'))];
    const c = await node('n3#c');
    a.transport.setPeers([b.address, c.address]);
    b.transport.setPeers([a.address]);
    c.transport.setPeers([a.address]);
    await waitFor('the links of the valid peers', () => a.links.includes('up n3#c') && c.links.includes('up n1#a'));
    expect(b.links).toEqual([]);
    expect(a.links).toEqual(['up n3#c']);
    expect(codes).toContain('BAD_CERTIFICATE');
  });

  test('rejects a certificate from an unknown CA on both outgoing and incoming connections', async () => {
    codes.length = 0;
    const { ca } = await authority.issue('n2');
    const { cert, key } = await (await TestAuthority.create()).issue('n2');
    const [a, b] = [await node('n1#a'), await node('n2#b', { ca, cert, key })];
    a.transport.setPeers([b.address]);
    await waitFor('the rejection of the server', () => codes.includes('BAD_CERTIFICATE'));
    a.transport.setPeers([]);
    codes.length = 0;
    b.transport.setPeers([a.address]);
    await waitFor('the rejection of the client', () => codes.includes('BAD_CERTIFICATE'));
    expect([...a.links, ...b.links]).toEqual([]);
  });

  test('uses renewed certificates for new connections and keeps the links that are still trusted', async () => {
    codes.length = 0;
    const next = await TestAuthority.create('next authority');
    const both = `${(await authority.issue('n1')).ca}\n${(await next.issue('n1')).ca}`;
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    a.transport.setPeers([b.address]);
    b.transport.setPeers([a.address]);
    await waitFor('both links', () => a.links.length + b.links.length === 2);
    for (const [name, { transport }] of Object.entries({ n1: a, n2: b }))
      (transport as TcpTransport).renewTls({ ...(await next.issue(name)), ca: both });
    const c = await node('n3#c', await next.issue('n3'));
    a.transport.setPeers([b.address, c.address]);
    c.transport.setPeers([a.address]);
    await waitFor(
      'a link to the peer that trusts only the new CA',
      () => a.links.includes('up n3#c') && c.links.length > 0,
    );
    expect([a.links, b.links, c.links]).toEqual([['up n2#b', 'up n3#c'], ['up n1#a'], ['up n1#a']]);
    expect(() => (a.transport as TcpTransport).renewTls({ ca: both, cert: 'junk', key: 'junk' })).toThrow();
    expect(codes).toEqual([]);
  });

  test('disconnects a peer of a removed CA whose certificate file also contains the remaining CA', async () => {
    const [old, next] = [await authority.issue('n2'), await (await TestAuthority.create('next')).issue('n1')];
    const ca = `${old.ca}\n${next.ca}`;
    const a = await node('n1#a', { ...next, ca });
    const b = await node('n2#b', { ...old, ca, cert: `${old.cert}\n${ca}` });
    a.transport.setPeers([b.address]);
    b.transport.setPeers([a.address]);
    await waitFor('both links', () => a.links.includes('up n2#b') && b.links.includes('up n1#a'));
    (a.transport as TcpTransport).renewTls(next);
    expect((a.transport as TcpTransport).contacts).toMatchObject([{ reached: false, heard: false }]);
  });

  test('connects peers that share any secret, and disconnects them when that secret is removed', async () => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    (a.transport as TcpTransport).renewSecrets(['new', 'old']);
    (b.transport as TcpTransport).renewSecrets(['old']);
    a.transport.setPeers([b.address]);
    b.transport.setPeers([a.address]);
    await waitFor('both links', () => a.links.includes('up n2#b') && b.links.includes('up n1#a'));
    (a.transport as TcpTransport).renewSecrets(['new']);
    await waitFor('the link to end', () => b.links.at(-1)?.startsWith('down'));
    expect((a.transport as TcpTransport).contacts).toMatchObject([{ reached: false, heard: false }]);
  });

  test.each(['secret', 'CA'])('keeps the links up through all phases of a rotation of the %s', async (kind) => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    const next = await TestAuthority.create('next authority');
    const members = await Promise.all(
      [a, b].map(async ({ transport }, at) => {
        const [old, fresh] = [await authority.issue(`n${at + 1}`), await next.issue(`n${at + 1}`)];
        return { transport: transport as TcpTransport, old, fresh, ca: `${old.ca}\n${fresh.ca}` };
      }),
    );
    for (const { transport, old, ca } of members) {
      transport.renewTls({ ...old, ca });
      transport.renewSecrets(['old', 'new']);
    }
    a.transport.setPeers([b.address]);
    b.transport.setPeers([a.address]);
    await waitFor('both links', () => a.links.includes('up n2#b') && b.links.includes('up n1#a'));
    for (const { transport, fresh, ca } of members) {
      if (kind === 'CA') transport.renewTls({ ...fresh, ca });
      else transport.renewSecrets(['new', 'old']);
      await waitFor('new connections', () => members.every((each) => !each.transport.contacts[0]?.isRenewing));
    }
    for (const { transport, fresh } of members) {
      if (kind === 'CA') transport.renewTls(fresh);
      else transport.renewSecrets(['new']);
      expect(transport.contacts).toMatchObject([{ reached: true, heard: true }]);
    }
  });

  test.each([
    ['secret', 'reached'],
    ['CA', 'reached'],
    ['CA', 'heard'],
  ] as const)('drops a peer whose %s is removed just before it would be %s', async (removed, direction) => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    const [own, peer] = [a.transport as TcpTransport, b.transport as TcpTransport];
    const next = await (await TestAuthority.create('next authority')).issue('n1');
    let isRemoved = false;
    (direction === 'heard' ? own : peer).screenPeers(({ channel }) => {
      if (isRemoved || channel !== 'control') return true;
      isRemoved = true;
      if (removed === 'CA') own.renewTls(next);
      else own.renewSecrets(['new']);
      return true;
    });
    own.setPeers([b.address]);
    peer.setPeers([a.address]);
    const dialer = direction === 'heard' ? peer : own;
    await waitFor('the end of the dial', () =>
      dialer.contacts.some(({ reached, faults }) => isRemoved && (reached || faults.length > 0)),
    );
    expect(own.contacts).toMatchObject([{ reached: false, heard: false }]);
  });

  test('does not continue with the previous CA on a connection from before a renewal', async () => {
    const a = await node('n1#a');
    const next = await (await TestAuthority.create('next authority')).issue('n1');
    const options = { ...(await authority.issue('n2')), servername: 'n1' };
    const socket = connect(a.address);
    await once(socket, 'connect');
    // Connections are accepted in order, so the first one was accepted when the second one has ended.
    await once(connect(a.address).end().resume(), 'close');
    (a.transport as TcpTransport).renewTls(next);
    const secured = connectTls({ ...options, socket });
    await expect(once(secured, 'secureConnect')).rejects.toThrow();
  });

  test('closes a connection that never starts the TLS handshake', async () => {
    const a = await node('n1#a');
    const socket = connect({ host: '127.0.0.1', port: a.address.port });
    const closed = once(socket, 'close');
    socket.on('error', () => undefined).resume();
    await expect(closed).resolves.toBeDefined();
  });
});
