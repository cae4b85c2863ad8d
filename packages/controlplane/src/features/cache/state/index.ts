/** Registers the purges of the cache with the replicated state machine, and the expiries that follow from other changes. */
import { type CachePurge, LEVEL_OF, QUERY_DIGEST_CHARS } from '@flotilla/shared';
import { since } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema } from '../../../state/command-schema.ts';
import { type Context, ok } from '../../../state/context.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { UndoRow } from '../../../state/rows.ts';
import { Table } from '../../../state/table.ts';
import { type ConfigPlan, poolsIn } from '../../configuration/state/index.ts';
import { addPurge, oldestFirst, PURGE_LIMITS } from './purges.ts';
import { hasCacheFilter, isDown, listenerCaches } from './reads.ts';
import type { CachePurgeCommand, CacheTables } from './tables.ts';

export { routedSites } from './reads.ts';

const HOST_MAX_CHARS = 255;
const PREFIX_MAX_CHARS = 1_024;
export const QUERY_DIGESTS_MAX_COUNT = 16;

/** The fields that the API and the command have in common. */
export const PURGE_FIELDS = {
  host: Type.String({
    minLength: 1,
    maxLength: HOST_MAX_CHARS,
    description: 'A name without a port, or `*.example.com` for all names below that one.',
  }),
  pathPrefix: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: PREFIX_MAX_CHARS,
      description: 'Only paths that begin with this text, with any query. By default, all paths.',
    }),
  ),
};

const COMMAND_FIELDS = {
  ...PURGE_FIELDS,
  queryDigests: since(
    12,
    Type.Optional(
      Type.Array(Type.String({ maxLength: QUERY_DIGEST_CHARS }), { minItems: 1, maxItems: QUERY_DIGESTS_MAX_COUNT }),
    ),
  ),
};

/** A restore ends shifts and deployments outside the log, and then there is neither an index nor a cache. */
type Writer = Pick<Context, 'state' | 'timeMs'> & Partial<Pick<Context, 'index' | 'changes'>>;

function store({ state, index, changes }: Writer, fields: Omit<CachePurge, 'index'>): void {
  if (index === undefined || changes === undefined) return;
  addPurge(state.cachePurges, { index, ...fields });
  changes.routingPart = true;
}

function applyPurge(context: Context, { host, pathPrefix, queryDigests }: CachePurgeCommand): CommandResult {
  store(context, { host, ...(pathPrefix !== undefined && { pathPrefix }), ...(queryDigests && { queryDigests }) });
  const scope = queryDigests === undefined ? '' : ' (one URL)';
  // An application may purge after each edit, which must not displace the lasting part of the audit trail.
  recordAudit(context, 'cache', `purged ${host}${pathPrefix ?? ''}${scope}`, true);
  return ok(context, true);
}

const usesCache = ({ state }: Writer): boolean => clusterLevel(state) >= LEVEL_OF.cache && hasCacheFilter(state);

const expires = ({ state }: Writer): boolean => clusterLevel(state) >= LEVEL_OF.expiredPages;

/** Expires the responses of the pools, or of all pools, except the assets that open pages still need. Lower levels remove them. */
function expirePages(context: Writer, pools: readonly string[] | 'all'): void {
  if (pools.length === 0 || !usesCache(context)) return;
  const fields = { keepsImmutable: true, ...(expires(context) && { expiredAt: context.timeMs }) } as const;
  if (pools === 'all') store(context, fields);
  else for (const pool of new Set(pools)) store(context, { pool, ...fields });
}

/** Level 11 removes the pages, and therefore spares a pool whose backends are all down. */
function expireAfterRollback(context: Context, pools: readonly string[] | 'all'): void {
  const { state } = context;
  if (clusterLevel(state) !== LEVEL_OF.outagePages) return expirePages(context, pools);
  const names = pools === 'all' ? state.pools.sortedKeys() : pools;
  const purged = names.filter((pool) => !isDown(state, pool));
  expirePages(context, purged.length === names.length ? pools : purged);
}

/** Returns the pools that stay, and whose configuration names other servers than before. */
function poolsWithOtherBackends(plan: ConfigPlan, undo: UndoRow): string[] {
  const moved = Object.entries(plan.backends)
    .filter(([key, backend]) => backend?.address !== undo.backends?.[key]?.address)
    .map(([key]) => key.slice(0, key.indexOf('/')));
  const rediscovered = Object.entries(plan.pools)
    .filter(([name, pool]) => pool?.discover?.name !== undo.pools?.[name]?.discover?.name)
    .map(([name]) => name);
  return [...moved, ...rediscovered].filter((name) => plan.pools[name] !== null && undo.pools?.[name] !== null).sort();
}

export const cacheState: StateFeature<CachePurgeCommand, CacheTables> = {
  tables: () => ({ cachePurges: new Table('cachePurges') }),
  secrecy: { cachePurges: 'public' },
  commands: { 'cache.purge': { level: LEVEL_OF.cache, schema: commandSchema(COMMAND_FIELDS), apply: applyPurge } },
  onReleaseChanged: expirePages,
  onAppRolledBack: expireAfterRollback,
  onShiftChanged(context: Writer, { shift, revision, endedAt }) {
    if (shift !== null && (revision === context.index || endedAt !== null))
      expirePages(context, [shift.from, shift.to]);
  },
  afterRollback: (context) => expireAfterRollback(context, 'all'),
  beforeGuardUndo: (context, _revisions, plan) => expirePages(context, [...poolsIn(plan)]),
  afterPlan(context, plan, undo) {
    if (expires(context)) expirePages(context, poolsWithOtherBackends(plan, undo));
    // A later pool with the same name may belong to another app.
    const deleted = Object.keys(plan.pools).filter((name) => plan.pools[name] === null);
    if (deleted.length > 0 && usesCache(context)) for (const pool of deleted) store(context, { pool });
    const caches = (rows: typeof undo.listeners = {}): boolean =>
      Object.values(rows).some((row) => row !== null && listenerCaches(row));
    // A node that was away while there was no cache filter still has its old responses, and deployments left no purges then.
    const isFirst = caches(plan.listeners) && !caches(undo.listeners);
    if (isFirst && !hasCacheFilter(context.state, Object.keys(plan.listeners))) store(context, {});
  },
  onNewCluster({ cachePurges }) {
    while (cachePurges.size > 0) cachePurges.deleteOldest();
  },
  routingPart: ({ cachePurges }) => ({ cachePurges: oldestFirst(cachePurges) }),
  check: ({ cachePurges: { size } }) => (size > PURGE_LIMITS.rowsCount ? [`cachePurges has ${size} rows`] : []),
};
