/** Reads and writes the rows of apps, and keeps their claims consistent with them. */
import type { Context } from '../../../state/context.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import { recordsOwners } from '../../configuration/state/index.ts';
import { keptVersions, VERSIONS_MAX_COUNT } from './eviction.ts';
import { recordDeletion } from './succession.ts';
import type { AppRow, VersionContent, VersionRow } from './tables.ts';

export type KeyKind = 'host' | 'pool' | 'certificate' | 'listener';

export const keyOf = (kind: KeyKind, name: string): string => `${kind}/${name}`;

/** Returns the names in the keys of one kind. */
export const namesIn = (keys: Iterable<string>, kind: KeyKind): string[] =>
  Array.from(keys).flatMap((key) => (key.startsWith(`${kind}/`) ? key.slice(kind.length + 1) : []));

/** Returns undefined for an app that was removed. */
export function liveApp({ apps }: ReadonlyState, name: string): AppRow | undefined {
  const row = apps.get(name);
  return row?.removedRevision === undefined ? row : undefined;
}

export const liveApps = ({ apps }: ReadonlyState): AppRow[] =>
  Array.from(apps.entries(), ([, row]) => row).filter(({ removedRevision }) => removedRevision === undefined);

/** The oldest stored version stands in if a guard has undone all of them. */
export const currentVersion = ({ versions }: AppRow): VersionRow =>
  versions.find(({ undoneRevision }) => undoneRevision === undefined) ?? (versions.at(-1) as VersionRow);

/** Returns the version that a file last gave the app, as opposed to a rollback. */
export const appliedVersion = (row: AppRow): VersionRow =>
  row.versions.find(({ undoneRevision, restores }) => (undoneRevision ?? restores) === undefined) ??
  currentVersion(row);

export const everOwned = ({ owns, versions }: AppRow): string[] => [...owns, ...versions.flatMap((item) => item.owns)];

/** Returns the version with which the app last gained a key, unless that is older than the stored ones. */
export const gainingVersion = ({ versions }: AppRow, key: string): VersionRow | undefined =>
  versions.find(({ isFirst }, at) => isFirst === true || versions[at + 1]?.owns.includes(key) === false);

/** Returns the row of an app that exists, and has this version as its current one. */
export function withVersion(
  { state, index, timeMs, author }: Context,
  { name, versions, removedRevision }: AppRow,
  content: Omit<VersionRow, 'revision' | 'at' | 'author'>,
): AppRow {
  const ended = (version: VersionRow): VersionRow =>
    removedRevision === undefined ? version : { removedRevision, ...version };
  const all = [{ ...content, revision: index, at: timeMs, author }, ...versions.map(ended)];
  const row = { name, index, owns: content.owns, versions: all };
  if (recordsOwners(state)) return { ...row, versions: keptVersions(state, all, appliedVersion(row)) };
  // The version of the last file is what edits are compared with, however many rollbacks follow it.
  return { ...row, versions: all.filter((version, at) => at < VERSIONS_MAX_COUNT || version === appliedVersion(row)) };
}

/**
 * Returns what an app's stored versions add to the size of the configuration: the length of the newest, or their total
 * length divided by the number that an app can keep, if that is more. Applying a file of the same size therefore never
 * enlarges the configuration, although it adds a version.
 */
export function sizeOfVersions(versions: readonly VersionContent[]): number {
  const lengths = versions.slice(0, VERSIONS_MAX_COUNT).map(({ app, expansion }) => app.length + expansion.length);
  return Math.max(lengths[0] ?? 0, lengths.reduce((sum, length) => sum + length, 0) / VERSIONS_MAX_COUNT);
}

export const sizeOfAllVersions = ({ apps }: ReadonlyState): number =>
  Array.from(apps.entries()).reduce((bytes, [, { versions }]) => bytes + sizeOfVersions(versions), 0);

/** Changes whenever any app does, or the owner of a secret or certificate. */
export const appsDigest = ({ apps, itemOwners }: ReadonlyState): string =>
  [apps, ...(itemOwners.size > 0 ? [itemOwners] : [])].map(({ lo, hi }) => `${lo}.${hi}`).join('.');

/** Writes rows in one step, so that keys can move between them. A key that another app has is left out. */
export function writeApps(state: State, rows: readonly AppRow[]): void {
  const { apps, appClaims } = state;
  for (const { name } of rows) for (const key of liveApp(state, name)?.owns ?? []) appClaims.delete(key);
  for (const row of rows) {
    const isLive = row.removedRevision === undefined;
    const owns = isLive ? [...new Set(row.owns)].filter((key) => !appClaims.has(key)) : row.owns;
    if (isLive) for (const key of owns) appClaims.set(key, row.name);
    else if (liveApp(state, row.name) !== undefined) recordDeletion(state, row.name);
    apps.set(row.name, { ...row, owns });
  }
}

export function checkClaims(state: ReadonlyState): string[] {
  const owned = liveApps(state).flatMap(({ name, owns }) => owns.map((key) => [key, name] as const));
  const lost = owned.filter(([key, name]) => state.appClaims.get(key) !== name);
  return [
    ...lost.map(([key, name]) => `apps: ${name} has no claim on ${key}`),
    ...(owned.length === state.appClaims.size ? [] : ['appClaims: a claim has no app']),
  ];
}
