/**
 * The defaults of a pool that have changed with a feature level. The schema keeps the previous ones, because stored pools
 * and log entries rely on them. A user's pool therefore gets the current ones written into it before it is stored, and
 * a stored pool gets the previous ones written into it before a user can send it back. See docs/versions.md.
 *
 * All functions accept unvalidated input, and leave malformed parts untouched.
 */
import { LEVEL_OF } from '../../feature-levels.ts';
import { isObject, omitDefaults } from '../../traversal.ts';
import { TTL_DEFAULT_MS } from './affinity.ts';
import { REMOVE_AFTER_DEFAULT_MS } from './discover.ts';
import { ALIVE_STATUSES } from './health.ts';
import { HealthSchema } from './pool.ts';
import { type PoolUse, useOfPools } from './pool-use.ts';

type Fields = Readonly<Record<string, unknown>>;

interface ChangedDefault {
  readonly level: number;
  /** The path of the object of the pool that has the fields. */
  readonly section: 'health' | 'upstream' | 'discover' | 'affinity' | 'affinity.cookie';
  /** Whether the section leaves the choice to the default. */
  readonly isOpen: (section: Fields, pool: unknown) => boolean;
  /** What the omitted fields mean in the log. */
  readonly previous: Fields;
  /** What they mean in a user's file. */
  readonly current: (section: Fields, use: () => PoolUse) => Fields;
}

const CHANGED_DEFAULTS: readonly ChangedDefault[] = [
  {
    level: LEVEL_OF.poolDefaults,
    section: 'health',
    isOpen: ({ protocol = 'http', path, expectStatus }) =>
      protocol === 'http' && path === undefined && expectStatus === undefined,
    previous: { protocol: 'http', path: '/ready', expectStatus: [200] },
    current: defaultCheck,
  },
  {
    level: LEVEL_OF.poolDefaults,
    section: 'upstream',
    isOpen: ({ maxConnections = 0, maxConnectionsScope }) => maxConnections !== 0 && maxConnectionsScope === undefined,
    previous: { maxConnectionsScope: 'node' },
    // The kernel engine cannot share a limit between nodes.
    current: (_upstream, use) => ({ maxConnectionsScope: use().hasKernelListener ? 'node' : 'cluster' }),
  },
  {
    level: LEVEL_OF.poolDefaults,
    section: 'discover',
    isOpen: ({ name, removeAfterMs }) => name !== undefined && removeAfterMs === undefined,
    previous: { removeAfterMs: REMOVE_AFTER_DEFAULT_MS },
    current: () => ({ removeAfterMs: null }),
  },
  {
    level: LEVEL_OF.poolDefaults,
    section: 'affinity',
    isOpen: ({ type, ttlMs }) => type === 'cookie' && ttlMs === undefined,
    previous: { ttlMs: TTL_DEFAULT_MS },
    current: () => ({ ttlMs: 0 }),
  },
  {
    level: LEVEL_OF.poolDefaults,
    section: 'affinity.cookie',
    isOpen: ({ sameSite }, pool) => sectionOf(pool, 'affinity')['type'] === 'cookie' && sameSite === undefined,
    previous: { sameSite: 'lax' },
    current: () => ({ sameSite: 'auto' }),
  },
];

/** A check that sets one of these fields is meant to use HTTP. */
const HTTP_CHECK_FIELD = /^(method|host|headers|otherRoleStatus|(expect|reject)Body(Regex)?)$/;

function defaultCheck(health: Fields, use: () => PoolUse): Fields {
  const { protocol, port, otherRoleStatus } = health;
  const given = Object.keys(omitDefaults(HealthSchema, health) as Fields);
  const kind = protocol === 'http' || given.some((field) => HTTP_CHECK_FIELD.test(field)) ? 'http' : use().traffic;
  // A UDP server need not accept connections, unless the check names a port for them.
  if (kind !== 'http') return { protocol: kind === 'udp' && !port ? 'none' : 'tcp' };
  const others: unknown[] = Array.isArray(otherRoleStatus) ? otherRoleStatus : [];
  return { expectStatus: ALIVE_STATUSES.filter((status) => !others.includes(status)) };
}

/** Adds the fields that `valuesOf` returns for each default of `level` or below that the pool leaves open. */
function withOpenFields<T>(pool: T, level: number, valuesOf: (changed: ChangedDefault, section: Fields) => Fields): T {
  if (!isObject(pool)) return pool;
  let result: Fields = pool;
  for (const changed of CHANGED_DEFAULTS) {
    const section = sectionOf(result, changed.section);
    if (changed.level <= level && changed.isOpen(section, result))
      result = withFields(result, changed.section.split('.'), valuesOf(changed, section));
  }
  return result as T;
}

