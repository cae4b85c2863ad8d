/**
 * The line of an app's versions. Its row stores the last few files. The history has an entry for every version, including
 * edits, and can reconstruct what the app served at that time.
 */
import { FlotillaError, isSame } from '@flotilla/shared';
import type { HistoryRow, ReadonlyState } from '../../../state-machine/index.ts';
import type { ListedVersion } from '../../configuration/index.ts';
import { appOwner, readHistory, stateAt } from '../../configuration/state/index.ts';
import { asOfRevision } from '../state/expansions.ts';
import { existedAt, storedVersionAt } from '../state/lifecycle.ts';
import { currentVersion } from '../state/rows.ts';
import type { AppRow, VersionRow } from '../state/tables.ts';
import { editsOf } from './edits.ts';
import { routesOfApps, type Site } from './site.ts';
import { appOf, editsOfApp, type LiveApp, readLiveApp } from './versions.ts';

export interface Version {
  readonly revision: number;
  readonly kind: 'file' | 'edit' | 'shift' | 'rollback' | 'undo';
  /** Absent if the history no longer has it. */
  readonly entry: HistoryRow | undefined;
  /** The file that was in effect. Absent if the app was deleted, or the file is no longer stored. */
  readonly file: VersionRow | undefined;
  /** True if a guard, a rollback or an overwrite has gone back past this version. */
  readonly isDiscarded: boolean;
}

export type RestorableVersion = Version & { readonly file: VersionRow };

/** Newest first. */
export function versionLine(state: ReadonlyState, row: AppRow): Version[] {
  const owner = appOwner(row.name);
  const history = new Map(readHistory(state).map((entry) => [entry.revision, entry]));
  const revisions = new Set([
    ...history.values().flatMap(({ revision, owners }) => (owners?.includes(owner) ? [revision] : [])),
    ...row.versions.flatMap(({ revision, undoneRevision }) => [revision, undoneRevision ?? revision]),
    ...(row.removedRevision === undefined ? [] : [row.removedRevision]),
  ]);
  let lastKept = Infinity;
  return [...revisions]
    .sort((a, b) => b - a)
    .map((revision) => {
      const entry = history.get(revision);
      const stored = row.versions.find((version) => version.revision === revision);
      const undone = row.versions.findLast(({ undoneRevision }) => undoneRevision === revision);
      const isDiscarded = revision > lastKept || stored?.undoneRevision !== undefined;
      const discardsAfter = entry?.discardsAfter?.[owner] ?? stored?.restores ?? (undone && undone.revision - 1);
      lastKept = Math.min(lastKept, discardsAfter ?? Infinity);
      const kind = undone === undefined ? kindOf(entry, stored, discardsAfter) : 'undo';
      const file = existedAt(row, revision) ? storedVersionAt(row, revision) : undefined;
      return { revision, kind, entry, file, isDiscarded };
    });
}

function kindOf(entry: HistoryRow | undefined, stored: VersionRow | undefined, discardsAfter: number | undefined) {
  if (entry?.action === 'guard.undo') return 'undo';
  if (entry?.action === 'guard.shift') return 'shift';
  if (stored !== undefined && stored.restores === undefined) return 'file';
  return discardsAfter === undefined ? 'edit' : 'rollback';
}

export interface PastApp extends LiveApp {
  /** The file with its expansion of that time, which may lack a redirect that the cluster has added since. */
  readonly file: VersionRow;
}

/** Returns the app as it was served in a version, or undefined if the history cannot tell. */
export function readVersion(
  state: ReadonlyState,
  row: AppRow,
  line: readonly Version[],
  { revision, file }: RestorableVersion,
): PastApp | undefined {
  // A version lasts until the next one, so it can be read at a later revision than its own.
  const oldest = readHistory(state).findLast(({ owners }) => owners !== undefined)?.previousRevision ?? Infinity;
  const at = Math.max(revision, oldest);
  const next = line.findLast((version) => version.revision > revision);
  if (at >= (next?.revision ?? Infinity)) return undefined;
  const versions = row.versions
    .filter((version) => version.revision <= file.revision)
    .map((version) => asOfRevision(version, at))
    .map(({ undoneRevision = Infinity, ...version }) => ({
      ...version,
      ...(undoneRevision <= at && { undoneRevision }),
    }));
  const pastFile = asOfRevision(file, at);
  const [past, pastRow] = [stateAt(state, at), { ...row, owns: pastFile.owns, versions }];
  return { ...readLiveApp(past, routesOfApps(past, [pastRow]), pastRow), file: pastFile };
}

