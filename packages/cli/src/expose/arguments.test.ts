/** Tests the parsers for the arguments of `proxy` and `expose`. */
import { expect, it } from 'vitest';
import { collectTargets, parseListen, parseSiteName } from './arguments.ts';

it.each([
  ['10.0.0.21:3000', null, '10.0.0.21', 3000],
  [':3000', null, 'localhost', 3000],
  ['3000', null, 'localhost', 3000],
  ['http://0.0.0.0:8000/', 'http', 'localhost', 8000],
  ['My_App:80', null, 'my_app', 80],
  ['[FD00:0::1]:3000', null, 'fd00::1', 3000],
  ['http://app.internal', 'http', 'app.internal', 80],
  ['http://app.internal:443', 'http', 'app.internal', 443],
  ['HTTPS://app.internal/', 'https', 'app.internal', 443],
  ['https://[::1]:8443', 'https', '::1', 8443],
])('parses the backend %s', (text, scheme, host, port) => {
  expect(collectTargets(text)).toEqual([{ scheme, host, port }]);
});

it.each([
  ['', 'HOST:PORT'],
  ['app', 'HOST:PORT'],
  ['app:', 'HOST:PORT'],
  [':0', 'HOST:PORT'],
  [':65536', 'HOST:PORT'],
  ['10.0.0.256:80', 'HOST:PORT'],
  ['fd00::1:3000', 'HOST:PORT'],
  ['app:3000/api', 'HOST:PORT'],
  ['http://app:3000/api', 'path'],
  ['http://user:secret@app', 'password'],
  ['ftp://app', 'http or https'],
  ['unix://run/app.sock', 'path'],
  ['https://a,b:80', 'all backends or none'],
])('rejects the backend "%s"', (text, message) => {
  expect(() => collectTargets(text)).toThrow(message);
});

it('accepts a Unix socket that is written as a URL', () => {
  expect(collectTargets('unix:///run/app.sock')).toEqual(collectTargets('unix:/run/app.sock'));
});

it('collects repeated and comma-separated backends without duplicates', () => {
  expect(collectTargets(':2, :3', collectTargets(':1,:2')).map(({ port }) => port)).toEqual([1, 2, 3]);
});

it('parses listen addresses, and refers to expose for names', () => {
  const hosts = [':80', '80', 'localhost:80', 'http://localhost:80/', '[::]:80'].map((text) => parseListen(text).host);
  expect(hosts).toEqual(['0.0.0.0', '0.0.0.0', '127.0.0.1', '127.0.0.1', '::']);
  for (const text of ['shop.example.com', 'shop.example.com:80', 'https://localhost:8443', ':0', ''])
    expect(() => parseListen(text), text).toThrow('use expose');
});

it('normalizes site names and rejects URLs', () => {
  const names = ['Shop.Example.COM.', 'bücher.example', '*.example.com', '10.0.0.1', 'FD00::1'].map(parseSiteName);
  expect(names).toEqual(['shop.example.com', 'xn--bcher-kva.example', '*.example.com', '10.0.0.1', '[fd00::1]']);
  for (const text of ['https://shop.example.com', 'shop.example.com:8443', 'a b', '*', 'a.*.com', '', '10.1'])
    expect(() => parseSiteName(text), text).toThrow('shop.example.com');
});
