/** Tests ACME tls-alpn-01 challenges, and listeners whose certificates are being ordered, on a real proxy thread. */
// The dependency injection container of the X.509 library requires this import to come first.
import 'reflect-metadata';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls';
import type { AcmeChallenge, CertificateSpec, ListenerSpec, ListenerTls, RoutingSnapshot } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { X509Certificate } from '@peculiar/x509';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestAuthority } from '../../testing/certificates.ts';
import { get } from '../../testing/http-fixture.ts';
import { startProxyThreads, type TestProxyThread, type TestProxyThreads } from '../../testing/proxy-threads.ts';
import { RawPeer } from '../../testing/raw-tcp.ts';
import { backendSpec, listenerSpec, poolSpec, routingSnapshot } from '../../testing/snapshots.ts';
import { startStreamBackend } from '../../testing/stream-fixture.ts';

const ACME_IDENTIFIER = '1.3.6.1.5.5.7.1.31';
const VALIDATOR = { servername: 'shop.test', ALPNProtocols: ['acme-tls/1'] };
const ORDERED = { name: 'ordered', certPem: '', keyPem: '' };

let threads: TestProxyThreads;
let thread: TestProxyThread;
let authority: TestAuthority;
let certificates: CertificateSpec[];
let index = 0;
let port = 0;

beforeAll(async () => {
  threads = startProxyThreads();
  thread = threads.threads[0]!;
  authority = await TestAuthority.create();
  certificates = [
    ORDERED,
    { name: 'shop', ...(await authority.issue('shop.test')) },
    { name: 'ca', certPem: authority.certPem, keyPem: '' },
  ];
});
afterAll(() => threads.close());

function challenge(identifier = 'shop.test', token = 'token'): AcmeChallenge {
  return { type: 'tls-alpn-01', identifier, token, keyAuthorization: `${token}.thumbprint` };
}

/** Starts a new listener with a pending challenge for shop.test. Returns its state. */
async function start(tls: Partial<ListenerTls> = {}, spec: Partial<ListenerSpec> = {}, backendPort = 1) {
  [port = 0] = await freePorts(1);
  const defaults = { certificates: ['shop'], clientCa: null, clientAuth: 'require', minVersion: '1.2' } as const;
  const settings = { ...defaults, alpn: ['h2', 'http/1.1'] as const, ...tls };
  const listeners = [listenerSpec(`l${port}`, { port, protocol: 'https', tls: settings, ...spec })];
  const pools = [poolSpec('app', { backends: [backendSpec('b1', { port: backendPort })] })];
  const acmeChallenges = [challenge()];
  await thread.apply(routingSnapshot({ index: ++index, listeners, pools, certificates, acmeChallenges }));
  return thread.of('listener').at(-1);
}

async function update(part: Partial<RoutingSnapshot>): Promise<void> {
  const removed = { listeners: [], pools: [], certificates: [] };
  thread.send({ type: 'snapshot', snapshot: routingSnapshot({ index: ++index, ...part }), removed });
  await thread.active(index);
}

async function errors(): Promise<string[]> {
  return (await thread.stats()).errors.flatMap(([listener, reason]) => (listener === `l${port}` ? [reason] : []));
}

function open(options: ConnectionOptions): TLSSocket {
  const socket = connect({ host: '127.0.0.1', port, servername: 'shop.test', rejectUnauthorized: false, ...options });
  onTestFinished(() => void socket.destroy());
  return socket.on('error', () => {});
}

async function dial(options: ConnectionOptions = {}): Promise<TLSSocket> {
  const socket = open(options);
  await once(socket, 'secureConnect');
  return socket;
}

const subject = async (options?: ConnectionOptions) => (await dial(options)).getPeerX509Certificate()?.subject;

/** Checks what RFC 8737 §3 requires of the handshake, and that the server then closes the connection. */
async function validate(options: ConnectionOptions = {}, { name = 'DNS:shop.test', token = 'token' } = {}) {
  const socket = await dial({ ...VALIDATOR, ...options });
  const certificate = socket.getPeerX509Certificate()!;
  expect([socket.alpnProtocol, certificate.subjectAltName]).toEqual(['acme-tls/1', name]);
  expect([certificate.issuer, certificate.verify(certificate.publicKey)]).toEqual([certificate.subject, true]);
  expect(certificate.raw.subarray(8, 13).toString('hex'), 'version 3').toBe('a003020102');
  const extension = new X509Certificate(certificate.toString()).getExtension(ACME_IDENTIFIER)!;
  const digest = createHash('sha256').update(`${token}.thumbprint`).digest('hex');
  expect([extension.critical, Buffer.from(extension.value).toString('hex')]).toEqual([true, `0420${digest}`]);
  const peer = new RawPeer(socket);
  expect([await peer.toEnd(), peer.error]).toEqual(['', null]);
}

