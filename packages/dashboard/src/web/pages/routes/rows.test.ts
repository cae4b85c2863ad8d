/** Tests what the Routes page derives from the topology and from the reports of nodes and providers. */
import { expect, it } from 'vitest';
import { bindErrors, failureFilters, rejectionRows } from './rows.ts';

it.each([
  ['a.test', '/api*', { host: 'a.test', path: '/api' }],
  ['*.test', '~ ^/v\\d', {}],
  ['~ ^a', '/login', { path: '/login' }],
  [null, null, {}],
])('filters the failed requests of the route %s %s without patterns', (host, path, expected) => {
  expect(failureFilters({ host, path, pools: [] })).toEqual(expected);
});

it('groups bind errors by listener, and names the nodes that share one', () => {
  const error = 'listener web cannot open port 80: in use';
  const nodes = [
    { id: 'n1', reasons: [error, 'draining'] },
    { id: 'n2', reasons: [error, 'listener db is not open yet'] },
    { id: 'n3', reasons: ['listener web cannot open port 80: denied'] },
  ];
  expect([...bindErrors(nodes)]).toEqual([
    ['web', ['n1 and n2 cannot open port 80: in use', 'n3 cannot open port 80: denied']],
  ]);
});

it('lists a rejection once if several nodes report it', () => {
  const rejected = ['no port', 'bad label'].map((reason) => ({
    kind: null,
    name: null,
    object: 'container a',
    reason,
  }));
  const report = { name: 'docker', rejected };
  expect(rejectionRows([report, report]).map(({ reason }) => reason)).toEqual(['no port', 'bad label']);
});
