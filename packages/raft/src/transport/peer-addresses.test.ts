/** Tests that a peer is found again after its address changes, and that it is identified only by authentication. */
import dns from 'node:dns';
import { afterEach, describe, expect, test } from 'vitest';
import { freePorts, skipWithout, waitFor } from '@flotilla/shared/testing';
import { silentLogger } from '../driver/system.ts';
import { TestAuthority } from '../testing/certificates.ts';
import { introduce, isUp, startEndpoint } from '../testing/transport-suite.ts';
import type { Endpoint } from '../testing/transport-suite.ts';
import type { TcpTransportOptions } from './options.ts';
import { PeerAddresses } from './peer-addresses.ts';
import { TcpTransport } from './tcp-transport.ts';

const opened: TcpTransport[] = [];
const { lookup } = dns;

afterEach(async () => {
  dns.lookup = lookup;
  await Promise.all(opened.splice(0).map((transport) => transport.close()));
});

type Node = Endpoint & { readonly transport: TcpTransport; readonly codes: string[] };

async function node(replica: string, options: Partial<TcpTransportOptions> = {}): Promise<Node> {
  const codes: string[] = [];
  const collect = ({ code }: { code?: string }): void => void (code !== undefined && codes.push(code));
  const transport = new TcpTransport({
    listen: { host: '127.0.0.1', port: 0 },
    clusterName: 'test',
    clusterId: 'c1',
    replica,
    secret: 'the right secret',
    logger: { ...silentLogger, info: collect, warn: collect },
    ...options,
  });
  opened.push(transport);
  await transport.listen();
  const address = { replica, host: options.listen?.host ?? '127.0.0.1', port: transport.port };
  const subject = { create: () => Promise.resolve({ transport, address }), destroy: () => Promise.resolve() };
  return Object.assign(await startEndpoint(subject, replica), { transport, codes });
}

describe('a peer that moved', () => {
  test.for(['127.0.0.1', '::1'])('dials a moved peer at its advertised address: %s', async (host, context) => {
    if (host === '::1') skipWithout(context, 'IPv6');
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    await introduce(a, b);
    await b.transport.close();
    await waitFor('the end of the link', () => !isUp(a, 'n2#b'));
    const moved = await node('n2#b', { listen: { host, port: 0 } });
    moved.transport.setPeers([a.address]);
    await waitFor('links both ways', () => isUp(a, 'n2#b') && isUp(moved, 'n1#a'));
    // The peer list still has the old address. Setting it again must not override the advertised one.
    a.transport.setPeers([b.address]);
    expect(a.transport.contacts).toEqual([{ replica: 'n2#b', reached: true, heard: true, faults: [] }]);
  });

  test('dials a moved peer at its source address if it still advertises the old one', async () => {
    const [port = 0] = await freePorts(1);
    const [a, b] = [await node('n1#a'), await node('n2#b', { listen: { host: '127.0.0.2', port } })];
    await introduce(a, b);
    await b.transport.close();
    const moved = await node('n2#b', {
      listen: { host: '127.0.0.1', port },
      advertise: { host: '127.0.0.2', port },
    });
    moved.transport.setPeers([a.address]);
    await waitFor('links both ways', () => isUp(a, 'n2#b') && isUp(moved, 'n1#a'));
  });

  test('reaches a peer at an alternative configured address', async () => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    const { port } = (await node('n9#x')).address;
    b.transport.setPeers([{ ...a.address, port }]);
    a.transport.setPeers([{ replica: 'n2#b', host: '127.0.0.1', port, others: [b.address] }]);
    await waitFor('the link', () => isUp(a, 'n2#b'));
    expect(a.codes).toEqual(['WRONG_PEER']);
  });

  test("resolves a peer's host name again after its address changes", async () => {
    let address = '127.0.0.2';
    const [port = 0] = await freePorts(1);
    const named = { replica: 'n2#b', host: 'n2.flotilla.test', port };
    // Replace the system resolver, so that the test can change the address of the name.
    dns.lookup = ((host: string, options: dns.LookupOptions, done: (...given: unknown[]) => void) =>
      host !== named.host
        ? lookup(host, options, done as never)
        : process.nextTick(() =>
            options.all === true ? done(null, [{ address, family: 4 }]) : done(null, address, 4),
          )) as typeof dns.lookup;
    const a = await node('n1#a');
    const b = await node('n2#b', { listen: { host: '127.0.0.2', port } });
    // The peer cannot dial back to advertise its address, so only the name leads to it.
    const unreachable = { ...a.address, port: 1 };
    b.transport.setPeers([unreachable]);
    a.transport.setPeers([named]);
    await waitFor('the link', () => isUp(a, 'n2#b'));
    await b.transport.close();
    address = '127.0.0.1';
    const moved = await node('n2#b', { listen: { host: address, port } });
    moved.transport.setPeers([unreachable]);
    await waitFor('the link to the new address', () => a.links.filter((line) => line === 'up n2#b').length === 2);
  });
});

