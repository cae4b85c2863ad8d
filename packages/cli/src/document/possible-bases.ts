/** Collects the configurations that a file may have been edited from, for the rule in `apply-rule.ts`. */
import { type Config, isSame, merge, type RevisionSummary } from '@flotilla/shared';
import { differences, type Doubt, type Situation } from './apply-rule.ts';
import { type FileFacts, hasComment, type Lineage, type Version } from './lineage.ts';
import { isSameOrigin, type Origin } from './revision-line.ts';

/** What the cluster has stored. Both functions return null if that is no longer the case. */
export interface Archive {
  /** Newest first. */
  readonly history: readonly Pick<RevisionSummary, 'revision' | 'previousRevision' | 'at' | 'action'>[];
  configAt(revision: number): Promise<Config | null>;
  contentOf(version: Version): Promise<Config | null>;
}

type Bases = Omit<NonNullable<Situation['versions']>, 'file' | 'live'>;

export const isStored = (history: readonly Origin[], origin: Origin): boolean =>
  history.some((item) => isSameOrigin(item, origin));

/** Makes the changes between `from` and `to` in `target`. */
const replay = (from: Config | null, to: Config | null, target: Config | null): Config | null =>
  from && to && target && merge(from, target, to).value;

/** `updaterFor` returns the function that removes the differences from `file` that only a changed default causes. */
export async function possibleBases(
  archive: Archive,
  file: Config,
  { saved, commit, own, start, suspects }: Lineage & Pick<FileFacts, 'saved' | 'commit'>,
  updaterFor: (base: Config) => (config: Config) => Config = () => (config) => config,
): Promise<Bases> {
  const savedAt = async (origin: Origin) =>
    isStored(archive.history, origin) ? archive.configAt(origin.revision) : null;
  const first = await (start === undefined ? savedAt(saved) : archive.contentOf(start));
  const base = own === undefined || own === start ? first : await archive.contentOf(own);
  const alternatives: { base: Config | null; doubt: Doubt }[] = [];
  const isCommitted = commit !== null;
  if (base === null) return { base, alternatives, isCommitted, wasApplied: own !== undefined };
  const update = updaterFor(base);
  for (const { version, relation } of suspects) {
    const content = await archive.contentOf(version);
    if (relation === 'copy' && content !== null && isIndependent(file, update(content), update(base))) continue;
    for (const other of [content, ...(await rolledBack(archive, version, content))])
      alternatives.push({ base: other, doubt: 'lineage' });
  }
  if (own !== undefined) {
    // Saving a file again takes over the changes of others. A revert of that commit need not mean to undo those.
    if (!hasComment(own, saved))
      alternatives.push({ base: replay(await savedAt(own.file.saved), base, first), doubt: 'saved-again' });
    for (const other of await rolledBack(archive, own, base)) alternatives.push({ base: other, doubt: 'rollback' });
  }
  const wasApplied =
    own !== undefined || alternatives.some(({ base: other }) => other !== null && isSame(update(other), file));
  return { base, alternatives, isCommitted, wasApplied };
}

/**
 * Returns the content of a version without what rollbacks have undone since, or nothing if there were none. The file's
 * next version may be meant to make those edits again, or may be unrelated to them.
 */
async function rolledBack(archive: Archive, { result }: Version, content: Config | null): Promise<(Config | null)[]> {
  const rollbacks = archive.history.filter(
    ({ revision, action }) => revision > result.revision && action === 'config.rollback',
  );
  let undone = content;
  for (const { revision, previousRevision } of rollbacks.toReversed())
    undone = replay(await archive.configAt(previousRevision), await archive.configAt(revision), undone);
  return rollbacks.length === 0 ? [] : [undone];
}

/** Whether the file has edits, and shares none with `other`. Otherwise it may continue or revert `other`. */
const isIndependent = (file: Config, other: Config, base: Config): boolean =>
  !isSame(file, base) && differences(replay(other, file, base), file).length === 0;