function mapPools<T>(document: T, change: (pool: Fields) => unknown): T {
  if (!isObject(document) || !Array.isArray(document['pools'])) return document;
  return { ...document, pools: document['pools'].map((pool: unknown) => (isObject(pool) ? change(pool) : pool)) };
}

function sectionOf(pool: unknown, path: ChangedDefault['section']): Fields {
  const section = path.split('.').reduce((parent, name) => (isObject(parent) ? parent[name] : undefined), pool);
  return isObject(section) ? section : {};
}

/** Sets fields of the object at `path`, which is created if it is missing. */
function withFields(parent: Fields, [name, ...rest]: readonly string[], values: Fields): Fields {
  if (name === undefined) return { ...parent, ...values };
  const { [name]: child = {} } = parent;
  return isObject(child) ? { ...parent, [name]: withFields(child, rest, values) } : parent;
}

interface PoolContext {
  readonly level: number;
  readonly use: () => PoolUse;
  /** The pool that this one replaces. */
  readonly stored?: unknown;
}

/** Converts a user's pool to the form for the log. */
export function withCurrentDefaults<T>(pool: T, { level, use, stored }: PoolContext): T {
  const filled = withOpenFields(pool, level, ({ current }, section) => current(section, use));
  const { maxConnectionsScope, ...upstream } = sectionOf(filled, 'upstream');
  const before = sectionOf(stored, 'upstream');
  // `withPreviousDefaults` spells out the scope of a limit that is stored without one, and sending that back is no change.
  const isSpelledOut =
    maxConnectionsScope === 'node' && !!before['maxConnections'] && before['maxConnectionsScope'] === undefined;
  return isSpelledOut ? { ...filled, upstream } : filled;
}

/** Converts the pools of a user's document to the form for the log. */
export function documentWithCurrentDefaults<T>(document: T, level: number, storedPool?: (name: string) => unknown): T {
  const useOf = useOfPools(() => (isObject(document) ? document['listeners'] : []));
  return mapPools(document, (pool) => {
    const name = String(pool['name']);
    return withCurrentDefaults(pool, { level, use: () => useOf(name), stored: storedPool?.(name) });
  });
}

/** Converts a stored pool, with or without the defaults of the schema, to one that means the same in a user's file. */
export function withPreviousDefaults<T>(pool: T, level: number): T {
  return withOpenFields(pool, level, ({ previous }) => previous);
}

export function documentWithPreviousDefaults<T>(document: T, level: number): T {
  return mapPools(document, (pool) => withPreviousDefaults(pool, level));
}

/** Gives a user's pool the defaults that it had when it was stored as `stored`, which is in the form for the log. */
export function withDefaultsOf<T>(pool: T, stored: unknown): T {
  return withOpenFields(pool, Infinity, ({ section, previous }) =>
    Object.fromEntries(Object.entries(sectionOf(stored, section)).filter(([field]) => field in previous)),
  );
}

/**
 * Returns a function that gives a complete configuration the current defaults wherever `file` leaves them open, and
 * both `base` and that configuration have the previous ones. In a comparison of the results with `file`, a default that
 * has changed since `base` is then no edit of the file.
 */
export function defaultsUpdater(file: unknown, base: unknown, level: number): <T>(config: T) => T {
  const poolsOf = (document: unknown): Map<unknown, Fields> => {
    const pools = new Map<unknown, Fields>();
    mapPools(document, (pool) => pools.set(pool['name'], pool));
    return pools;
  };
  const [given, filled, original] = [poolsOf(file), poolsOf(documentWithCurrentDefaults(file, level)), poolsOf(base)];
  const update = (pool: Fields): Fields => {
    const { name } = pool;
    let result = pool;
    for (const { level: since, section, isOpen, previous } of CHANGED_DEFAULTS) {
      const hasPrevious = (other: unknown): boolean =>
        Object.entries(previous).every(([field, value]) => String(sectionOf(other, section)[field]) === String(value));
      if (since > level || !given.has(name) || !isOpen(sectionOf(given.get(name), section), given.get(name))) continue;
      if (!hasPrevious(pool) || !hasPrevious(original.get(name))) continue;
      const current = Object.entries(sectionOf(filled.get(name), section)).filter(([field]) => field in previous);
      result = withFields(result, section.split('.'), Object.fromEntries(current));
    }
    return result;
  };
  return (config) => mapPools(config, update);
}
