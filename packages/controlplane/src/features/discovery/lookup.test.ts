/** Tests DNS lookups against a local name server. */
import { validatePool } from '@flotilla/shared/schema';
import { NameServer } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { lookUp } from './lookup.ts';

let server: NameServer;
beforeAll(async () => {
  server = await NameServer.start();
});
afterAll(() => server.close());
beforeEach(() => Object.assign(server, { mode: 'answers', partCount: Infinity }));

function resolve(discover: object) {
  const pool = validatePool({ name: 'api', discover: { port: 80, servers: [server.address], ...discover } });
  if (!pool.ok || pool.value.discover === null) throw new Error(JSON.stringify(pool));
  return lookUp(pool.value.discover);
}

const addresses = async (discover: object) => (await resolve(discover)).items.map(({ address }) => address);

it('resolves the addresses of the requested IP family and returns their TTL', async () => {
  server.set('both.test', { a: ['10.0.0.1', '10.0.0.2'], aaaa: ['fd00::1'], ttlS: 7 });
  server.set('six.test', { aaaa: ['fd00::2'] });
  expect(await resolve({ name: 'both.test' })).toMatchObject({ ttlMs: 7_000, problem: '' });
  expect(await addresses({ name: 'both.test' })).toEqual(['10.0.0.1:80', '10.0.0.2:80']);
  expect(await addresses({ name: 'both.test.', family: 'ipv6' })).toEqual(['[fd00::1]:80']);
  expect(await addresses({ name: 'both.test', family: 'both' })).toHaveLength(3);
  expect(await addresses({ name: 'six.test' })).toEqual(['[fd00::2]:80']);
});

it('resolves SRV records to addresses with ports, priorities and weights', async () => {
  server.set('_http._tcp.api.test', {
    srv: [
      { target: 'p2.test', port: 8_002, priority: 2, weight: 5 },
      { target: 'p1.test', port: 8_001, priority: 1, weight: 9 },
      { target: '.', port: 1 },
    ],
  });
  server.set('p1.test', { a: ['10.0.0.1'], ttlS: 9 });
  server.set('p2.test', { aaaa: ['fd00::2'], ttlS: 4 });
  const answer = await resolve({ name: '_http._tcp.api.test', type: 'srv', port: null });
  expect(answer).toEqual({
    items: [
      { address: '10.0.0.1:8001', priority: 1, weight: 9, target: 'p1.test' },
      { address: '[fd00::2]:8002', priority: 2, weight: 5, target: 'p2.test' },
    ],
    ttlMs: 0,
    unresolved: [],
    problem: '',
  });
  expect(await addresses({ name: '_http._tcp.api.test', type: 'srv', port: 90 })).toContain('10.0.0.1:90');
});

it('fetches a thousand addresses over TCP', async () => {
  const a = Array.from({ length: 1_000 }, (_, at) => `10.1.${at >> 8}.${at & 255}`);
  server.set('big.test', { a });
  const before = server.tcpCount;
  expect(await addresses({ name: 'big.test' })).toHaveLength(1_000);
  expect(server.tcpCount).toBeGreaterThan(before);
});

it('rejects if the lookup fails or returns no usable addresses', async () => {
  server.set('empty.test', {});
  server.set('blocked.test', { a: ['0.0.0.0'], aaaa: ['::'] });
  await expect(resolve({ name: 'empty.test' })).rejects.toThrow('ENODATA');
  await expect(resolve({ name: 'blocked.test' })).rejects.toThrow('ENODATA');
  await expect(resolve({ name: 'none.test', type: 'srv' })).rejects.toThrow('ENOTFOUND');
  server.mode = 'fails';
  await expect(resolve({ name: 'both.test' })).rejects.toThrow('ESERVFAIL');
});

it('marks an answer as incomplete if the lookup of an SRV target fails', async () => {
  server.set('_x._tcp.test', {
    srv: [
      { target: 'p1.test', port: 1 },
      { target: 'p2.test', port: 2 },
    ],
  });
  server.set('p1.test', { a: ['10.0.0.1'] });
  server.set('p2.test', { fails: true });
  const service = { name: '_x._tcp.test', type: 'srv', port: null };
  expect(await resolve(service)).toMatchObject({
    items: [{ address: '10.0.0.1:1' }],
    unresolved: [{ name: 'p2.test', port: 2, family: 'ipv4' }, { family: 'ipv6' }],
    problem: 'target p2.test: the DNS server failed (ESERVFAIL)',
  });
  server.set('p2.test', null);
  expect(await resolve(service)).toMatchObject({
    items: [{ address: '10.0.0.1:1' }],
    unresolved: [],
    problem: 'target p2.test has no addresses',
  });
});

it('returns an empty answer with allowEmpty, but only if no query has failed', async () => {
  server.set('_none._tcp.test', { srv: [{ target: '.', port: 1 }] });
  server.set('_broken._tcp.test', { srv: [{ target: 'broken.test', port: 1 }] });
  server.set('broken.test', { fails: true });
  const empty = { items: [], ttlMs: 0, unresolved: [], problem: '' };
  for (const type of ['address', 'srv']) {
    expect(await resolve({ name: 'none.test', type, allowEmpty: true })).toEqual(empty);
    expect(await resolve({ name: '_none._tcp.test', type, allowEmpty: true })).toEqual(empty);
    await expect(resolve({ name: 'broken.test', type, allowEmpty: true })).rejects.toThrow('ESERVFAIL');
  }
  await expect(resolve({ name: '_broken._tcp.test', type: 'srv', allowEmpty: true })).rejects.toThrow(
    'target broken.test: the DNS server failed',
  );
});

it('skips an SRV record with port 0, unless the pool sets the port', async () => {
  server.set('_zero._tcp.test', { srv: [{ target: 'p1.test', port: 0 }] });
  server.set('p1.test', { a: ['10.0.0.1'] });
  const service = { name: '_zero._tcp.test', type: 'srv' };
  await expect(resolve({ ...service, port: null })).rejects.toThrow('target p1.test has port 0');
  expect(await addresses(service)).toEqual(['10.0.0.1:80']);
});

it.each(['fails', 'silent'] as const)('uses the next server if the first is in mode %s', async (mode) => {
  const first = await NameServer.start();
  onTestFinished(() => first.close());
  server.set('_next._tcp.test', { srv: [{ target: 'p1.test', port: 1 }] });
  server.set('p1.test', { a: ['10.0.0.1'] });
  const service = { name: '_next._tcp.test', type: 'srv', servers: [first.address, server.address] };
  await expect(resolve(service)).rejects.toThrow('the name does not exist');
  first.mode = mode;
  expect(await addresses(service)).toEqual(['10.0.0.1:80']);
  expect(first.countOf('p1.test', 'a')).toBe(0);
});
