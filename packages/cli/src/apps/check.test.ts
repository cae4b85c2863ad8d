/** Tests reading apps from files and directories, and checking them without a cluster. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ErrorDetail, FlotillaError } from '@flotilla/shared';
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readConfigFiles } from '../document/config-source.ts';
import { hasApps } from '../document/index.ts';
import { locationText } from '../document/locations.ts';
import { checkApps } from './check.ts';
import { AppInput } from './input.ts';

const SHOP = 'app: shop\nhosts: [shop.test, www.shop.test]\nbackends: [10.0.0.1:80]\n';
const BLOG = 'app: blog\nhosts: [blog.test]\nbackends: [10.0.0.2:80]\n';

let directory = '';
beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'flotilla-apps-'))));
afterEach(() => rmSync(directory, { recursive: true, force: true }));

/** Writes `a.yaml`, `b.yaml` and so on, and reads their directory. */
function read(...texts: readonly string[]) {
  for (const [at, text] of texts.entries()) writeFileSync(join(directory, `${'abc'[at]}.yaml`), text);
  return readConfigFiles(directory);
}

const linesOf = (details: readonly ErrorDetail[]): string[] =>
  details.map((detail) => `${locationText(detail)}: ${detail.message}`.replaceAll(`${directory}/`, ''));

async function errorsOf(...texts: readonly string[]): Promise<string[]> {
  try {
    await checkApps(read(...texts), null, false);
    return [];
  } catch (error) {
    if (!(error instanceof FlotillaError)) throw error;
    return linesOf(error.details);
  }
}

it.for([
  [true, SHOP],
  [true, 'site: shop\nbackends: [10.0.0.1:80]'],
  [true, 'host: shop.test'],
  [true, 'app: shop\nlisteners: []'],
  [false, 'pools: []\ncertificates: []'],
  [false, 'listeners: []\nhosts: [shop.test]'],
  [false, 'nodeId: n1'],
] as const)('returns %s when asked whether this is an app: %j', ([isApp, text]) => {
  expect(hasApps(read(text))).toBe(isApp);
});

it('resolves short forms, anchors, variables and certificate files in an app', async () => {
  writeFileSync(join(directory, 'shop.pem'), CERTIFICATE_ONE.certPem);
  writeFileSync(join(directory, 'shop.key'), CERTIFICATE_ONE.keyPem);
  const files = read(`x-check: &check { intervalMs: 3s }
app: shop
hosts: \${FLOTILLA_UNSET:-Shop.Test}
pools: [{ name: secure, upstream: { tls: {} }, backends: https://10.0.0.2 }]
backends: http://10.0.0.1
health: *check
certificates: [{ name: shop, certFile: shop.pem, keyFile: shop.key }]`);
  expect(await new AppInput(files, true).body()).toEqual({
    apps: [
      {
        app: 'shop',
        hosts: ['shop.test'],
        pools: [{ name: 'secure', upstream: { tls: {} }, backends: [{ id: '10-0-0-2-443', address: '10.0.0.2:443' }] }],
        backends: [{ id: '10-0-0-1-80', address: '10.0.0.1:80' }],
        health: { intervalMs: 3_000 },
        certificates: [{ name: 'shop', certPem: CERTIFICATE_ONE.certPem, keyPem: CERTIFICATE_ONE.keyPem }],
      },
    ],
  });
});

