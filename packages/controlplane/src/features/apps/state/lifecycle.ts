/** Keeps the rows of apps in step with changes of the configuration that know nothing about apps. */
import { spliceBetween } from '@flotilla/shared';
import { servesHttp, siteOf } from '@flotilla/shared/apps';
import type { Context } from '../../../state/context.ts';
import type { UndoRow } from '../../../state/rows.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import type { ConfigPlan } from '../../configuration/state/index.ts';
import { currentVersion, keyOf, liveApp, namesIn, writeApps } from './rows.ts';
import type { AppRow } from './tables.ts';

/** The rows of this many removed apps are always kept, and further ones while the history can restore their resources. */
const REMOVED_KEPT_COUNT = 100;
const REMOVED_MAX_COUNT = 25_000;

const allRows = ({ apps }: ReadonlyState): AppRow[] => Array.from(apps.entries(), ([, row]) => row);
const removed = (row: AppRow, index: number): AppRow => ({ ...row, index, removedRevision: index });
const revived = ({ removedRevision: _removedRevision, ...row }: AppRow, index: number): AppRow => ({ ...row, index });

/** Returns a function that reports whether any pool or route of an app exists. */
function resourceFinder(state: ReadonlyState): (row: AppRow) => boolean {
  let hosts: Set<string> | undefined;
  const readHosts = () =>
    new Set(
      Array.from(state.listeners.entries()).flatMap(([, row]) => (servesHttp(row) ? row.routes.map(siteOf) : [])),
    );
  return ({ owns }) =>
    namesIn(owns, 'pool').some((name) => state.pools.has(name)) ||
    namesIn(owns, 'host').some((host) => (hosts ??= readHosts()).has(host));
}

/** An app that a plan has left without pools and routes is removed, so that its names are free again. */
export function removeEmptyApps({ state, index }: Context, plan: ConfigPlan, undo: UndoRow): void {
  if (state.appClaims.size === 0) return;
  const keys = Object.keys(plan.pools).flatMap((name) => (plan.pools[name] === null ? keyOf('pool', name) : []));
  for (const [name, before] of Object.entries(undo.listeners ?? {})) {
    if (before === null) continue;
    const { at, removedCount } = spliceBetween(before.routes, plan.listeners[name]?.routes ?? []);
    for (const route of before.routes.slice(at, at + removedCount)) keys.push(keyOf('host', siteOf(route)));
  }
  const hasResources = resourceFinder(state);
  const owners = [...new Set(keys.flatMap((key) => state.appClaims.get(key) ?? []))];
  const empty = owners.flatMap((name) => liveApp(state, name) ?? []).filter((row) => !hasResources(row));
  writeApps(
    state,
    empty.map((row) => removed(row, index)),
  );
  if (empty.length > 0) evictRemoved(state);
}

export function evictRemoved(state: State): void {
  const { apps, history, meta } = state;
  const rows = allRows(state).filter(({ removedRevision }) => removedRevision !== undefined);
  const newestFirst = rows.toSorted((a, b) => (b.removedRevision ?? 0) - (a.removedRevision ?? 0));
  for (const [at, { name, removedRevision = 0 }] of newestFirst.entries()) {
    const isRestorable = removedRevision > meta.revision || history.has(String(removedRevision));
    if (at >= (isRestorable ? REMOVED_MAX_COUNT : REMOVED_KEPT_COUNT)) apps.delete(name);
  }
}

/** What a guard has undone is not an edit, so the apps return to their previous versions, and removed ones come back. */
export function undoVersions({ state, index }: Context, revisions: readonly number[]): void {
  const isUndone = (revision: number | undefined): boolean => revisions.includes(revision ?? -1);
  const changed = allRows(state).flatMap((row): AppRow[] => {
    const undone = row.versions.filter(({ revision }) => isUndone(revision));
    if (undone.length === 0 && !isUndone(row.removedRevision)) return [];
    const versions = row.versions.map((item) => (undone.includes(item) ? { ...item, undoneRevision: index } : item));
    const next = { ...(isUndone(row.removedRevision) ? revived(row, index) : row), index, versions };
    if (next.removedRevision !== undefined || !undone.includes(currentVersion(row))) return [next];
    return [
      undone.some(({ isFirst }) => isFirst) ? removed(next, index) : { ...next, owns: currentVersion(next).owns },
    ];
  });
  writeApps(state, changed);
}

/** After a rollback of the whole configuration, exactly those apps exist that did at that revision. */
export function restoreAppsOf({ state, index }: Context, revision: number): void {
  const hasResources = resourceFinder(state);
  const existed = ({ versions }: AppRow): boolean => {
    const oldest = versions.at(-1);
    return oldest !== undefined && (oldest.revision <= revision || oldest.isFirst !== true);
  };
  const rows = allRows(state);
  const younger = rows.filter((row) => row.removedRevision === undefined && !existed(row));
  writeApps(
    state,
    younger.map((row) => removed(row, index)),
  );
  const missing = rows.filter((row) => (row.removedRevision ?? 0) > revision && existed(row) && hasResources(row));
  // Of two apps that have had the same host, the one that was removed first is the one from that time.
  for (const row of missing.toSorted((a, b) => (a.removedRevision ?? 0) - (b.removedRevision ?? 0)))
    if (namesIn(row.owns, 'host').some((host) => !state.appClaims.has(keyOf('host', host))))
      writeApps(state, [revived(row, index)]);
}
