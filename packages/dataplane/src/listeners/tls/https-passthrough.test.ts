/** Tests how an `https` listener uses the server name: to pass a connection through, or to choose a certificate. */
import { once } from 'node:events';
import { connect, createServer } from 'node:tls';
import type { ListenerInput } from '@flotilla/shared';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { TestAuthority, type TestCertificate } from '../../testing/certificates.ts';
import { RawPeer } from '../../testing/raw-tcp.ts';
import { startStreamBackend, StreamFixture } from '../../testing/stream-fixture.ts';

const PASSTHROUGH = { match: { sni: 'db.test' }, passthrough: true, pool: 'app' };
const TERMINATED = { respond: { body: 'terminated' } };

let proxy: StreamFixture;
let own: TestCertificate;

beforeAll(async () => {
  proxy = new StreamFixture();
  const authority = await TestAuthority.create();
  own = await authority.issue('backend');
  proxy.certificates = await Promise.all(
    ['one', 'two', 'three'].map(async (name) => ({ name, ...(await authority.issue(name, [`${name}.test`])) })),
  );
});
beforeEach(() => proxy.reset());
afterAll(() => proxy.close());

const apply = (listener: Partial<ListenerInput>) =>
  proxy.apply({ protocol: 'https', tls: { certificates: ['one'] }, routes: [TERMINATED], ...listener });

async function dial(servername: string) {
  const socket = connect({ host: '127.0.0.1', port: proxy.port, servername, rejectUnauthorized: false });
  onTestFinished(() => void socket.destroy());
  const peer = new RawPeer(socket);
  await once(socket, 'secureConnect');
  return { peer, subject: socket.getPeerCertificate().subject.CN };
}

test('passes one name through and decrypts the others on the same port', async () => {
  const backend = await startStreamBackend('hello', { secure: createServer({ cert: own.certPem, key: own.keyPem }) });
  proxy.addPool('app', backend.port);
  await apply({ routes: [PASSTHROUGH, TERMINATED] });
  const passed = await dial('db.test');
  expect(passed.subject).toBe('backend');
  await passed.peer.contains('hello');
  passed.peer.send('ping');
  await (await backend.peer()).contains('ping');

  const terminated = await dial('one.test');
  expect(terminated.subject).toBe('one');
  terminated.peer.send('GET / HTTP/1.1\r\nHost: db.test\r\n\r\n');
  await terminated.peer.contains('terminated');
  expect(backend.peers).toHaveLength(1);
});

test.each([
  [{ routes: [{ ...PASSTHROUGH, match: {} }] }, 'is required for passthrough'],
  [{ routes: [{ ...PASSTHROUGH, filters: [{ type: 'deny' as const }] }] }, 'routes[0].filters'],
  [{ routes: [PASSTHROUGH], protocol: 'http' as const, tls: null }, 'is for https listeners'],
])('rejects the passthrough route of %j', async (listener, message) => {
  proxy.addPool('app', 1);
  await expect(apply(listener)).rejects.toThrow(message);
});

test('chooses certificates only by certificateByName if it is set', async () => {
  const certificateByName = { 'a.x.test': 'two', '*.x.test': 'three' };
  await apply({ tls: { certificates: ['one', 'two', 'three'], certificateByName } });
  const names = ['a.x.test', 'b.x.test', 'two.test', 'constructor'];
  const subjects = await Promise.all(names.map(async (name) => (await dial(name)).subject));
  expect(subjects).toEqual(['two', 'three', 'one', 'one']);
});

test('presents a reserved certificate to the hosts to which it is assigned, and to no other site', async () => {
  const authority = await TestAuthority.create();
  const wildcards = ['own', 'offered'].map(async (name) => ({ name, ...(await authority.issue(name, ['*.x.test'])) }));
  proxy.certificates = [...proxy.certificates, ...(await Promise.all(wildcards))];
  const routes = ['a.x.test', 'b.x.test', '*.x.test'].map((host) => ({ ...TERMINATED, match: { host } }));
  const subjectsWith = async (certificates: string[], host: string, given = routes) => {
    await apply({ tls: { certificates, assigned: { [host]: ['own'] }, reserved: { own: 'apps' } }, routes: given });
    const subjectOf = (label: string) =>
      dial(`${label}.x.test`).then(
        ({ subject }) => subject,
        () => 'refused',
      );
    return Promise.all(['a', 'b', 'c'].map(subjectOf));
  };
  expect(await subjectsWith(['offered', 'own'], 'a.x.test')).toEqual(['own', 'offered', 'offered']);
  expect(await subjectsWith(['own', 'offered'], '*.x.test')).toEqual(['offered', 'offered', 'own']);
  expect(await subjectsWith(['own'], 'a.x.test')).toEqual(['own', 'refused', 'refused']);
  expect(await subjectsWith(['one', 'own'], 'a.x.test', routes.slice(0, 2))).toEqual(['own', 'one', 'own']);
  const narrow = { ...TERMINATED, match: { host: 'b.x.test', pathPrefix: '/v1' } };
  expect(await subjectsWith(['one', 'own'], 'a.x.test', [routes[0]!, narrow])).toEqual(['own', 'one', 'own']);
  expect(await subjectsWith(['one', 'own'], '*.x.test', [narrow, routes[2]!])).toEqual(['own', 'one', 'own']);
});

test('answers a pending challenge for a name that is passed through, and passes other validations on', async () => {
  const secure = createServer({ cert: own.certPem, key: own.keyPem });
  proxy.addPool('app', (await startStreamBackend('hello', { secure })).port);
  const challenge = { type: 'tls-alpn-01', identifier: 'db.test', token: 't', keyAuthorization: 't.k' } as const;
  for (const isPending of [true, false]) {
    proxy.acmeChallenges = isPending ? [challenge] : [];
    await apply({ routes: [PASSTHROUGH, TERMINATED] });
    const socket = proxy.dialTls({ servername: 'db.test', ALPNProtocols: ['acme-tls/1'] });
    await once(socket, 'secureConnect');
    expect(socket.getPeerX509Certificate()?.subjectAltName).toBe(isPending ? 'DNS:db.test' : 'DNS:backend');
    expect((await dial('db.test')).subject).toBe('backend');
  }
});
