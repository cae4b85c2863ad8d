/** Tests how addresses are completed. No connection is made. */
import { expect, it } from 'vitest';
import { parseServers } from './servers.ts';

const [CA, TOKEN] = [{ hasCa: true }, { hasToken: true }];

it.each([
  ['n1', {}, 'http://n1:7400/'],
  ['n1', CA, 'https://n1:7400/'],
  ['n1', TOKEN, 'https://n1:7400/'],
  ['n1:80', {}, 'http://n1/'],
  ['n1:80', CA, 'https://n1:80/'],
  ['n1:443/v1', TOKEN, 'https://n1/v1'],
  ['n1/a:1', {}, 'http://n1:7400/a:1'],
  ['fd00::1', TOKEN, 'https://[fd00::1]:7400/'],
  ['[fd00::1]', CA, 'https://[fd00::1]:7400/'],
  ['127.0.0.1.example:1', TOKEN, 'https://127.0.0.1.example:1/'],
  ['127.0.0.1:7401', TOKEN, 'http://127.0.0.1:7401/'],
  ['127.0.0.1:7401', CA, 'https://127.0.0.1:7401/'],
  ['localhost', TOKEN, 'http://localhost:7400/'],
  ['[::1]:1', TOKEN, 'http://[::1]:1/'],
  ['0.0.0.0:1', TOKEN, 'http://0.0.0.0:1/'],
  ['http://n1', { ...CA, ...TOKEN }, 'http://n1/'],
  ['https://n1', {}, 'https://n1/'],
])('completes the address %s with %o to %s', (text, credentials, expected) => {
  expect(parseServers(text, credentials).map(String)).toEqual([expected]);
});

it('parses a list of server addresses and rejects invalid ones', () => {
  expect(parseServers('h:1, https://x:2 ').map((url) => url.origin)).toEqual(['http://h:1', 'https://x:2']);
  expect(() => parseServers('ftp://x')).toThrow('ftp://x');
  expect(() => parseServers('h:port')).toThrow('"h:port"');
  expect(() => parseServers(' , ')).toThrow('at least one server');
});
