/**
 * Decides which of the files that the cluster has stored are earlier versions of the one that is being applied. Two users
 * can save the same revision, so the comment alone does not identify a file.
 */
import type { AppliedInput } from '@flotilla/shared';
import { isSameOrigin, type Origin } from './revision-line.ts';

/** A file that was applied. It has no `id` if the cluster has only its commit. */
export interface Version extends Pick<AppliedInput, 'file' | 'result' | 'isEqual'> {
  readonly id?: number;
}

/** Whether a commit precedes the file's. With `declared`, Git cannot tell, and a single line of commits is assumed. */
export type Ancestry = 'yes' | 'no' | 'unknown' | 'declared';

export type Branch = NonNullable<Version['file']['branch']>;

/**
 * For a shallow clone, which has only the `visible` commits. The first row that applies decides.
 *
 * | the applied commit                                                   | ancestry   |
 * |----------------------------------------------------------------------|------------|
 * | is visible                                                           | `yes`      |
 * | is not, although the clone reaches back to another applied one       | `no`       |
 * | is an older one of the same branch of the same repository            | `yes`      |
 * | was applied before this one was made, and its branch was not stored  | `declared` |
 * | any other                                                            | `unknown`  |
 */
export function shallowAncestry(
  visible: readonly string[],
  { id, committedAt }: Branch,
  versions: readonly Version[],
): (commit: string) => Ancestry {
  const isVisible = (commit: string): boolean => visible.some((other) => other.startsWith(commit));
  const isDeepEnough = versions.some(({ file }) => file.commit !== undefined && isVisible(file.commit));
  return (commit) => {
    if (isVisible(commit)) return 'yes';
    const version = versions.find(({ file }) => file.commit === commit);
    if (isDeepEnough || version === undefined) return 'no';
    const { branch } = version.file;
    if (branch === undefined) return version.result.at < committedAt ? 'declared' : 'unknown';
    return branch.id === id && branch.committedAt < committedAt ? 'yes' : 'unknown';
  };
}

export interface FileFacts {
  /** The revision in the file's comment. */
  readonly saved: Origin;
  /** The commit that has exactly this text, if any. */
  readonly commit: string | null;
  /** A hash of the host name and path. Null for a pipe. */
  readonly localPath: string | null;
  /** Null outside Git. */
  readonly git: {
    ancestry(commit: string): Ancestry;
    /** Whether the file may have had this path in the repository. It has not, if another file has that path now. */
    mayHaveHad(path: string): boolean;
  } | null;
}

/** `copy` is another file with the same comment, unless the content suggests that it was moved or its commit rewritten. */
export type Relation = 'own' | 'unknown' | 'copy' | 'other';

const equalsSaved = ({ isEqual, result }: Version, saved: Origin): boolean => isEqual && isSameOrigin(result, saved);

/** Whether the version had this comment, or got it when it was applied. */
export const hasComment = (version: Version, saved: Origin): boolean =>
  isSameOrigin(version.file.saved, saved) || equalsSaved(version, saved);

export function relationOf(version: Version, { saved, localPath, git }: FileFacts): Relation {
  const { commit, path } = version.file;
  const byComment = (same: Relation, different: Relation): Relation => (hasComment(version, saved) ? same : different);
  if (commit === undefined) {
    // Several users may copy their files to one path.
    if (path === localPath) return byComment('own', 'unknown');
    const isPiped = localPath === null && git === null;
    if (path === undefined) return byComment(isPiped ? 'unknown' : 'copy', 'other');
    return git === null ? byComment('copy', 'other') : 'other';
  }
  if (git === null) return byComment(localPath === null ? 'unknown' : 'copy', 'other');
  if (path !== undefined && !git.mayHaveHad(path)) return 'other';
  switch (git.ancestry(commit)) {
    case 'yes':
      return 'own';
    case 'no':
      return byComment('copy', 'other');
    case 'unknown':
      return 'unknown';
    case 'declared':
      return byComment('own', 'unknown');
  }
}

export interface Lineage {
  /** The file's latest version that is known for certain. */
  readonly own: Version | undefined;
  /** The latest version that stands for the file's comment. Without one, the revision itself does. */
  readonly start: Version | undefined;
  /** Later versions that may be the file's own too. */
  readonly suspects: readonly { readonly version: Version; readonly relation: 'unknown' | 'copy' }[];
  /** Whether the file's commit was applied before, and another one since then. */
  readonly isOutdated: boolean;
}

/** `versions` has the newest first. */
export function lineageOf(versions: readonly Version[], file: FileFacts): Lineage {
  const { saved, commit, git } = file;
  // Saving a file again supersedes what was applied until then.
  const recent = versions.filter((version) => hasComment(version, saved) || version.result.revision > saved.revision);
  const repeatedAt = recent.findIndex((version) => version.file.commit === commit);
  const suspects = new Map<string | undefined, Lineage['suspects'][number]>();
  const isOutdated = repeatedAt > recent.findIndex((version) => version.file.commit !== undefined);
  let own: Version | undefined;
  for (const [at, version] of recent.entries()) {
    let relation = relationOf(version, file);
    // A pipeline that runs again is older than what was applied since its first run, whatever `--commit` claims.
    if (relation === 'own' && at < repeatedAt && git?.ancestry(version.file.commit ?? '') === 'declared')
      relation = 'unknown';
    if (relation === 'own') {
      own ??= version;
      if (hasComment(version, saved)) return { own, start: version, suspects: [...suspects.values()], isOutdated };
    } else if (relation !== 'other' && own === undefined && !equalsSaved(version, saved)) {
      suspects.getOrInsert(version.file.path, { version, relation });
    }
  }
  return {
    own,
    start: recent.find((version) => equalsSaved(version, saved)),
    suspects: [...suspects.values()],
    isOutdated,
  };
}