test.each(['TLSv1.2', 'TLSv1.3'] as const)('answers a challenge without a client certificate (%s)', async (version) => {
  await start({ clientCa: 'ca' });
  await validate({ maxVersion: version });
  expect(await errors()).toEqual([]);
});

test.each(['TLSv1.2', 'TLSv1.3'] as const)('does not admit the session of a challenge (%s)', async (maxVersion) => {
  await start({ clientCa: 'ca' });
  const [session] = await once(open({ ...VALIDATOR, maxVersion }).resume(), 'session');
  const intruder = new RawPeer(open({ session, maxVersion }));
  intruder.send(get());
  expect(await intruder.toEnd()).toBe('');
});

test('answers a challenge after a HelloRetryRequest', async () => {
  await start({ minVersion: '1.3' });
  // The client sends a key share for its first group only, which the server does not support.
  await validate({ ecdhCurve: 'ffdhe8192:X25519', servername: 'SHOP.test' });
});

test('answers a challenge for a name that has RSA and ECDSA certificates', async () => {
  await start({ certificates: ['shop', 'ordered'] });
  const rsa = await authority.issue('shop.test', undefined, undefined, 'rsa');
  await update({ certificates: [{ name: 'ordered', ...rsa }] });
  await validate({ sigalgs: 'rsa_pss_rsae_sha256:ecdsa_secp256r1_sha256' });
});

test('answers challenges for addresses and long names', async () => {
  await start();
  const long = `${`${'a'.repeat(60)}.`.repeat(4)}test`;
  await update({ acmeChallenges: ['192.0.2.1', '2001:db8::1f', long].map((name) => challenge(name)) });
  await validate({ servername: '1.2.0.192.in-addr.arpa' }, { name: 'IP Address:192.0.2.1' });
  const servername = `f.1.${'0.'.repeat(22)}8.b.d.0.1.0.0.2.ip6.arpa`;
  await validate({ servername }, { name: 'IP Address:2001:DB8:0:0:0:0:0:1F' });
  await validate({ servername: `${servername}.` }, { name: 'IP Address:2001:DB8:0:0:0:0:0:1F' });
  await validate({ servername: long }, { name: `DNS:${long}` });
});

test('answers a challenge behind a PROXY header, and does not connect to the backend of a tcp listener', async () => {
  const backend = await startStreamBackend();
  await start({}, { protocol: 'tcp', proxyProtocol: { accept: true, trusted: ['127.0.0.1'] } }, backend.port);
  const proxied = async () => {
    const socket = connectTcp(port, '127.0.0.1');
    await new Promise((resolve) => socket.write('PROXY TCP4 192.0.2.9 192.0.2.1 1000 443\r\n', resolve));
    return { socket };
  };
  await validate(await proxied());
  (await dial(await proxied())).write('first');
  await (await backend.peer()).contains('first');
  expect(backend.peers).toHaveLength(1);
});

test('never shows the certificate of a challenge to other clients', async () => {
  await start();
  await validate();
  for (const ALPNProtocols of [[], ['h2'], ['acme-tls/1', 'http/1.1']])
    expect(await subject({ ALPNProtocols })).toBe('CN=shop.test');
  await expect(dial({ ...VALIDATOR, servername: 'other.test' })).rejects.toThrow(/no application protocol/);
});

test('keeps challenges through partial updates until they are replaced or removed', async () => {
  await start();
  await update({});
  await validate();
  await update({ acmeChallenges: [challenge('shop.test', 'next'), challenge('shop.test', 'later')] });
  await validate({}, { token: 'next' });
  await update({ acmeChallenges: [] });
  await expect(dial(VALIDATOR)).rejects.toThrow(/no application protocol/);
});

test('opens a listener whose only certificate is being ordered, and serves it when it arrives', async () => {
  expect(await start({ certificates: ['ordered'] })).toMatchObject({ port, bound: true, error: '' });
  await validate();
  await expect(dial()).rejects.toThrow(/alert/);
  expect(await waitFor('an error', async () => (await errors())[0])).toBe('tls-not-configured');
  const acmeChallenges = [{ ...challenge(), type: 'http-01' } as const];
  await update({ certificates: [{ ...ORDERED, ...(await authority.issue('shop.test')) }], acmeChallenges });
  const client = new RawPeer(await dial({ ca: authority.certPem, rejectUnauthorized: true }));
  client.send(get('', '/.well-known/acme-challenge/token'));
  expect(await client.toEnd()).toMatch(/\r\n\r\ntoken\.thumbprint$/);
});

test('uses the first issued certificate as the default', async () => {
  await start({ certificates: ['ordered', 'shop'] });
  expect(await subject({ servername: 'other.test' })).toBe('CN=shop.test');
});

test('does not open a listener whose client CA has not been issued', async () => {
  const error = 'invalid TLS settings: certificate ordered has not been issued yet';
  expect(await start({ clientCa: 'ordered' })).toMatchObject({ bound: false, error });
});