const isRestorable = (version: Version): version is RestorableVersion => version.file !== undefined;

/** Returns the last version that differs from the current one, or the last file of a deleted app. */
export function previousVersion(
  state: ReadonlyState,
  row: AppRow,
  line: readonly Version[],
): RestorableVersion | undefined {
  const current = currentVersion(row);
  const restorable = line.filter(isRestorable);
  if (row.removedRevision !== undefined) return restorable.findLast(({ file }) => file === current);
  // Before it was last created, the name may have belonged to another site.
  const created = row.versions.find(({ isFirst, undoneRevision }) => isFirst && undoneRevision === undefined);
  const live = readLiveApp(state, routesOfApps(state, [row]), row);
  return restorable.find((version) => {
    if (version.isDiscarded || version.revision < (created?.revision ?? 0)) return false;
    const isSameFile = version.file.app === current.app;
    const past = version === line[0] ? undefined : readVersion(state, row, line, version);
    if (past === undefined) return !isSameFile;
    return isSameFile ? !isSame(editsOfApp(past), editsOfApp(live)) : !onlyAdoptsEdits(past, live);
  });
}

/** Whether the later file has only written down what edits had already changed, such as the pool after a shift. */
function onlyAdoptsEdits(past: LiveApp, live: LiveApp): boolean {
  // A file that adopts an added route gives it a name.
  const isEqual = (a: Site, b: Site): boolean => editsOf(a, b).every(({ path }) => path.endsWith('].name'));
  return !isEqual(past.current, live.current) && editsOfApp(past).length > 0 && isEqual(past.site, live.site);
}

/** Returns the version that was in effect at any revision of the configuration. */
export function versionAt(state: ReadonlyState, line: readonly Version[], at: number): RestorableVersion | undefined {
  const restorable = line.filter(isRestorable);
  const accepted = restorable.filter(({ file }) => file.undoneRevision === undefined);
  return (
    restorable.find(({ revision }) => revision === at) ??
    accepted.find(({ revision }) => revision < at && at <= state.meta.revision) ??
    accepted.find(({ revision, file }) => revision === file.revision && file.restores === at)
  );
}

export function missingVersion(state: ReadonlyState, row: AppRow, revision: number | undefined): FlotillaError {
  const which = revision === undefined ? 'no earlier version' : `no stored version of revision ${revision}`;
  const error = (hint: string) => new FlotillaError('NOT_FOUND', `app ${row.name} has ${which}`, { hint });
  const current = revision === undefined ? currentVersion(row) : undefined;
  const before = current?.isFirst && state.history.get(String(current.revision))?.previousRevision;
  if (before)
    return error(
      `It was created after revision ${before}. To undo that and all later changes, roll the whole configuration back to ${before}, and add ?changeApps=${row.name}`,
    );
  const stored = row.versions.filter((item) => item !== current && item.undoneRevision === undefined);
  if (stored.length === 0) return error('To change it, apply another file.');
  return error(`Name one of the stored revisions: ${stored.map((item) => item.revision).join(', ')}.`);
}

/**
 * Returns the entries of the history that are versions of an app, and its stored files that are older than the history. Those
 * under the app's previous name follow.
 */
export function historyOfApp(state: ReadonlyState, name: string): ListedVersion[] {
  const row = state.apps.get(name);
  if (row === undefined) return [];
  const first = row.versions.find(({ isFirst }) => isFirst === true);
  const renamed = first && state.apps.get(appOf(first).renamedFrom ?? '');
  const own = listedVersions(state, row);
  if (first === undefined || renamed?.removedRevision !== first.revision) return own;
  return [
    ...own.filter(({ revision }) => revision >= first.revision),
    ...historyOfApp(state, renamed.name).filter(({ revision }) => revision < first.revision),
  ];
}

function listedVersions(state: ReadonlyState, row: AppRow): ListedVersion[] {
  return versionLine(state, row).flatMap(({ revision, entry, file, isDiscarded }): ListedVersion | [] => {
    if (entry !== undefined) return { ...entry, isDiscarded };
    if (file?.revision !== revision) return [];
    const origin = { timeMs: file.at, author: file.author, source: '', action: 'app.change' };
    return { revision, previousRevision: 0, ...origin, summary: `app ${row.name} changed`, isDiscarded };
  });
}
