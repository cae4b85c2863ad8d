/**
 * Compares the CPU time per request of compression, regex routing and rate limiting with HAProxy and nginx.
 *
 *   ./scripts/with-node node bench/filters.ts [--rounds 2] [--seconds 2] [--connections 64] [--level 1]
 *                                             [--cases none,gzip,regex,rate-limit] [--only haproxy,nginx,flotilla]
 *
 * none        no filters, and a response of 12 bytes
 * gzip        32 KiB of HTML at --level. HAProxy built with libslz has only one level, so compare the body sizes too
 * regex       50 routes with regular expressions, of which the last one matches
 * rate-limit  a limit per client address that is not reached
 *
 * The proxy runs on core 0, the origins and the load generator on core 1. The CPU time includes all threads.
 * Needs wrk, nginx, haproxy, openssl and ports 8101-8502, 9001-9023, 17410, 17510 of 127.0.0.1.
 */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { haproxy, nginx, type NginxDirectives } from './harness/peers.ts';
import { type Contestant, cpuUs, LAUNCHER, ORIGIN_PORTS, Testbed, wrk } from './harness/testbed.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '2' },
    seconds: { type: 'string', default: '2' },
    connections: { type: 'string', default: '64' },
    level: { type: 'string', default: '1' },
    cases: { type: 'string', default: 'none,gzip,regex,rate-limit' },
    only: { type: 'string', default: 'haproxy,nginx,flotilla' },
  },
});
const FLOTILLA_PORT = 8110;
/** Unmeasured load before each run of Flotilla, to let the JIT compiler warm up. */
const WARM_UP_SECONDS = 2;
const PAGE_BYTES = 32_768;
const ROUTE_COUNT = 50;
const LIMIT_PER_SECOND = 1_000_000;
const SMALL_BODY = 'hello world\n';
const PATTERNS = Array.from({ length: ROUTE_COUNT }, (_, at) => `^/service${at + 1}/users/[0-9]+$`);

interface Case {
  readonly path: string;
  readonly body: string;
  readonly isCompressed?: boolean;
  readonly routes: readonly object[];
  readonly haproxy: readonly string[];
  readonly nginx: NginxDirectives;
}

const withFilter = (filter: object) => [{ match: {}, pool: 'origins', filters: [filter] }];

const CASES: Readonly<Record<string, Case>> = {
  none: { path: '/', body: SMALL_BODY, routes: [{ match: {}, pool: 'origins' }], haproxy: [], nginx: {} },
  gzip: {
    path: '/page.html',
    body: htmlPage(),
    isCompressed: true,
    routes: withFilter({ type: 'compress', gzipLevel: Number(values.level) }),
    haproxy: ['compression algo gzip', 'compression type text/html'],
    // With its default buffers, nginx would write a part of the body to a temporary file.
    nginx: { http: `gzip on; gzip_vary on; gzip_comp_level ${values.level}; proxy_buffers 8 64k;` },
  },
  regex: {
    path: `/service${ROUTE_COUNT}/users/12345`,
    body: SMALL_BODY,
    routes: PATTERNS.map((pathRegex) => ({ match: { pathRegex }, pool: 'origins' })),
    haproxy: PATTERNS.map((pattern) => `use_backend b if { path_reg '${pattern}' }`),
    nginx: {
      server: PATTERNS.map((pattern) => `location ~ "${pattern}" { proxy_pass http://origins; }`).join('\n'),
    },
  },
  'rate-limit': {
    path: '/',
    body: SMALL_BODY,
    routes: withFilter({ type: 'rate-limit', requests: LIMIT_PER_SECOND, perMs: 1000, key: 'client-ip' }),
    haproxy: [
      'stick-table type ip size 100k expire 10s store http_req_rate(1s)',
      'http-request track-sc0 src',
      `http-request deny deny_status 429 if { sc_http_req_rate(0) gt ${LIMIT_PER_SECOND} }`,
    ],
    nginx: {
      http: `limit_req_zone $binary_remote_addr zone=clients:10m rate=${LIMIT_PER_SECOND}r/s;`,
      server: `limit_req zone=clients burst=${LIMIT_PER_SECOND} nodelay;`,
    },
  },
};

/** Returns the same page in every run: repeated markup around varying text, which gzip reduces to about a quarter. */
function htmlPage(): string {
  let seed = 1;
  const below = (limit: number): number => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  const letter = (): string => 'eeettaaooiinnsshrdlcumwfgypb'.charAt(below(28));
  const vocabulary = Array.from({ length: 400 }, () => Array.from({ length: 2 + below(8) }, letter).join(''));
  const words = (count: number): string =>
    Array.from({ length: count }, () => vocabulary[below(1 + below(400))]).join(' ');
  let page = '<!doctype html>\n<html lang="en"><head><title>Products</title></head><body><ul class="products">\n';
  while (page.length < PAGE_BYTES) {
    const id = below(100_000);
    page +=
      `<li class="product card" data-id="${id}">\n` +
      `  <h2 class="title"><a href="/products/${id}">${words(3)}</a></h2>\n` +
      `  <p class="description">${words(20)}</p>\n  <span class="price">${below(500)}.${below(100)}</span>\n</li>\n`;
  }
  return page.slice(0, PAGE_BYTES);
}

