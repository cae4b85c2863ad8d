/**
 * Reads and advances the base of a saved file: the latest revision that was equal to it. A file has its base in its
 * revision comment. All commits of a file in Git have the same comment, so the cluster stores their base instead.
 */
import type { AppliedCommit } from '@flotilla/shared';
import { type ApiClient, ApiError } from '../client/index.ts';
import { HISTORY_MAX_COUNT } from '../limits.ts';
import { remark } from '../output/index.ts';
import type { ConfigSource } from './config-source.ts';
import {
  hasFullHistory,
  hasRevisionCommits,
  headOf,
  isAncestor,
  isCommitted,
  pathInRepository,
} from './git-history.ts';
import { isSameOrigin, type Origin, originOf, renewOrigin } from './revision-line.ts';

export interface FileBase {
  /** The revision in the file's comment. */
  readonly saved: Origin;
  /** The commit that has exactly this text, if any. */
  readonly commit: string | null;
  /** The path in the repository. It is null outside Git, and if the user has named the commit. */
  readonly gitPath: string | null;
  /** The earlier commit of this file that the cluster had last, if any. */
  readonly applied: AppliedCommit | null;
}

/** Older nodes lack the route, and a cluster that still has such a node refuses the record. */
function nullIfUnsupported(error: unknown): null {
  if (error instanceof ApiError && (error.code === 'NOT_FOUND' || error.code === 'CONFLICT')) return null;
  throw error;
}

/** Returns null if the file has no revision comment. `given` is the commit of a file that Git cannot be asked about. */
export async function readFileBase(
  client: ApiClient,
  { path, text }: ConfigSource,
  given?: string,
): Promise<FileBase | null> {
  const saved = originOf(text);
  if (saved === null) return null;
  const head = given ?? headOf(path);
  if (head === null) return { saved, commit: null, gitPath: null, applied: null };
  const last = (await client.get('GET /v1/applied-commit').catch(nullIfUnsupported))?.commit ?? null;
  const gitPath = given === undefined ? pathInRepository(path) : null;
  // Two files that were saved at the same revision have the same comment.
  const isSameFile = gitPath === null || last?.path === undefined || last.path === gitPath;
  // For a branch that lacks the applied commit, that commit is the change of another user.
  const isOwn =
    last !== null &&
    isSameFile &&
    isSameOrigin(last.saved, saved) &&
    (!hasFullHistory(path) || isAncestor(path, last.id, head));
  return { saved, commit: given ?? (isCommitted(path, text) ? head : null), gitPath, applied: isOwn ? last : null };
}

/** Returns the revision with its time, or null if it has left the history. */
export async function originAt(client: ApiClient, revision: number): Promise<Origin | null> {
  const { items } = await client.get('GET /v1/config/history', { query: { limit: HISTORY_MAX_COUNT } });
  const found = items.find((item) => item.revision === revision);
  return found === undefined ? null : { revision, at: found.at };
}

/** `equal` is the revision that equals the file, or null after a merge. Returns whether the cluster has the record. */
export async function recordCommit(
  client: ApiClient,
  { saved, commit, gitPath, applied }: FileBase,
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
  return (await client.call('PUT /v1/applied-commit', { body }).catch(nullIfUnsupported)) !== null;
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
