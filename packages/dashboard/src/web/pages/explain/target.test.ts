/** Tests how a typed URL becomes a listener, a host and a path. */
import { expect, it } from 'vitest';
import { type Listener, resolveUrl } from './target.ts';

const listener = (name: string, protocol: string, ports: string, ...addresses: string[]): Listener => ({
  name,
  protocol,
  ports,
  addresses,
});

const LISTENERS = [
  listener('web', 'http', '80'),
  listener('secure', 'https', '443'),
  listener('demo', 'http', '8080'),
  listener('lan', 'http', '9000', '10.0.0.1', 'fd00::1'),
  listener('local', 'http', '9000', '127.0.0.1'),
  listener('range', 'tcp', '7000-7009'),
  listener('dns', 'udp', '53'),
];

it.each([
  ['http://Example.com/a?b=c#d', 'web', 'example.com', '/a?b=c'],
  [' example.com ', 'web', 'example.com', '/'],
  ['example.com?q=1', 'web', 'example.com', '/?q=1'],
  ['HTTPS://user:secret@example.com:443', 'secure', 'example.com', '/'],
  ['example.com:443/x', 'secure', 'example.com:443', '/x'],
  ['wss://example.com/socket', 'secure', 'example.com', '/socket'],
  ['bücher.example/grüße ?a=%20', 'web', 'xn--bcher-kva.example', '/gr%C3%BC%C3%9Fe%20?a=%20'],
  ['example.com/a/../b//c/..%2f', 'web', 'example.com', '/a/../b//c/..%2f'],
  ['example.com/login?next=https://other.example', 'web', 'example.com', '/login?next=https://other.example'],
  ['http://[FD00:0::1]:9000/', 'lan', '[fd00::1]:9000', '/'],
  ['::1', 'web', '[::1]', '/'],
  ['127.0.0.1:9000', 'local', '127.0.0.1:9000', '/'],
  ['tcp://db.example:7005', 'range', 'db.example:7005', '/'],
  ['udp://10.0.0.1:53', 'dns', '10.0.0.1:53', '/'],
])('resolves %s', (url, name, host, path) => {
  expect(resolveUrl(url, LISTENERS, '')).toMatchObject({ query: { listener: name, host, path }, message: '' });
});

it.each([
  ['http://127.0.0.1:8081/', 'demo', 'This assumes that a port offset or mapping leads to demo on port 8080.'],
  ['https://example.com:31443/', 'secure', 'No listener is configured for port 31443.'],
  ['http://example.com:31080/', undefined, 'No listener is configured for port 31080. If ports are shifted'],
  ['example.com:9000', undefined, 'Port 9000 has the listeners lan and local.'],
  ['10.0.0.2:9000', undefined, 'No listener is bound to 10.0.0.2 on port 9000.'],
  ['https://example.com:8080', undefined, 'Listener demo on port 8080 expects http, not https.'],
  ['/cart', undefined, 'Choose a listener.'],
  ...['ftp://example.com', 'constructor://x', 'http://', 'a b', '[::1', 'example.com:99999', 'a\\b'].map(
    (url): [string, undefined, string] => [url, undefined, 'Enter a URL or a path'],
  ),
])('explains why %s does not determine a listener', (url, name, text) => {
  const { query, message } = resolveUrl(url, LISTENERS, '');
  expect(query?.listener).toBe(name);
  expect(message).toContain(text);
});

it('uses the chosen listener, and the only one for a path', () => {
  const { query, choices } = resolveUrl('example.com:9000', LISTENERS, 'local');
  expect([query?.listener, choices.map(({ name }) => name)]).toEqual(['local', ['lan', 'local']]);
  expect(resolveUrl('example.com', LISTENERS, 'gone')).toMatchObject({
    query: null,
    message: 'There is no listener gone.',
  });
  expect(resolveUrl('/cart', LISTENERS.slice(0, 2), '').query).toEqual({ listener: 'web', path: '/cart' });
});
