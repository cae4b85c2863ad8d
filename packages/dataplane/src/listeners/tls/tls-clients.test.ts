/** Tests client certificates on real proxy threads, with every I/O implementation. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { Duplex } from 'node:stream';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { TestAuthority } from '../../testing/certificates.ts';
import { configuredSnapshot } from '../../testing/configured-proxy.ts';
import { describeEachIo } from '../../testing/each-io.ts';
import { RawPeer } from '../../testing/raw-tcp.ts';
import { type Dial, get, presenting, root, TARGETS, TlsSite } from '../../testing/tls-site.ts';

const other = await TestAuthority.create('other');
const [team, otherTeam] = [await root.issueAuthority('team'), await root.issueAuthority('other team')];
const alice = await root.issue('user-alice');
const UNTRUSTED = {
  'no certificate': {},
  'another CA': presenting(await other.issue('user-mallory')),
  'a CA of the same name': presenting(await (await TestAuthority.create('root')).issue('user-mallory')),
  'an expired certificate': presenting(await root.issue('user-mallory', undefined, new Date('2021-01-01'))),
};

async function chainFrom(issuer: TestAuthority) {
  const { certPem, keyPem } = await issuer.issue('user-bob');
  return presenting({ certPem: `${certPem}\n${issuer.certPem}`, keyPem });
}

describeEachIo((io) => {
  test('forwards the fingerprint and subject of a client certificate', async () => {
    const site = await TlsSite.start(io, { clientCa: 'corp' });
    const fingerprint = new X509Certificate(alice.certPem).fingerprint256.replaceAll(':', '').toLowerCase();
    expect(await get(await site.dial(presenting(alice)))).toContain(
      `: Hash=${fingerprint};Subject="CN=user-alice"\r\n`,
    );
  });

  test('shows routes and filters the verified certificate instead of the header that a client sends', async () => {
    const isAlice = { headerRegex: { 'x-forwarded-client-cert': 'CN=user-alice' } };
    const { listeners } = configuredSnapshot({
      routes: [
        { match: { path: '/route', ...isAlice }, respond: { status: 200 } },
        { match: { path: '/filter' }, filters: [{ type: 'deny', when: { not: [isAlice] } }], respond: { status: 200 } },
        { respond: { status: 403 } },
      ],
    });
    const listener = { routes: listeners[0]!.routes };
    const site = await TlsSite.start(io, { clientCa: 'corp', clientAuth: 'optional', listener });
    async function status(path: string, client: Dial, fields: string): Promise<string> {
      const peer = new RawPeer(await site.dial(client));
      peer.send(`GET ${path} HTTP/1.1\r\nHost: one.example.com\r\n${fields}\r\n`);
      return (await peer.until('a response', (received) => received.includes('\r\n'))).slice(9, 12);
    }
    for (const path of ['/route', '/filter']) {
      expect(await status(path, presenting(alice), ''), path).toBe('200');
      expect(await status(path, presenting(alice), 'X_Forwarded_Client_Cert: other\r\n'), path).toBe('200');
      expect(await status(path, {}, 'X-Forwarded-Client-Cert: CN=user-alice\r\n'), path).toBe('403');
    }
  });

  test('serves no further request after a response during which the client CA was replaced', async () => {
    const responses: ServerResponse[] = [];
    const backend = createServer((_request, response) => {
      if (responses.push(response) === 1) response.write('begun');
      else response.end();
    });
    await once(backend.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void backend.close());
    const settings = { clientCa: 'corp', backendPort: (backend.address() as AddressInfo).port };
    const site = await TlsSite.start(io, settings);
    const peer = new RawPeer(await site.dial(presenting(alice)));
    peer.send('GET / HTTP/1.1\r\nHost: one.example.com\r\n\r\n'.repeat(2));
    await peer.until('the first bytes', (received) => received.includes('begun'));
    await site.apply({ ...settings, put: [{ name: 'corp', certPem: other.certPem, keyPem: '' }] });
    responses[0]!.end('finished');
    expect(await peer.toEnd()).toContain('finished');
    expect(responses.length).toBe(1);
  });

  describe.each(TARGETS)('$protocol, $maxVersion', (target) => {
    test.each([
      ['require', 'refused'],
      ['optional', 'full'],
    ] as const)('gives only a trusted certificate an identity if clientAuth is %s', async (clientAuth, expected) => {
      const site = await TlsSite.start(io, { clientCa: 'corp', clientAuth });
      expect(await site.outcome({ ...target, ...presenting(alice) })).toBe('full as user-alice');
      expect(await site.outcome({ ...target, ...(await chainFrom(team)) })).toBe('full as user-bob');
      for (const [kind, client] of Object.entries(UNTRUSTED))
        expect(await site.outcome({ ...target, ...client }), kind).toBe(expected);
    });

    test('trusts an intermediate CA without its root, for any server name and number of key pairs', async () => {
      const put = [{ name: 'corp', certPem: team.certPem, keyPem: '' }];
      const site = await TlsSite.start(io, { clientCa: 'corp', certificates: ['one', 'two', 'rsa'], put });
      const clients = [await chainFrom(team), await chainFrom(otherTeam), presenting(alice)];
      for (const servername of ['', 'deep.two.example.com', 'two.example.com']) {
        const outcomes = await Promise.all(clients.map((client) => site.outcome({ ...target, servername, ...client })));
        expect(outcomes, servername).toEqual(['full as user-bob', 'refused', 'refused']);
      }
    });

    test('refuses all clients if a new client CA cannot be applied, until it can', async () => {
      const site = await TlsSite.start(io);
      await site.apply({ clientCa: 'corp', put: [{ name: 'one', certPem: 'no certificate', keyPem: 'no key' }] });
      expect(await site.outcome(target)).toBe('refused');
      await site.apply({});
      await site.apply({ clientCa: 'missing' });
      expect(await site.outcome(target)).toBe('refused');
      await site.apply({ clientCa: 'corp' });
      expect(await site.outcome({ ...target, ...presenting(alice) })).toBe('full as user-alice');
    });

    test('refuses a client that finishes its handshake after its CA was replaced', async () => {
      const site = await TlsSite.start(io, { clientCa: 'corp' });
      const tcp = connect(site.ports[target.protocol], '127.0.0.1').on('error', () => {});
      onTestFinished(() => void tcp.destroy());
      const socket = new Duplex({ read() {}, write: (chunk, _encoding, done) => void tcp.write(chunk, () => done()) });
      const outcome = site.outcome({ ...target, ...presenting(alice), socket });
      await waitFor('the ServerHello', () => tcp.readableLength > 0);
      await site.apply({ clientCa: 'corp', put: [{ name: 'corp', certPem: other.certPem, keyPem: '' }] });
      tcp.on('data', (chunk) => socket.push(chunk)).on('close', () => socket.destroy());
      expect(await outcome).toBe('refused');
    });
  });
});
