/** Tests which changes count as switching an existing route to other servers. */
import { expect, it } from 'vitest';
import { validateConfig } from '@flotilla/shared/schema';
import { switchedPools } from './switched-pools.ts';

const SHOP = { name: 'shop', match: { host: 'shop.test' }, pool: 'a' };
const backendsOn = (...ports: number[]) => ports.map((port) => ({ id: `b${port}`, address: `127.0.0.1:${port}` }));

function configOf({ routes = [SHOP] as object[], port = 80, a = {}, b = {} }) {
  const pools = Object.entries({ a, b }).map(([name, fields]) => ({ name, backends: backendsOn(1), ...fields }));
  const result = validateConfig({ listeners: [{ name: 'web', port, protocol: 'http', routes }], pools });
  if (!result.ok) throw new Error(JSON.stringify(result.errors));
  return result.config;
}

it.each([
  ['replacing a backend', { a: { backends: backendsOn(2) } }, ['a']],
  ['changing the path of the check', { a: { health: { path: '/up' } } }, ['a']],
  ['changing to discovery', { a: { backends: [], discover: { name: 'a.test', type: 'srv' } } }, ['a']],
  ['moving a site to another port and pool', { port: 81, routes: [{ ...SHOP, pool: 'b' }] }, ['b']],
  ['changing the conditions and pool of a named route', { routes: [{ name: 'shop', pool: 'b' }] }, ['b']],
  ['adding a split', { routes: [{ ...SHOP, split: [{ pool: 'b', weight: 5 }] }] }, ['b']],
  ['adding a backend', { a: { backends: backendsOn(1, 2) } }, []],
  ['emptying a pool', { a: { backends: [] } }, []],
  ['changing the interval of the check', { a: { health: { intervalMs: 9_000 } } }, []],
  ['changing the protocol', { a: { upstream: { proxyProtocol: 'v2' } } }, ['a']],
  ['changing an unused pool', { b: { backends: backendsOn(2) } }, []],
  ['adding a site', { routes: [SHOP, { match: { host: 'new.test' }, pool: 'b' }] }, []],
])('finds the switched pools after %s', (_title, change, expected) => {
  for (const down of [[], ['a', 'b']])
    expect([...switchedPools(configOf({}), configOf(change), new Set(down))]).toEqual(expected);
});

it.each([{ health: { timeoutMs: 900 } }, { upstream: { connectTimeoutMs: 900, maxConnections: 5 } }])(
  'counts timeouts and limits only for a pool that worked before: %j',
  (a) => {
    const switched = (...down: string[]) => [...switchedPools(configOf({}), configOf({ a }), new Set(down))];
    expect([switched(), switched('a')]).toEqual([['a'], []]);
  },
);
