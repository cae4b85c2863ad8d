/** Tests which TLS sessions resume on real proxy threads, with every I/O implementation. */
import { randomUUID } from 'node:crypto';
import { connect } from 'node:net';
import { TICKET_ROTATION_MS, type TicketSecret } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import { TestAuthority } from '../../testing/certificates.ts';
import { describeEachIo } from '../../testing/each-io.ts';
import { listenerSpec } from '../../testing/snapshots.ts';
import { type Dial, presenting, root, TARGETS, TlsSite } from '../../testing/tls-site.ts';

const other = await TestAuthority.create('other');
const alice = presenting(await root.issue('user-alice'));
const mallory = presenting(await other.issue('user-mallory'));
const expired = presenting(await root.issue('user-old', undefined, new Date('2021-01-01')));

const newSecret = (ageMs = 0): TicketSecret => ({ secret: randomUUID(), createdMs: Date.now() - ageMs });

/** Returns a client that always offers its newest session, as a connection pool does. */
function pool(defaults: Dial): (site: TlsSite, options?: Dial) => Promise<string> {
  let session: Buffer | undefined;
  return async (site, options = {}) => {
    const visit = await site.visit({ ...defaults, ...options, session });
    session = visit.session;
    return visit.outcome;
  };
}

describeEachIo((io) => {
  test('resumes a session on every thread and node that has its secret', async () => {
    const [first, second] = [await TlsSite.start(io), await TlsSite.start(io, {}, 2)];
    const visits = await Promise.all(TARGETS.map(async (target) => ({ ...target, ...(await first.visit(target)) })));
    for (const visit of visits) expect(await second.outcome(visit)).toBe('full');
    const secret = newSecret();
    for (const site of [first, second]) await site.setTicketSecrets(secret);
    for (const target of TARGETS) {
      const { session } = await first.visit(target);
      const outcomes = await Promise.all(Array.from({ length: 4 }, () => second.outcome({ ...target, session })));
      expect(new Set(outcomes)).toEqual(new Set(['resumed']));
    }
  });

  test('gives a full handshake to a client whose certificate has expired since its session began', async () => {
    const site = await TlsSite.start(io, { clientCa: 'corp' });
    const notAfter = new Date(Math.ceil(Date.now() / 1_000) * 1_000 + 4_000);
    const old = presenting(await root.issue('user-old', undefined, notAfter));
    const [renewing, keeping] = [TARGETS.map(pool), TARGETS.map(pool)];
    const outcomes = async (clients: typeof renewing, options: Dial) => [
      ...new Set(await Promise.all(clients.map((visit) => visit(site, options)))),
    ];
    expect(await outcomes([...renewing, ...keeping], old)).toEqual(['full as user-old']);
    expect(await outcomes(renewing, alice)).toEqual(['resumed as user-old']);
    await waitFor('the certificate to expire', () => Date.now() > notAfter.getTime() + 1_000);
    expect(await outcomes(keeping, old)).toEqual(['refused']);
    expect(await outcomes(renewing, alice)).toEqual(['full as user-alice']);
    expect(await outcomes(renewing, {})).toEqual(['resumed as user-alice']);
  });

  describe.each(TARGETS)('$protocol, $maxVersion', (target) => {
    test('resumes a session after one rotation, but not after its secret was dropped', async () => {
      const site = await TlsSite.start(io, { clientCa: 'corp' });
      const [first, second, third] = [newSecret(), newSecret(), newSecret()];
      const [early, late] = [pool({ ...target, ...alice }), pool({ ...target, ...alice })];
      await site.setTicketSecrets(first);
      await early(site);
      await site.setTicketSecrets(second, first);
      expect([await early(site), await late(site)]).toEqual(['resumed as user-alice', 'full as user-alice']);
      await site.setTicketSecrets(third, second);
      expect([await early(site), await late(site)]).toEqual(['full as user-alice', 'resumed as user-alice']);
    });

    test('uses a secret of its own if it has none, or only an expired one', async () => {
      const sites = [await TlsSite.start(io), await TlsSite.start(io)] as const;
      for (const secrets of [[], [newSecret(2 * TICKET_ROTATION_MS)]]) {
        for (const site of sites) await site.setTicketSecrets(...secrets);
        const visit = pool(target);
        const outcomes = [await visit(sites[0]), await visit(sites[0]), await visit(sites[1])];
        expect(outcomes).toEqual(['full', 'resumed', 'full']);
      }
    });

    test('does not resume a session on another listener', async () => {
      const site = await TlsSite.start(io, { clientCa: 'corp' });
      const { session } = await site.visit({ ...target, ...alice });
      const protocol = target.protocol === 'tcp' ? 'https' : 'tcp';
      expect(await site.outcome({ ...target, session })).toBe('resumed as user-alice');
      expect(await site.outcome({ ...target, session, protocol })).toBe('refused');
    });

    test('ends a session when client authentication changes', async () => {
      const site = await TlsSite.start(io);
      const visit = pool(target);
      expect([await visit(site), await visit(site)]).toEqual(['full', 'resumed']);
      await site.apply({ clientCa: 'corp', clientAuth: 'optional' });
      expect([await visit(site), await visit(site)]).toEqual(['full', 'resumed']);
      await site.apply({ clientCa: 'corp' });
      for (const servername of ['one.example.com', 'two.example.com', ''])
        expect(await visit(site, { servername })).toBe('refused');
      expect([await visit(site, alice), await visit(site)]).toEqual(['full as user-alice', 'resumed as user-alice']);
      await site.apply({ clientCa: 'corp', put: [{ name: 'corp', certPem: other.certPem, keyPem: '' }] });
      expect([await visit(site), await visit(site, mallory)]).toEqual(['refused', 'full as user-mallory']);
    });

    test('gives no identity to the resumed session of an untrusted optional certificate', async () => {
      const site = await TlsSite.start(io, { clientCa: 'corp', clientAuth: 'optional' });
      const visit = pool({ ...target, ...mallory });
      expect([await visit(site), await visit(site)]).toEqual(['full', 'resumed']);
    });

    test('lets a client replace an expired optional certificate, however often it has tried it', async () => {
      const site = await TlsSite.start(io, { clientCa: 'corp', clientAuth: 'optional' });
      const visit = pool(target);
      for (let count = 0; count < 3; count++) expect(await visit(site, expired)).toBe('full');
      expect([await visit(site, alice), await visit(site)]).toEqual(['full as user-alice', 'resumed as user-alice']);
    });

    test('lets a client replace a certificate that was refused', async () => {
      const site = await TlsSite.start(io, { clientCa: 'corp' });
      const visit = pool(target);
      expect([await visit(site, mallory), await visit(site, alice)]).toEqual(['refused', 'full as user-alice']);
    });
  });

  test('reads the server name of a ClientHello as large as one with a client certificate in its ticket', async () => {
    const site = await TlsSite.start(io);
    // The client of Node.js discards large tickets, so protocol names take their space.
    const padded = (count: number): Dial => ({
      servername: 'two.example.com',
      ALPNProtocols: ['http/1.1', ...Array.from({ length: count }, () => 'x'.repeat(255))],
    });
    expect((await site.dial(padded(200))).getPeerCertificate().subject.CN).toBe('two.example.com');
  });

  test('closes a connection whose ClientHello is too large to read its server name', async () => {
    const site = await TlsSite.start(io, {
      listener: { timeouts: { ...listenerSpec('').timeouts, headerMs: 600_000 } },
    });
    const socket = connect(site.ports.https, '127.0.0.1').on('error', () => {});
    socket.resume().write(Buffer.from([22, 3, 1, 0, 4, 1, 1, 0, 0]));
    await waitFor('the connection to close', () => socket.closed);
    expect(socket.bytesRead).toBe(0);
  });

  test('resumes a session after a HelloRetryRequest', async () => {
    const site = await TlsSite.start(io, { clientCa: 'corp' });
    const [first, visit] = [newSecret(), pool({ ...alice, ecdhCurve: 'ffdhe8192:X25519' })];
    await site.setTicketSecrets(first);
    await visit(site);
    await site.setTicketSecrets(newSecret(), first);
    expect(await visit(site)).toBe('resumed as user-alice');
  });

  test('gives a full handshake to a client whose ticket was modified', async () => {
    const site = await TlsSite.start(io, { clientCa: 'corp' });
    const client = { ...alice, maxVersion: 'TLSv1.2' } as const;
    const socket = await site.dial(client);
    const [original, ticket] = [socket.getSession()!, socket.getTLSTicket()!];
    // The key name, the IV, the first and last encrypted blocks, and the HMAC.
    for (const offset of [0, 16, 32, ticket.length - 33, ticket.length - 1]) {
      const session = Buffer.from(original);
      session[original.indexOf(ticket) + offset]! ^= 0xff;
      expect(await site.outcome({ ...client, session }), `byte ${offset}`).toBe('full as user-alice');
    }
  });
});
