/** Tests which fields of a guarded value count as references. */
import { expect, it } from 'vitest';
import { refersTo } from './needed-items.ts';

const ROUTE = ['listeners', 'web', 'routes', '{}'];
const TLS = ['listeners', 'web', 'tls'];

it.each<[string[], unknown, string[]]>([
  [[...ROUTE, 'pool'], 'x', ['pools']],
  [ROUTE, { split: [{ pool: 'x' }] }, ['pools']],
  [[...ROUTE, 'filters'], [{ type: 'plugin', pools: ['x'], secrets: ['x'] }], ['pools', 'secrets']],
  [[...ROUTE, 'filters'], [{ type: 'basic-auth', users: 'x' }], ['secrets']],
  [[...TLS, 'certificates', 'x'], 'x', ['certificates']],
  [[...TLS, 'certificateByName', 'a.test'], 'x', ['certificates']],
  [TLS, { certificateByName: { 'a.test': 'x' } }, ['certificates']],
  [
    ['pools', 'certificates'],
    { upstream: { tls: { ca: 'x' } }, health: { passwordSecret: 'x' } },
    ['certificates', 'secrets'],
  ],
  [['pools', 'x'], { name: 'x', backends: [{ id: 'x' }] }, []],
  [ROUTE, { name: 'x', pool: 'y', x: true }, []],
])('finds the references in %j with the value %j', (path, value, lists) => {
  const edit = { path, before: JSON.stringify(value) };
  expect(['pools', 'certificates', 'secrets'].filter((list) => refersTo(edit, [list, 'x']))).toEqual(lists);
});
