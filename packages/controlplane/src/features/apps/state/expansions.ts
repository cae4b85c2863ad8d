/** An update by the leader replaces the expansion of a version in place, so that it makes no version of the app. */
import type { Context } from '../../../state/context.ts';
import { currentVersion } from './rows.ts';
import type { AppRow, VersionRow } from './tables.ts';

/** A rollback to a time before these sees the later updates as edits. */
const REPLACED_MAX_COUNT = 4;

export function withExpansion(
  { state, index }: Context,
  row: AppRow,
  update: Pick<VersionRow, 'expansion' | 'owns'>,
): AppRow {
  const current = currentVersion(row);
  const { expansion, owns, replaced = [] } = current;
  const restorable = replaced.filter(({ untilRevision }) => state.history.has(String(untilRevision)));
  const all = [...restorable, { expansion, owns, untilRevision: index }].slice(-REPLACED_MAX_COUNT);
  const updated = { ...current, ...update, replaced: all };
  return { ...row, versions: row.versions.map((version) => (version === current ? updated : version)) };
}

/** Returns a version as it was at a revision of the configuration. */
export function asOfRevision(version: VersionRow, revision: number): VersionRow {
  const earlier = version.replaced?.find(({ untilRevision }) => revision < untilRevision);
  return earlier === undefined ? version : { ...version, expansion: earlier.expansion, owns: earlier.owns };
}
