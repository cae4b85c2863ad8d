/** Gathers what identifies a saved file, finds its earlier versions, and records it after it was applied. */
import { hash } from 'node:crypto';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import type { AppliedCommit, AppliedInput } from '@flotilla/shared';
import type { ApiClient } from '../client/index.ts';
import { HISTORY_MAX_COUNT } from '../limits.ts';
import { remark } from '../output/index.ts';
import type { ConfigSource } from './config-source.ts';
import {
  branchOf,
  hasFullHistory,
  hasRevisionCommits,
  headOf,
  isAncestor,
  isCommitted,
  isInHead,
  pathInRepository,
  visibleCommits,
} from './git-history.ts';
import {
  type Ancestry,
  type Branch,
  type FileFacts,
  type Lineage,
  lineageOf,
  relationOf,
  shallowAncestry,
  type Version,
} from './lineage.ts';
import { isSameOrigin, type Origin, originOf, renewOrigin } from './revision-line.ts';
import { fileOfStandardInput } from './standard-input.ts';

export interface FileBase extends Lineage, Pick<FileFacts, 'saved' | 'commit'> {
  /** The path in the repository. It is null outside Git, and if the user has named the commit. */
  readonly gitPath: string | null;
  /** Identifies the file to the cluster. */
  readonly identity: AppliedInput['file'];
  /** The commit that was applied last, if it is one of this file. */
  readonly applied: AppliedCommit | null;
}

/** Returns null if the file has no revision comment. `given` is the commit of a file that Git cannot be asked about. */
export async function readFileBase(client: ApiClient, source: ConfigSource, given?: string): Promise<FileBase | null> {
  const saved = originOf(source.text);
  if (saved === null) return null;
  const { path, text } = (source.path === '-' && given === undefined && fileOfStandardInput(source.text)) || source;
  const head = given ?? headOf(path);
  const gitPath = head !== null && given === undefined ? pathInRepository(path) : null;
  const commit = given ?? (head !== null && isCommitted(path, text) ? head : null);
  const localPath = path === '-' ? null : hash('sha256', `${hostname()}:${resolve(path)}`);
  const branch = gitPath === null ? null : branchOf(path);
  const { inputs } = await client.get('GET /v1/config/inputs');
  const { commit: last } = await client.get('GET /v1/applied-commit');
  const recorded = last && versionOf(last);
  const lacksInput = recorded !== null && !inputs.some(({ file }) => file.commit === recorded.file.commit);
  const versions = [...(lacksInput ? [recorded] : []), ...inputs.filter(({ isUndone }) => !isUndone)];
  const git =
    head === null
      ? null
      : {
          ancestry: ancestryOf(path, { given, branch }, versions),
          mayHaveHad: (other: string) => gitPath === null || other === gitPath || !isInHead(path, other),
        };
  const facts = { saved, commit, localPath, git };
  const location = commit === null ? localPath : gitPath;
  const identity = {
    saved,
    ...(commit !== null && { commit }),
    ...(location !== null && { path: location }),
    ...(commit !== null && branch !== null && { branch }),
  };
  const isOwn = recorded !== null && isSameOrigin(recorded.file.saved, saved) && relationOf(recorded, facts) === 'own';
  return {
    ...lineageOf(versions, facts),
    saved,
    commit,
    gitPath,
    identity,
    applied: isOwn ? last : null,
  };
}

const versionOf = ({ id, path, saved, base, equalsBase }: AppliedCommit): Version => ({
  file: { saved, commit: id, ...(path !== undefined && { path }) },
  result: base,
  isEqual: equalsBase,
});

/** `branch` is null if the user has named the commit, because it need not be the one that is checked out. */
function ancestryOf(
  path: string,
  { given, branch }: { readonly given: string | undefined; readonly branch: Branch | null },
  versions: readonly Version[],
): (commit: string) => Ancestry {
  const head = given ?? 'HEAD';
  // The commit of a pipe is often in the repository of the working directory.
  const file = path === '-' ? '.' : path;
  if (hasFullHistory(file) && isAncestor(file, head, head))
    return (commit) => (isAncestor(file, commit, head) ? 'yes' : 'no');
  return branch === null ? () => 'declared' : shallowAncestry(visibleCommits(file), branch, versions);
}

/** Returns the revision with its time, or null if it has left the history. */
export async function originAt(client: ApiClient, revision: number): Promise<Origin | null> {
  const { items } = await client.get('GET /v1/config/history', { query: { limit: HISTORY_MAX_COUNT } });
  const found = items.find((item) => item.revision === revision);
  return found === undefined ? null : { revision, at: found.at };
}

/**
 * Records the commit as the one that was applied last, and returns whether there is one. `equal` is the revision that
 * equals the file, or null after a merge.
 */
export async function recordCommit(
  client: ApiClient,
  { saved, commit, gitPath, applied }: Pick<FileBase, 'saved' | 'commit' | 'gitPath' | 'applied'>,
  equal: Origin | null,
): Promise<boolean> {
  if (commit === null) return false;
  const body = {
    id: commit,
    ...(gitPath !== null && { path: gitPath }),
    saved,
    base: equal ?? applied?.base ?? saved,
    equalsBase: equal !== null,
  };
  await client.call('PUT /v1/applied-commit', { body });
  return true;
}

/**
 * A file whose commit is recorded stays as it is, because a change would make the next `git pull` fail. But a pipeline
 * that commits the new comment fails if there is nothing to commit, and without the history, any pipeline may do that.
 * A file whose commit the user names never changes, because a second run would record the new comment for that commit.
 */
export function renewComment(
  { path, text }: ConfigSource,
  { gitPath }: FileBase,
  equal: Origin,
  isRecorded: boolean,
): void {
  if (path === '-' || originOf(text)?.revision === equal.revision) return;
  if (isRecorded && (gitPath === null || (hasFullHistory(path) && !hasRevisionCommits(path)))) return;
  const error = renewOrigin(path, text, equal);
  if (error !== null) remark(`cannot update the revision comment in ${path} to ${equal.revision}: ${error}`);
}
