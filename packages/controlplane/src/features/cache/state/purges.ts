/** Stores purges in a bounded table. A row leaves it only when a wider one with at least its index takes its place. */
import type { CachePurge } from '@flotilla/shared';
import type { CacheTables } from './tables.ts';

type Purges = CacheTables['cachePurges'];

export const PURGE_LIMITS = { prefixesPerHostCount: 100, rowsCount: 2_000 };
/** A merge frees this part of a limit, so that it is rare. */
const MERGED_RATIO = 0.1;

/** The keys of released levels have only the first four parts. */
function keyOf({
  host = '',
  pathPrefix = '',
  pool = '',
  keepsImmutable,
  queryDigests = [],
  expiredAt,
}: CachePurge): string {
  const kind = expiredAt === undefined ? queryDigests : ['expiry'];
  return JSON.stringify([host, pathPrefix, pool, keepsImmutable === true, ...kind]);
}

export const oldestFirst = (purges: Pick<Purges, 'entries'>): CachePurge[] =>
  Array.from(purges.entries(), ([, row]) => row).sort((a, b) => a.index - b.index);

export function addPurge(purges: Purges, purge: CachePurge, limits = PURGE_LIMITS): void {
  purges.set(keyOf(purge), purge);
  const { host, pathPrefix } = purge;
  if (host !== undefined && pathPrefix !== undefined && purges.size > limits.prefixesPerHostCount) {
    const prefixes = oldestFirst(purges).filter((row) => row.host === host && row.pathPrefix !== undefined);
    if (prefixes.length > limits.prefixesPerHostCount) mergeOldest(purges, prefixes, { host });
  }
  if (purges.size > limits.rowsCount) mergeOldest(purges, oldestFirst(purges), {});
}

/** The wider purge gets an old index. With the current one, many purges of one team would remove the fresh pages of all. */
function mergeOldest(purges: Purges, rows: readonly CachePurge[], wider: Pick<CachePurge, 'host'>): void {
  const merged = rows.slice(0, Math.max(2, Math.ceil(rows.length * MERGED_RATIO)));
  const key = keyOf({ index: 0, ...wider });
  const index = Math.max(purges.get(key)?.index ?? 0, ...merged.map((row) => row.index));
  for (const row of merged) purges.delete(keyOf(row));
  purges.set(key, { index, ...wider });
}
