/** Tests validation and normalization of configuration documents. */
import { describe, expect, it } from 'vitest';
import { KEPT_KEY } from './config.ts';
import { ERRORS_MAX_COUNT } from './limits.ts';
import { validateBackend, validateConfig, validatePool } from './validate.ts';

const CERT = '-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----';
const KEY = '-----BEGIN PRIVATE KEY-----\nAA==\n-----END PRIVATE KEY-----';

function errorsOf(document: unknown): string[] {
  const result = validateConfig(document);
  return result.ok ? [] : result.errors.map(({ path, message }) => `${path}: ${message}`).sort();
}

const web = (overrides: object = {}) => ({
  name: 'web',
  port: 8080,
  protocol: 'http',
  routes: [{ pool: 'api' }],
  ...overrides,
});
const api = (overrides: object = {}) => ({
  name: 'api',
  backends: [{ id: 'b1', address: '10.0.0.1:80' }],
  ...overrides,
});
const site = { name: 'site', certPem: CERT, keyPem: KEY };

/** Invalid documents, each with the complete list of expected errors. */
const INVALID_DOCUMENTS: readonly [what: string, document: unknown, errors: readonly string[]][] = [
  ['a string at the root', 'text', [': must be an object, is "text"']],
  ['a list at the root', [], [': must be an object, is a list']],
  [
    'unknown and misspelled fields',
    { setings: {}, extra: 1 },
    ['extra: is not a field that is known here', 'setings: is not a known field; did you mean "settings"?'],
  ],
  ['an object in place of a list', { listeners: {} }, ['listeners: must be a list, is an object']],
  [
    'missing required fields',
    { listeners: [{}], pools: [{ backends: [{}] }], certificates: [{}] },
    [
      'certificates[0].certPem: is required, unless acme is set',
      'certificates[0].name: is required',
      'listeners[0].name: is required',
      'listeners[0].port: is required',
      'listeners[0].protocol: is required',
      'pools[0].backends[0].address: is required',
      'pools[0].backends[0].id: is required',
      'pools[0].name: is required',
    ],
  ],
  [
    'wrong types and ranges',
    {
      listeners: [web({ port: 70_000, maxConnections: 1.5, tls: 'yes', protocol: 'htpp' })],
      pools: [api({ failOpen: 'no', slowStartMs: -1 })],
    },
    [
      'listeners[0].maxConnections: must be a whole number, is 1.5',
      'listeners[0].port: must be from 1 to 65535, is 70000',
      'listeners[0].protocol: must be one of "http", "https", "tcp", "tls", "udp", is "htpp"; did you mean "http"?',
      'listeners[0].tls: must be an object, is "yes"',
      'pools[0].failOpen: must be true or false, is "no"',
      'pools[0].slowStartMs: must be from 0 to 86400000, is -1',
    ],
  ],
  [
    'a version that YAML read as a number',
    {
      listeners: [web({ protocol: 'https', tls: { certificates: ['site'], minVersion: 1.2 } })],
      pools: [api()],
      certificates: [site],
    },
    ['listeners[0].tls.minVersion: must be one of "1.2", "1.3", is 1.2; write it as "1.2"'],
  ],
  [
    'dangling references',
    {
      listeners: [
        web({
          protocol: 'https',
          tls: { certificates: ['none'], clientCa: 'ca' },
          routes: [{ pool: 'apii', split: [{ pool: 'v2', weight: 10 }] }],
        }),
      ],
      pools: [api({ upstream: { tls: { ca: 'corp', clientCertificate: 'me' } } })],
    },
    [
      'listeners[0].routes[0].pool: there is no pool "apii"',
      'listeners[0].routes[0].split[0].pool: there is no pool "v2"',
      'listeners[0].tls.certificates[0]: there is no certificate "none"',
      'listeners[0].tls.clientCa: there is no certificate "ca"',
      'pools[0].upstream.tls.ca: there is no certificate "corp"',
      'pools[0].upstream.tls.clientCertificate: there is no certificate "me"',
    ],
  ],
  [
    'duplicate names, IDs and ports',
    {
      listeners: [web(), web(), web({ name: 'dns', protocol: 'udp' })],
      pools: [
        api(),
        api({
          backends: [
            { id: 'b1', address: 'a:1' },
            { id: 'b1', address: 'b:1' },
          ],
        }),
      ],
      certificates: [site, site],
    },
    [
      'certificates[1].name: "site" is already the name of certificates[0]',
      'listeners[1].name: "web" is already the name of listeners[0]',
      'listeners[1].port: 8080 (tcp) is already the port of listeners[0]; to share it, give one of them addresses',
      'pools[1].backends[1].id: "b1" is already the id of pools[1].backends[0]',
      'pools[1].name: "api" is already the name of pools[0]',
    ],
  ],
  [
    'missing or misplaced TLS settings',
    {
      listeners: [
        web({ name: 'a', protocol: 'https' }),
        web({ name: 'b', port: 1, tls: { certificates: ['site'] } }),
        web({ name: 'c', port: 2, protocol: 'https', tls: {} }),
        web({ name: 'd', port: 3, protocol: 'https', tls: { certificates: ['ca'] } }),
      ],
      pools: [api({ upstream: { protocol: 'h2' } }), api({ name: 'x', upstream: { protocol: 'h2c', tls: {} } })],
      certificates: [site, { name: 'ca', certPem: CERT }],
    },
    [
      'listeners[0].tls: is required for https, with at least one certificate',
      'listeners[1].tls: is for https listeners only; this one is http',
      'listeners[2].tls.certificates: needs at least one certificate',
      'listeners[3].tls.certificates[0]: certificate "ca" has no keyPem',
      'pools[0].upstream.tls: is required for h2; without TLS it is h2c',
      'pools[1].upstream.protocol: h2c is without TLS; with tls it is h2',
    ],
  ],
  [
    'incomplete or contradictory routes',
    {
      listeners: [
        web({
          routes: [
            {},
            { pool: 'api', redirect: { scheme: 'https' } },
            { redirect: {} },
            { match: { path: 'x', pathPrefix: '/y', sni: 'a', host: 'a:80' }, pool: 'api' },
            { pool: 'api', rewrite: { pathPrefix: 'z' } },
            {
              pool: 'api',
              split: [
                { pool: 'api', weight: 60 },
                { pool: 'v2', weight: 60 },
              ],
            },
            { pool: 'api', headers: { set: { 'x-a': 'b\r\nc: d' } } },
          ],
        }),
      ],
      pools: [api(), api({ name: 'v2' })],
    },
    [
      'listeners[0].routes[0]: needs a pool, a redirect, respond or files',
      'listeners[0].routes[1]: has both a pool and a redirect; only one can be',
      'listeners[0].routes[2].redirect: needs a scheme, a host or a path; as it is it would go round in circles',
      'listeners[0].routes[3].match.host: must be a host name, or "*." and a host name, without a port; is "a:80"',
      'listeners[0].routes[3].match.path: must begin with "/"',
      'listeners[0].routes[3].match.sni: is for tls listeners only; match on host',
      'listeners[0].routes[3].match: has both path and pathPrefix; only one can be',
      'listeners[0].routes[4].rewrite.pathPrefix: must begin with "/"',
      'listeners[0].routes[4].rewrite.pathPrefix: needs match.pathPrefix, which it replaces',
      'listeners[0].routes[5].split: weights are percent and add up to 120; at most 100',
      'listeners[0].routes[5].split[0].pool: "api" already has a share',
      'listeners[0].routes[6].headers.set["x-a"]: must not have control characters',
    ],
  ],
  [
    'HTTP settings on a TCP listener',
    {
      listeners: [
        web({
          protocol: 'tcp',
          routes: [
            {
              match: { host: 'a', sni: 'a', header: { a: 'b' } },
              pool: 'api',
              rewrite: { host: 'b' },
              headers: { remove: ['x'] },
            },
          ],
        }),
      ],
      pools: [api()],
    },
    [
      'listeners[0].routes[0].headers: is for http and https; this listener is tcp',
      'listeners[0].routes[0].match.header: is for http and https; this listener is tcp',
      'listeners[0].routes[0].match.host: is for http and https; this listener is tcp',
      'listeners[0].routes[0].match.sni: is for tls listeners only; this one is tcp',
      'listeners[0].routes[0].rewrite: is for http and https; this listener is tcp',
    ],
  ],
  [
    'malformed addresses, networks and PEM',
    {
      listeners: [
        web({ trustedProxies: ['10.0.0.0/33', 'fd00::/8'], proxyProtocol: { accept: true, trusted: ['x'] } }),
      ],
      pools: [
        api({
          backends: [
            { id: 'b1', address: '10.0.0.1' },
            { id: 'b2', address: '999.1.1.1:80' },
          ],
        }),
      ],
      certificates: [{ name: 'site', certPem: 'x', keyPem: 'y' }],
    },
    [
      'certificates[0].certPem: must be PEM text with "-----BEGIN CERTIFICATE-----"',
      'certificates[0].keyPem: must be PEM text with "-----BEGIN PRIVATE KEY-----", or empty',
      'listeners[0].proxyProtocol.trusted[0]: must be an address or a network such as 10.0.0.0/8, is "x"',
      'listeners[0].trustedProxies[0]: must be an address or a network such as 10.0.0.0/8, is "10.0.0.0/33"',
      'pools[0].backends[0].address: must be HOST:PORT such as "10.0.0.1:3000", "app.internal:3000" or "[fd00::1]:3000", is "10.0.0.1"',
      'pools[0].backends[1].address: must be HOST:PORT such as "10.0.0.1:3000", "app.internal:3000" or "[fd00::1]:3000", is "999.1.1.1:80"',
    ],
  ],
  [
    'a timeout above its interval and an affinity without a name',
    { pools: [api({ health: { intervalMs: 100, timeoutMs: 200 }, affinity: { type: 'header' } })] },
    [
      'pools[0].affinity.name: is required for header',
      'pools[0].health.timeoutMs: is 200; must not be more than intervalMs, which is 100',
    ],
  ],
  [
    'both type errors and cross-field errors',
    {
      listeners: [
        web({ routes: [{ pool: 'nope' }] }),
        { name: 'Bad', port: 'x', protocol: 'http', routes: [{ pool: 'nope' }] },
      ],
      pools: [api({ backends: [{ id: 'b1', address: 'bad', wieght: 5 }] })],
    },
    [
      'listeners[0].routes[0].pool: there is no pool "nope"',
      'listeners[1].name: must be 1 to 63 lower-case letters, digits and dashes, beginning with a letter or digit, is "Bad"',
      'listeners[1].port: must be a whole number, is "x"',
      'listeners[1].routes[0].pool: there is no pool "nope"',
      'pools[0].backends[0].address: must be HOST:PORT such as "10.0.0.1:3000", "app.internal:3000" or "[fd00::1]:3000", is "bad"',
      'pools[0].backends[0].wieght: is not a known field; did you mean "weight"?',
    ],
  ],
  [
    'a (kept) key that does not exist',
    { certificates: [{ name: 'site', certPem: CERT, keyPem: KEPT_KEY }] },
    ['certificates[0].keyPem: is "(kept)", but there is no key of certificate "site" to keep'],
  ],
];

