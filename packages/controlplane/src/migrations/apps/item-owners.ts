/**
 * Gives each secret and uploaded certificate an owner. Below feature level 12, the log recorded only the team that had stored
 * an item, and the item belonged to the apps that used it.
 */
import { isSame, KIND_OF, LEVEL_OF } from '@flotilla/shared';
import { servesHttp, siteOf } from '@flotilla/shared/apps';
import type { ItemOwnerRow } from '../../features/apps/state/owner-tables.ts';
import { namedCertificate } from '../../features/apps/state/reservations.ts';
import { currentVersion, liveApps } from '../../features/apps/state/rows.ts';
import {
  certificateReferences,
  listenerReferences,
  poolReferences,
  readHistory,
  type Reference,
  routeReferences,
  rowsOf,
} from '../../features/configuration/state/index.ts';
import { matchesAny, ownerBefore, SCOPED_ACTOR } from '../../features/tokens/state/index.ts';
import type { Context } from '../../state/context.ts';
import { clusterLevel } from '../../state/feature-level.ts';
import type { ReadonlyState } from '../../state/state.ts';

type Team = readonly string[] | undefined;

export function recordItemOwners({ state }: Context, previousLevel: number): void {
  if (previousLevel >= LEVEL_OF.itemOwners || clusterLevel(state) < LEVEL_OF.itemOwners) return;
  for (const [key, row] of derivedOwners(state)) state.itemOwners.set(key, row);
  for (const table of [state.scopedItems, state.formerOwners])
    for (const key of Array.from(table.keys())) table.delete(key);
  for (const [name, row] of state.apps.entries()) {
    if (row.removedRevision === undefined) continue;
    const deletedAt = state.history.get(String(row.removedRevision))?.timeMs ?? currentVersion(row).at;
    state.appDeletions.set(name, { deletedAt });
  }
}

/** Returns the rows of `itemOwners` that a cluster below feature level 12 would get now. */
export function derivedOwners(state: ReadonlyState): Map<string, ItemOwnerRow> {
  const users = appsByItem(state);
  const replacements = replacedSecrets(state);
  const [writes, restarts] = [lastWrites(state), restartsByAdmins(state)];
  const rows = new Map<string, ItemOwnerRow>();
  const add = (key: string, team: Team, removedIndex?: number): void => {
    const apps = [...(users.get(key) ?? [])].sort();
    const restart = apps.length === 0 ? restartAfter(team, writes.get(key) ?? 0, restarts) : undefined;
    const owner = ownerAmong(restart === undefined ? team : undefined, apps);
    const allowed = apps.filter((app) => app !== owner.app).map((app) => ({ app, index: state.meta.revision }));
    const wasForeign = (revision: number): boolean =>
      !isSame(ownerBefore(state, key.slice('secret/'.length), revision), team);
    const movedIndex = Math.max(replacements.get(key)?.find(wasForeign) ?? 0, restart ?? 0);
    if (owner.app !== null || allowed.length > 0 || movedIndex > 0)
      rows.set(key, { ...owner, allowed, movedIndex, ...(removedIndex !== undefined && { removedIndex }) });
  };
  for (const list of ['secrets', 'certificates'] as const)
    for (const name of rowsOf(state, list).keys())
      add(`${KIND_OF[list]}/${name}`, state.scopedItems.get(`${KIND_OF[list]}/${name}`));
  for (const [key, [deletion = 0]] of replacements) {
    const name = key.slice('secret/'.length);
    if (!state.secrets.has(name)) add(key, ownerBefore(state, name, deletion), deletion);
  }
  return rows;
}

interface Restart {
  readonly app: string;
  readonly revision: number;
}

/** Returns when an admin has applied a file under the name of a deleted app, as far as the stored versions tell. */
function restartsByAdmins({ apps }: ReadonlyState): Restart[] {
  return Array.from(apps.entries()).flatMap(([app, { versions }]) =>
    versions
      .slice(0, -1)
      .filter(({ isFirst, restores, author }) => isFirst && restores === undefined && !author.startsWith(SCOPED_ACTOR))
      .map(({ revision }) => ({ app, revision })),
  );
}

/** An admin's file may be for another team, which must not get what the previous one has stored before. */
const restartAfter = (team: Team, written: number, restarts: readonly Restart[]): number | undefined =>
  restarts.find(({ app, revision }) => revision > written && matchesAny(team ?? [], app))?.revision;

/** Returns the last revision in the history that has written each secret and certificate. */
function lastWrites(state: ReadonlyState): Map<string, number> {
  const revisions = new Map<string, number>();
  for (const { revision, undo } of readHistory(state))
    for (const list of ['secrets', 'certificates'] as const)
      for (const name of Object.keys(undo[list] ?? {})) revisions.getOrInsert(`${KIND_OF[list]}/${name}`, revision);
  return revisions;
}

/** A team had already lost an item that only the apps of others used, and must not get it back. */
function ownerAmong(team: Team, users: readonly string[]): Pick<ItemOwnerRow, 'app' | 'team'> {
  if (team === undefined) return { app: null };
  if (users.length > 0) return { app: users.find((app) => matchesAny(team, app)) ?? null };
  const [app = null] = team;
  return team.length === 1 && app?.includes('*') === false ? { app } : { app, team };
}

/** Returns the revisions that have replaced or deleted a value of each secret, newest first. */
function replacedSecrets(state: ReadonlyState): Map<string, number[]> {
  const revisions = new Map<string, number[]>();
  for (const { revision, undo } of readHistory(state))
    for (const [name, value] of Object.entries(undo.secrets ?? {}))
      if (value !== null) revisions.getOrInsert(`secret/${name}`, []).push(revision);
  return revisions;
}

/** Returns the apps that name each item, apart from an app whose file lists it. */
function appsByItem(state: ReadonlyState): Map<string, Set<string>> {
  const users = new Map<string, Set<string>>();
  const add = (app: string | undefined, references: readonly Pick<Reference, 'list' | 'name'>[]): void => {
    for (const key of references.map(({ list, name }) => `${KIND_OF[list]}/${name}`))
      if (app !== undefined && state.appClaims.get(key) !== app) users.getOrInsert(key, new Set()).add(app);
  };
  for (const [name, row] of state.listeners.entries()) {
    add(state.appClaims.get(`listener/${name}`), listenerReferences(row));
    for (const route of servesHttp(row) ? row.routes : [])
      add(state.appClaims.get(`host/${siteOf(route)}`), routeReferences(route));
  }
  for (const [name, row] of state.pools.entries()) add(state.appClaims.get(`pool/${name}`), poolReferences(row));
  for (const [name, row] of state.certificates.entries())
    add(state.appClaims.get(`certificate/${name}`), certificateReferences(row));
  for (const row of liveApps(state)) {
    const name = namedCertificate(currentVersion(row).app);
    if (name !== undefined) add(row.name, [{ list: 'certificates', name }]);
  }
  return users;
}
