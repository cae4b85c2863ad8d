/** Registers the purges of the cache with the replicated state machine, including those that follow from a change of release. */
import { type CachePurge, LEVEL_OF } from '@flotilla/shared';
import Type from 'typebox';
import { commandSchema } from '../../../state/command-schema.ts';
import { type Context, ok } from '../../../state/context.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import { Table } from '../../../state/table.ts';
import { poolsIn } from '../../configuration/state/index.ts';
import { addPurge, oldestFirst, PURGE_LIMITS } from './purges.ts';
import { hasCacheFilter, isDown, listenerCaches } from './reads.ts';
import type { CachePurgeCommand, CacheTables } from './tables.ts';

export { routedSites } from './reads.ts';

const HOST_MAX_CHARS = 255;
const PREFIX_MAX_CHARS = 1_024;

/** The API accepts the same fields as the command. */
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

/** A restore ends shifts and deployments outside the log, and then there is neither an index nor a cache. */
type Writer = Pick<Context, 'state'> & Partial<Pick<Context, 'index' | 'changes'>>;

function store({ state, index, changes }: Writer, fields: Omit<CachePurge, 'index'>): void {
  if (index === undefined || changes === undefined) return;
  addPurge(state.cachePurges, { index, ...fields });
  changes.routingPart = true;
}

function applyPurge(context: Context, { host, pathPrefix }: CachePurgeCommand): CommandResult {
  store(context, { host, ...(pathPrefix !== undefined && { pathPrefix }) });
  // An application may purge after each edit, which must not displace the lasting part of the audit trail.
  recordAudit(context, 'cache', `purged ${host}${pathPrefix ?? ''}`, true);
  return ok(context, true);
}

const usesCache = ({ state }: Writer): boolean => clusterLevel(state) >= LEVEL_OF.cache && hasCacheFilter(state);

/** Purges the responses of the pools, or of all pools, except the assets that open pages still need. */
function purgePages(context: Writer, pools: readonly string[] | 'all'): void {
  if (!usesCache(context)) return;
  if (pools === 'all') store(context, { keepsImmutable: true });
  else for (const pool of new Set(pools)) store(context, { pool, keepsImmutable: true });
}

/** While all backends of a pool are down, its stored pages keep the site up. A backend that a rollback has moved is not down yet. */
function purgeAfterRollback(context: Context, pools: readonly string[] | 'all'): void {
  const { state } = context;
  const names = pools === 'all' ? state.pools.sortedKeys() : pools;
  const purged = clusterLevel(state) >= LEVEL_OF.outagePages ? names.filter((pool) => !isDown(state, pool)) : names;
  purgePages(context, purged.length === names.length ? pools : purged);
}

export const cacheState: StateFeature<CachePurgeCommand, CacheTables> = {
  tables: () => ({ cachePurges: new Table('cachePurges') }),
  secrecy: { cachePurges: 'public' },
  commands: { 'cache.purge': { level: LEVEL_OF.cache, schema: commandSchema(PURGE_FIELDS), apply: applyPurge } },
  onReleaseChanged: purgePages,
  onAppRolledBack: purgeAfterRollback,
  onShiftChanged(context: Writer, { shift, revision, endedAt }) {
    if (shift !== null && (revision === context.index || endedAt !== null)) purgePages(context, [shift.from, shift.to]);
  },
  afterRollback: (context) => purgeAfterRollback(context, 'all'),
  beforeGuardUndo: (context, _revisions, plan) => purgePages(context, [...poolsIn(plan)]),
  afterPlan(context, plan, undo) {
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
