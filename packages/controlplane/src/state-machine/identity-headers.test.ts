/** Tests which pools get a list of identity headers that clients must not send. */
import { expect, it } from 'vitest';
import { compileRouting } from './routing.ts';
import { sampleDocument, TestLog } from './testing/log.ts';

const LOGIN = { type: 'forward-auth', pool: 'auth', path: '/', copyHeaders: ['X_User', 'Authorization', 'Cookie'] };
const SECOND = { type: 'forward-auth', pool: 'second', path: '/', copyHeaders: [] };
const SPLIT = { pool: 'a', split: [{ pool: 'b', weight: 0 }] };
const ADDRESSES = {
  a: ['10.0.0.1:80'],
  b: ['10.0.0.2:80'],
  v6: ['[fd00::a]:80'],
  twin: ['[FD00:0::A]:80', '10.0.0.3:80'],
  cousin: ['10.0.0.3:80', '[fd00::a]:81'],
  auth: ['10.0.0.4:80'],
  second: ['10.0.0.5:80'],
};

it.each<[string, object, string[]]>([
  ['a route', { routes: [{ pool: 'a', filters: [LOGIN] }, { pool: 'b' }] }, ['a']],
  ['a listener', { filters: [LOGIN], routes: [{ match: { path: '/' }, pool: 'a' }, { pool: 'b' }] }, ['a', 'b']],
  ['a split', { routes: [{ ...SPLIT, filters: [LOGIN] }] }, ['a', 'b']],
  ['one pool of a split', { routes: [{ ...SPLIT, filters: [{ ...LOGIN, forPool: 'b' }] }] }, ['b']],
  [
    'a mirrored route',
    { filters: [{ type: 'mirror', pool: 'b' }], routes: [{ pool: 'a', filters: [LOGIN] }] },
    ['a', 'b'],
  ],
  ['a route before another server', { routes: [{ pool: 'a', filters: [LOGIN, SECOND] }] }, ['a', 'second']],
  ['a route after another server', { routes: [{ pool: 'a', filters: [SECOND, LOGIN] }] }, ['a']],
  ['a pool whose address another one has', { routes: [{ pool: 'v6', filters: [LOGIN] }] }, ['v6', 'twin']],
])('marks the pools that get identities from the login of %s', (_, listener, expected) => {
  const log = new TestLog();
  const pools = Object.entries(ADDRESSES).map(([name, addresses]) => ({
    name,
    backends: addresses.map((address, at) => ({ id: `b${at}`, address })),
  }));
  log.join('n1');
  const document = { listeners: [{ name: 'web', port: 8080, protocol: 'http', ...listener }], pools };
  expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
  const marked = compileRouting(log.state).pools.filter((pool) => pool.identityHeaders !== undefined);
  expect(marked.map(({ name, identityHeaders }) => [name, identityHeaders])).toEqual(
    expected.map((name) => [name, ['x-user']]),
  );
});

it('marks the pools of a provider whose route has a login', () => {
  const log = new TestLog();
  log.join('n1');
  log.run({ type: 'config.replace', document: sampleDocument(1) });
  const item = (kind: 'pool' | 'endpoints' | 'route', value: object) =>
    ({ kind, name: 'shop', object: 'container shop', value, fingerprint: '1' }) as const;
  const route = { match: { host: 'shop.test' }, pool: 'shop', filters: [{ ...LOGIN, pool: 'api' }] };
  const put = [
    item('pool', {}),
    item('endpoints', [{ address: '10.0.0.1:80', state: 'ready' }]),
    item('route', { listener: 'web', order: '1', route }),
  ];
  expect(log.run({ type: 'provider.update', provider: 'docker', node: 'n1', put, remove: [] })).toMatchObject({
    ok: true,
  });
  expect(compileRouting(log.state).pools).toMatchObject([
    { name: 'api', identityHeaders: ['x-user'] },
    { name: 'shop', identityHeaders: ['x-user'] },
  ]);
});