describe('impostors', () => {
  test('does not switch to a copy of a peer while the original is alive', async () => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    await introduce(a, b);
    const copy = await node('n2#b');
    copy.transport.setPeers([a.address]);
    await waitFor('the refusal', () => a.codes.includes('IDENTITY_IN_USE'));
    expect(copy.links).toEqual([]);
    expect([isUp(a, 'n2#b'), isUp(b, 'n1#a')]).toEqual([true, true]);
  });

  test('ignores addresses from an old incarnation, or with a wrong secret or certificate', async () => {
    const authority = await TestAuthority.create();
    const [a, b] = [
      await node('n1#a', { tls: await authority.issue('n1') }),
      await node('n2#b', { tls: await authority.issue('n2') }),
    ];
    await introduce(a, b);
    await b.transport.close();
    const impostors = [
      await node('n2#old', { tls: await authority.issue('n2') }),
      await node('n2#b', { tls: await authority.issue('n2'), secret: 'guessed' }),
      await node('n2#b', { tls: await authority.issue('n3') }),
    ];
    for (const impostor of impostors) impostor.transport.setPeers([a.address]);
    await waitFor('all refusals', () =>
      ['NOT_MEMBER', 'BAD_SECRET', 'BAD_CERTIFICATE'].every((code) => a.codes.includes(code)),
    );
    const [{ faults } = { faults: [] }] = a.transport.contacts;
    expect(faults.map(({ place }) => place.port)).toEqual([b.address.port]);
    expect(a.links.filter((line) => line.startsWith('up'))).toHaveLength(1);
  });
});

describe('peer addresses', () => {
  const [old, next, far] = [1, 2, 3].map((port) => ({ host: 'h', port })) as [Place, Place, Place];
  type Place = { readonly host: string; readonly port: number };

  test('tries addresses in turn and backs off only after the last one', () => {
    const addresses = new PeerAddresses([old, next]);
    expect(addresses.failed(old, 'refused')).toBe(false);
    expect(addresses.failed(old, 'refused')).toBe(false);
    expect(addresses.current).toEqual(next);
    expect(addresses.failed(next, 'WRONG_PEER')).toBe(true);
    expect(addresses.current).toEqual(old);
    expect(addresses.failures).toEqual([
      { place: old, why: 'refused' },
      { place: next, why: 'WRONG_PEER' },
    ]);
  });

  test('ignores an advertised address with an invalid port', () => {
    const addresses = new PeerAddresses([old]);
    for (const port of [0, 70_000]) addresses.setAdvertised({ host: 'h', port }, '127.0.0.1', false);
    expect(addresses.current).toEqual(old);
  });

  test('switches to a new configured address, unless the peer itself advertised the current one', () => {
    const addresses = new PeerAddresses([old]);
    addresses.connected(old);
    expect(addresses.setConfigured([next])).toBe(false);
    expect(addresses.current).toEqual(next);
    addresses.setAdvertised(far, undefined, false);
    addresses.connected(far);
    expect(addresses.setConfigured([old])).toBe(true);
    expect(addresses.current).toEqual(far);
  });
});
