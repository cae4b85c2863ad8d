/** Tests which addresses and names a scope includes. */
import { expect, it } from 'vitest';
import { allowsAddress, allowsOrigin, parseScope } from './scope.ts';
import { matchesAny } from './state/patterns.ts';

const backends = [
  '10.0.1.0/24',
  '10.0.2.7:3000',
  'fd00:1::/64',
  '[fd00:2::1]:80',
  '*.Shop.internal',
  'https://login.test/',
];
const scope = parseScope({ apps: ['shop'], hosts: ['shop.test'], backends });

it.each([
  ['10.0.1.255', 22, true],
  ['::ffff:10.0.1.1', 80, true],
  ['10.0.2.7', 3000, true],
  ['fd00:1::9', 80, true],
  ['fd00:2::1', 80, true],
  ['web.shop.internal', 80, true],
  ['_http._tcp.shop.internal.', null, true],
  ['10.0.2.1', 80, false],
  ['10.0.2.7', 22, false],
  ['10.0.2.7', null, false],
  ['::ffff:10.0.2.1', 80, false],
  ['10.0.0.0/8', 80, false],
  ['0.0.0.0', 80, false],
  ['167772417', 80, false],
  ['localhost', 80, false],
  ['shop.internal', 80, false],
  ['evilshop.internal', 80, false],
  ['login.test', 443, false],
])('decides for %s and port %s: %s', (host, port, expected) => {
  expect(allowsAddress(scope, host, port)).toBe(expected);
});

it('allows a provider only by its exact origin', () => {
  const urls = [
    'https://login.test/realm',
    'http://login.test',
    'https://login.test:444',
    'https://login.test@10.0.2.1',
    'http://10.0.1.1',
  ];
  expect(urls.filter((url) => allowsOrigin(scope, url))).toEqual(['https://login.test/realm']);
});

it('matches a pattern only if it includes all of its names', () => {
  const names = ['shop-api', 'shop-*', 'shop-a*', 'shop*', '*', 'shop'];
  expect(names.filter((name) => matchesAny(['shop-*'], name))).toEqual(['shop-api', 'shop-*', 'shop-a*']);
});
