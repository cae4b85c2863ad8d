/** Tests the import of queues, retries, buffers and the timeouts that they depend on. */
import { expect, it } from 'vitest';
import { importHaproxy } from './haproxy/testing.ts';
import { importText } from './testing.ts';

const UPSTREAM = 'upstream app { server 127.0.0.1:1; server 127.0.0.1:2; }';
const importNginx = (text: string) => importText({ 'nginx.conf': text }, { format: 'nginx' });
const site = (location: string, http = ''): string =>
  `${http} server { location / { ${location} proxy_pass http://app; } }`;

it.each<[string, object, object]>([
  [site(''), {}, { upstream: { rotateAddresses: true } }],
  [site('', UPSTREAM), { routes: [{ timeouts: { requestMs: 120_000 } }] }, { upstream: { responseTimeoutMs: 60_000 } }],
  [
    site('proxy_read_timeout 2s;', UPSTREAM),
    { routes: [{ timeouts: { requestMs: 4000, uploadMs: 60_000 } }] },
    { retry: { on: ['connect-failure', 'reset', 'timeout'] }, upstream: { responseTimeoutMs: 2000 } },
  ],
  [
    site('proxy_read_timeout 2s; proxy_next_upstream off;', UPSTREAM),
    { routes: [{ timeouts: { requestMs: 2000 } }] },
    { retry: { attempts: 0 } },
  ],
  [site('', 'client_body_timeout 5s;'), { routes: [{ timeouts: { uploadMs: 5000 } }] }, {}],
  [site('proxy_buffer_size 96k;', 'large_client_header_buffers 4 16k;'), { maxHeaderBytes: 98_304 }, {}],
  [site('', 'large_client_header_buffers 8 64k;'), { maxHeaderBytes: 262_144 }, {}],
  ['stream { server { listen 514 udp; proxy_responses 0; proxy_pass 127.0.0.1:1; } }', { udp: { responses: 0 } }, {}],
])('imports the limits of %s', async (text, listener, pool) => {
  const { document, directives } = await importNginx(text);
  expect(directives('unsupported', 'unsafe')).toEqual([]);
  expect(document).toMatchObject({ listeners: [listener], pools: [pool] });
});

it.each([
  ['maxHeaderBytes', site('proxy_buffer_size 32k;', 'large_client_header_buffers 4 8k;')],
  ['rotateAddresses', site('', 'upstream app { ip_hash; server a; }')],
  ['responseTimeoutMs', site('', 'upstream app { server a max_conns=1; server b max_conns=1; }')],
])('does not set %s for %s', async (field, text) => {
  expect(JSON.stringify((await importNginx(text)).document)).not.toContain(field);
});

it.each<[string, object, object]>([
  ['maxconn 2', { maxConnections: 2, timeouts: { queueMs: 86_400_000 } }, {}],
  ['timeout connect 5s', {}, { upstream: { reconnectMs: 3000, queueTimeoutMs: 3000 } }],
  ['timeout connect 100ms | retries 5', {}, { upstream: { reconnectMs: 500 } }],
  [
    'timeout server 2s | retries 1 | retry-on response-timeout',
    { timeouts: { requestMs: 4000 } },
    { upstream: { responseTimeoutMs: 2000 } },
  ],
  ['timeout client 5s | timeout server 9s', { timeouts: { uploadMs: 5000, idleMs: 9000 } }, {}],
  ['option http-buffer-request', { routes: [{ buffering: { request: true } }] }, {}],
  ['global | tune.bufsize 65536', { maxHeaderBytes: 65_536 }, {}],
])('imports the HAProxy settings %s', async (lines, listener, pool) => {
  const { document } = await importHaproxy(`listen a | mode http | bind :80 | server a 127.0.0.1:1 | ${lines}`);
  expect(document).toMatchObject({ listeners: [listener], pools: [pool] });
});
