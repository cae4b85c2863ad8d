/** Tests the defaults of a pool that have changed with a feature level. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { LEVEL_OF } from '../../feature-levels.ts';
import { omitDefaults } from '../../traversal.ts';
import { type Config, ConfigSchema } from '../config.ts';
import { validateConfig } from '../validate.ts';
import { defaultsUpdater, documentWithCurrentDefaults, documentWithPreviousDefaults } from './changed-defaults.ts';
import { ALIVE_STATUSES } from './health.ts';

const LEVEL = LEVEL_OF.poolDefaults;

function documentOf(pool: object, protocols: readonly string[] = [], listener: object = {}) {
  const routes = [{ split: [{ pool: 'api', weight: 1 }] }];
  const listeners = protocols.map((protocol, at) => ({ name: `l${at}`, port: 80 + at, protocol, routes, ...listener }));
  return { listeners, pools: [{ name: 'api', ...pool }] };
}

function stored(document: object, level: number, previous?: Config): Config {
  const filled = documentWithCurrentDefaults(document, level, () => previous?.pools[0]);
  const validated = validateConfig(filled, undefined, undefined, { checksRelations: false });
  if (!validated.ok) throw new Error(JSON.stringify(validated.errors));
  return validated.config;
}

const LENIENT = { protocol: 'http', path: '/ready', expectStatus: ALIVE_STATUSES };

it.each<[object, string[], object]>([
  [{}, [], LENIENT],
  [{ intervalMs: 2_000 }, ['http'], LENIENT],
  [{}, ['tcp', 'http'], LENIENT],
  [{ protocol: 'http' }, ['tcp'], LENIENT],
  [{ expectBody: 'ok' }, ['tcp'], LENIENT],
  [{ otherRoleStatus: [429] }, [], { expectStatus: ALIVE_STATUSES.filter((status) => status !== 429) }],
  [{ path: '/ready' }, ['tcp'], { protocol: 'http', expectStatus: [200] }],
  [{ expectStatus: [204] }, ['tcp'], { protocol: 'http', expectStatus: [204] }],
  [{ protocol: 'redis' }, ['tcp'], { protocol: 'redis' }],
  [{}, ['tcp'], { protocol: 'tcp' }],
  [{ method: 'GET', host: null }, ['tls', 'udp'], { protocol: 'tcp' }],
  [{}, ['udp'], { protocol: 'none' }],
  [{ port: 53 }, ['udp'], { protocol: 'tcp' }],
])('completes the check %j of a pool with the listeners %j', (health, protocols, expected) => {
  expect(stored(documentOf({ health }, protocols), LEVEL).pools[0]?.health).toMatchObject(expected);
});

it.each<[object, object, string | undefined]>([
  [{ maxConnections: 5 }, {}, 'cluster'],
  [{ maxConnections: 5, maxConnectionsScope: 'node' }, {}, 'node'],
  [{ maxConnections: 5 }, { engine: 'kernel' }, 'node'],
  [{}, {}, undefined],
])('gives the limit %j of a pool with the listener %j the scope %s', (upstream, listener, scope) => {
  const [pool] = stored(documentOf({ upstream }, ['tcp'], listener), LEVEL).pools;
  expect(pool?.upstream.maxConnectionsScope).toBe(scope);
});

it.each<[object, number, object]>([
  [{ type: 'cookie' }, LEVEL, { ttlMs: 0, cookie: { sameSite: 'auto' } }],
  [{ type: 'cookie' }, LEVEL - 1, { ttlMs: 3_600_000, cookie: { sameSite: 'lax' } }],
  [{ type: 'cookie', ttlMs: 5_000, cookie: { path: '/a' } }, LEVEL, { ttlMs: 5_000, cookie: { sameSite: 'auto' } }],
  [{ type: 'cookie', cookie: { sameSite: 'lax' } }, LEVEL, { ttlMs: 0, cookie: { sameSite: 'lax' } }],
  [{ type: 'source-ip' }, LEVEL, { ttlMs: 3_600_000 }],
])('completes the affinity %j at level %i', (affinity, level, expected) => {
  expect(stored(documentOf({ affinity }), level).pools[0]?.affinity).toMatchObject(expected);
});

it('leaves malformed input for validation to report', () => {
  fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const pools = [value, { health: value, upstream: value, discover: value, affinity: value }];
      const listeners = [value, { routes: [value, { split: value }] }];
      for (const document of [value, { pools, listeners }]) documentWithCurrentDefaults(document, LEVEL);
    }),
    { seed: 1 },
  );
});

const optional = (fields: Record<string, readonly unknown[]>) =>
  fc.record(Object.fromEntries(Object.entries(fields).map(([name, values]) => [name, fc.constantFrom(...values)])), {
    requiredKeys: [],
  });
const files = fc
  .record({
    health: optional({ protocol: ['http', 'tcp'], path: ['/ready', '/up'], expectStatus: [[200], [204]], port: [81] }),
    upstream: optional({ maxConnections: [0, 5], maxConnectionsScope: ['node', 'cluster'] }),
    discover: fc.option(
      optional({ removeAfterMs: [0, 30_000] }).map((more) => ({ name: 'a.test', port: 80, ...more })),
    ),
  })
  .chain((pool) => fc.subarray(['http', 'tcp', 'udp']).map((protocols) => documentOf(pool, protocols)));

it('stores the same pool if its full or short output is applied, whatever level has stored it', () => {
  const property = fc.property(files, fc.constantFrom(LEVEL - 1, LEVEL), (file, level) => {
    const config = stored(file, level);
    for (const output of [config, omitDefaults(ConfigSchema, config) as object])
      expect(stored(documentWithPreviousDefaults(output, LEVEL), LEVEL, config)).toEqual(config);
  });
  fc.assert(property, { seed: 1, numRuns: 300 });
});

it('finds no edit in a file that was last applied with the previous defaults', () => {
  const property = fc.property(files, (file) => {
    const base = documentWithPreviousDefaults(stored(file, LEVEL - 1), LEVEL);
    expect(defaultsUpdater(file, base, LEVEL)(base)).toEqual(stored(file, LEVEL));
  });
  fc.assert(property, { seed: 1, numRuns: 300 });
});

it('keeps it as a difference if another user has chosen the previous default since the base', () => {
  const file = documentOf({ upstream: { maxConnections: 5 } });
  const live = stored(documentOf({ upstream: { maxConnections: 5, maxConnectionsScope: 'node' } }), LEVEL);
  expect(defaultsUpdater(file, stored(file, LEVEL), LEVEL)(live)).toEqual(live);
});