function flotilla(routes: readonly object[]): Contestant {
  const backends = ORIGIN_PORTS.map((port) => ({ id: `o${port}`, address: `127.0.0.1:${port}` }));
  const config = {
    listeners: [{ name: 'web', port: FLOTILLA_PORT, protocol: 'http', accessLog: { sampleRatio: 0 }, routes }],
    pools: [{ name: 'origins', algorithm: 'round-robin', health: { protocol: 'tcp' }, backends }],
  };
  const file = testbed.file('flotilla.json', JSON.stringify(config));
  const data = mkdtempSync(join(testbed.folder, 'node-'));
  const command =
    `${LAUNCHER} node --node-id bench --data-dir ${data} --initial-config ${file} --api-listen 127.0.0.1:17410 ` +
    '--raft-listen 127.0.0.1:17510 --bind-address 127.0.0.1 --proxy-threads 1 --log-level warn';
  return { name: 'flotilla', port: FLOTILLA_PORT, command };
}

/** Returns the size of the body as sent. Throws if the proxy does not do the work that is to be measured. */
async function checkResponse(url: string, { body, isCompressed = false }: Case): Promise<number> {
  const [response] = await once(get(url, { headers: { 'accept-encoding': 'gzip' }, agent: false }), 'response');
  const sent = await buffer(response);
  const isGzip = response.headers['content-encoding'] === 'gzip';
  if (isGzip !== isCompressed || (isGzip ? gunzipSync(sent) : sent).toString() !== body)
    throw new Error(`unexpected response from ${url}: ${response.statusCode} ${JSON.stringify(response.headers)}`);
  return sent.length;
}

interface Total {
  readonly case: string;
  readonly proxy: string;
  requests: number;
  cpuUs: number;
  bodyBytes: number;
}

async function measure(contestant: Contestant, chosen: Case, total: Total): Promise<void> {
  const url = `http://127.0.0.1:${contestant.port}${chosen.path}`;
  const load = { connections: Number(values.connections), fields: ['Accept-Encoding: gzip'] };
  await testbed.during(contestant, '0', async (pid) => {
    total.bodyBytes = await checkResponse(url, chosen);
    if (contestant.name === 'flotilla') wrk(url, { ...load, seconds: WARM_UP_SECONDS });
    const before = cpuUs(pid);
    total.requests += wrk(url, { ...load, seconds: Number(values.seconds) }).requests;
    total.cpuUs += cpuUs(pid) - before;
  });
}

function pick<T>(choices: Readonly<Record<string, T>>, name: string): T {
  const choice = choices[name];
  if (choice === undefined) throw new Error(`unknown name "${name}"; use ${Object.keys(choices).join(', ')}`);
  return choice;
}

const proxies = values.only.split(',');
const totals = values.cases
  .split(',')
  .flatMap((name) => proxies.map((proxy): Total => ({ case: name, proxy, requests: 0, cpuUs: 0, bodyBytes: 0 })));
const testbed = new Testbed();
try {
  await testbed.startOrigin();
  mkdirSync(join(testbed.folder, `service${ROUTE_COUNT}`, 'users'), { recursive: true });
  for (const { path, body } of Object.values(CASES)) if (path !== '/') testbed.file(path, body);
  const certificate = testbed.certificate();
  const contestants: Readonly<Record<string, (chosen: Case) => Contestant>> = {
    haproxy: (chosen) => haproxy(testbed, null, chosen.haproxy),
    nginx: (chosen) => nginx(testbed, certificate, chosen.nginx),
    flotilla: (chosen) => flotilla(chosen.routes),
  };
  for (let round = 0; round < Number(values.rounds); round += 1) {
    for (const total of totals) {
      const chosen = pick(CASES, total.case);
      await measure(pick(contestants, total.proxy)(chosen), chosen, total);
    }
  }
} finally {
  await testbed.close();
}

const usPerRequest = (total: Total): number => total.cpuUs / total.requests;
console.table(
  totals.map((total) => ({
    case: total.case,
    proxy: total.proxy,
    'requests/s': Math.round(total.requests / Number(values.rounds) / Number(values.seconds)),
    'CPU µs/request': Number(usPerRequest(total).toFixed(1)),
    [`CPU relative to ${proxies[0]}`]: Number(
      (usPerRequest(total) / usPerRequest(totals.find((other) => other.case === total.case) ?? total)).toFixed(2),
    ),
    'body bytes': total.bodyBytes,
  })),
);