it.for<[string[], RegExp]>([
  [[SHOP.replace('hosts', 'host')], /^a.yaml:2:1: host: .*write hosts: \[NAME\]$/],
  [[SHOP.replace('app', 'site')], /^a.yaml:1:1: site: .*write app: NAME$/],
  [[SHOP.replace(/\[(shop.*)\]/, '$1')], /^a.yaml:2:1: hosts: must be a list; write/],
  [[`${SHOP}listeners: []`], /^a.yaml:4:1: listeners: belongs to a cluster file; move it/],
  [[`${SHOP}settings: {}`], /^a.yaml:4:1: settings: belongs to a cluster file/],
  [[`${SHOP}secrets: []`], /^a.yaml:4:1: secrets: .*secrets set NAME$/],
  [[`${SHOP}healthCheck: {}`], /^a.yaml:4:1: healthCheck: .*"?health"?\??$/],
  [[`${SHOP}---\n${BLOG}`], /^a.yaml:4:1: .*put each into a file of its own/],
  [[SHOP, BLOG.replace('app: blog', 'app: shop')], /^b.yaml:1:1: app: shop is already .* in a.yaml:1:1$/],
  [
    [SHOP, BLOG.replace('blog.test', 'WWW.shop.test')],
    /^b.yaml:2:9: hosts\[0\]: www.shop.test already .* a.yaml:2:20$/,
  ],
  [[SHOP, `${BLOG}pools: [{ name: shop }]`], /^b.yaml:4:9: pools\[0\]: app shop already has pools.shop/],
  [['pools: [{ name: blog }]', BLOG], /^b.yaml:1:1: app: the cluster file already has pools.blog/],
  [['pools: [{ name: api, helth: {} }]', BLOG], /^a.yaml:1:22: pools\[0\].helth: /],
  [[SHOP, `${BLOG}listener: { abortOnClose: true }`], /^b.yaml:1:1: httpPort: port 80 .*choose another port/],
])('refuses %j with the location and the remedy', async ([texts, error]) => {
  expect(await errorsOf(...texts)).toContainEqual(expect.stringMatching(error));
});

it('reports an error of the expanded resources once, at the field that caused it', async () => {
  const shop = `${SHOP}health: { intervalMs: 1s, timeoutMs: 2s }
filters: [{ type: deny, when: { pathRegex: '(' } }]
routes:
  - match: { path: /a }
    filters: [{ type: deny, when: { pathRegex: '[' } }]
httpPort: 81
listener: { trustedProxies: [nowhere] }`;
  const places = (await errorsOf(BLOG, shop)).map((line) => line.split(': ', 2).join(' '));
  expect(places.sort()).toEqual([
    'b.yaml:10:30 listener.trustedProxies[0]',
    'b.yaml:4:27 health.timeoutMs',
    'b.yaml:5:33 filters[0].when.pathRegex',
    'b.yaml:8:37 routes[0].filters[0].when.pathRegex',
  ]);
});

it('lists what only the cluster can have as not checked, and still finds the warnings', async () => {
  const shop = `${SHOP}certificate: wildcard
address: front
filters: [{ type: basic-auth, users: staff }]
routes:
  - { match: { pathPrefix: /api }, pool: api, headers: { set: { X-Client: $remote_addr } } }`;
  const { warnings, notChecked } = await checkApps(read(shop), null);
  expect(linesOf(warnings)).toEqual([expect.stringMatching(/^a.yaml:8:\d+: routes\[0\].headers.set.*\$remote_addr/)]);
  expect(linesOf(notChecked).slice(1).sort()).toEqual([
    'a.yaml:4:1: certificate: whether the cluster has certificate "wildcard"',
    'a.yaml:5:1: address: whether the cluster has virtual address "front"',
    'a.yaml:6:31: filters[0].users: whether the cluster has secret "staff"',
    'a.yaml:8:36: routes[0].pool: whether the cluster has pool "api"',
  ]);
});

it('accepts an app that needs a certificate or a CA of the cluster, and says so', async () => {
  const { warnings, notChecked } = await checkApps(read(`${SHOP}httpPort: null`, `${BLOG}acme: {}`), null);
  expect(warnings).toEqual([]);
  expect(linesOf(notChecked).filter((line) => line.includes('a certificate or CA'))).toHaveLength(2);
});

it('refuses an app with too many routes before it expands them', async () => {
  const hosts = Array.from({ length: 100 }, (_, at) => `h${at}.test`);
  const routes = Array.from({ length: 500 }, (_, at) => ({ match: { pathPrefix: `/p${at}/` } }));
  const errors = await errorsOf(JSON.stringify({ app: 'shop', hosts, backends: ['10.0.0.1:80'], routes }));
  expect(errors).toEqual([expect.stringMatching(/^a\.yaml:.*routes: are copied to each of 100 hosts/)]);
});