describe('invalid documents', () => {
  it.each(INVALID_DOCUMENTS)('reports all errors in a document with %s', (_what, document, errors) => {
    expect(errorsOf(document)).toEqual([...errors].sort());
  });

  it('counts the errors that exceed the reporting limit', () => {
    const backends = Array.from({ length: ERRORS_MAX_COUNT + 5 }, (_, at) => ({ id: `b${at}`, address: 'bad' }));
    const errors = errorsOf({ pools: [api({ backends })] });
    expect(errors).toHaveLength(ERRORS_MAX_COUNT + 1);
    expect(errors).toContain(': and 5 more faults');
  });

  it('reports the errors of a single backend with relative paths', () => {
    const bad = validateBackend({ id: 'b1', address: 'x', weight: 2_000 });
    expect(bad).toMatchObject({ ok: false, errors: [{ path: 'weight' }, { path: 'address' }] });
    expect(validateBackend({ id: 'b1', address: 'x' })).toMatchObject({ ok: false, errors: [{ path: 'address' }] });
  });
});

describe('valid documents', () => {
  const EMPTY: unknown = expect.toSatisfy((value: unknown) => JSON.stringify(value) === '{}');
  it('fills in the default of every property', () => {
    const result = validateConfig({ listeners: [web()], pools: [api({ affinity: { type: 'cookie' } })] });
    expect(result).toMatchObject({
      ok: true,
      config: {
        listeners: [
          {
            tls: null,
            maxConnections: 20_000,
            timeouts: { headerMs: 10_000, idleMs: 75_000, requestMs: 60_000, tunnelMs: 3_600_000 },
            routes: [{ match: { host: null, header: EMPTY }, pool: 'api', split: [], redirect: null }],
          },
        ],
        pools: [
          {
            algorithm: 'round-robin',
            affinity: { type: 'cookie', name: '', ttlMs: 3_600_000, strict: false },
            health: { protocol: 'http', path: '/ready', expectStatus: [200], timeoutMs: 2_000, intervalMs: 5_000 },
            outlier: null,
            retry: { attempts: 2, budgetRatio: 0.2 },
            failOpen: false,
            upstream: { protocol: 'http1', tls: null, connectTimeoutMs: 2_000 },
            backends: [{ weight: 100, state: 'enabled', priority: 0, tags: EMPTY }],
          },
        ],
        certificates: [],
        settings: { readyWithoutQuorum: true, viaName: 'flotilla', drainPropagationMs: 3_000 },
      },
    });
  });

  it('leaves a normalized document unchanged when it is validated again', () => {
    const once = validateConfig({ listeners: [web()], pools: [api()], certificates: [site] });
    if (!once.ok) throw new Error('expected a valid document');
    expect(validateConfig(once.config)).toEqual(once);
    expect(JSON.stringify(validateConfig(JSON.parse(JSON.stringify(once.config))))).toBe(JSON.stringify(once));
  });

  it('accepts an empty or null document', () => {
    expect(validateConfig({})).toMatchObject({ ok: true, config: { listeners: [], pools: [] } });
    expect(validateConfig(null)).toMatchObject({ ok: true });
  });

  it('shortens the default health check timeout to fit a short interval', () => {
    expect(validatePool(api({ health: { intervalMs: 100 } }))).toMatchObject({ value: { health: { timeoutMs: 100 } } });
  });

  it('replaces (kept) with the stored private key', () => {
    const document = { certificates: [{ ...site, keyPem: KEPT_KEY }] };
    const kept = validateConfig(document, new Map([['site', KEY]]));
    expect(kept).toMatchObject({ ok: true, config: { certificates: [{ keyPem: KEY }] } });
  });

  it('warns about pools without usable backends', () => {
    const result = validateConfig({
      listeners: [web({ routes: [{ pool: 'api' }, { match: { path: '/x' }, pool: 'idle' }] })],
      pools: [api(), api({ name: 'idle', backends: [{ id: 'b1', address: 'a:1', weight: 0 }] }), { name: 'none' }],
    });
    expect(result).toMatchObject({
      ok: true,
      warnings: [{ path: 'pools[1].backends' }, { path: 'pools[2].backends' }],
    });
  });
});

it('accepts ten thousand backends in a thousand pools', () => {
  const pools = Array.from({ length: 1_000 }, (_, pool) => ({
    name: `p${pool}`,
    backends: Array.from({ length: 10 }, (_unused, at) => ({ id: `b${at}`, address: `10.0.${pool % 256}.${at}:80` })),
  }));
  expect(validateConfig({ pools })).toMatchObject({ ok: true });
});
