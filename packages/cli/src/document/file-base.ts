/**
 * Finds the base of a saved file: its last input, which the cluster stores, or else the revision in its comment. Two
 * users can save the same revision, so a file is identified by its comment together with its location.
 */
import { hash } from 'node:crypto';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import type { AppliedCommit, AppliedInput } from '@flotilla/shared';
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
import { fileOfStandardInput } from './standard-input.ts';

export interface FileBase {
  /** The revision in the file's comment. */
  readonly saved: Origin;
  /** The commit that has exactly this text, if any. */
  readonly commit: string | null;
  /** The path in the repository. It is null outside Git, and if the user has named the commit. */
  readonly gitPath: string | null;
  /** Identifies the file to the cluster. Null if the cluster cannot store inputs yet. */
  readonly identity: AppliedInput['file'] | null;
  readonly input: AppliedInput | null;
  /** Whether an input with the same comment exists, which standard input may or may not continue. */
  readonly isAmbiguous: boolean;
  /** The earlier commit of this file, as version 0.5.0 records it. It counts only without `input`. */
  readonly applied: AppliedCommit | null;
}

/** Older nodes lack the route, and a cluster that still has such a node refuses the record. */
function nullIfUnsupported(error: unknown): null {
  if (error instanceof ApiError && (error.code === 'NOT_FOUND' || error.code === 'CONFLICT')) return null;
  throw error;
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
  const knowsAncestors = head !== null && hasFullHistory(path);
  const isOwn = (file: AppliedInput['file']): boolean => {
    if (!isSameOrigin(file.saved, saved)) return false;
    if (file.commit === undefined) return file.path === localPath;
    if (head === null || (gitPath !== null && (file.path ?? gitPath) !== gitPath)) return false;
    // For a branch that lacks an applied commit, that commit is the change of another user.
    return !knowsAncestors || isAncestor(path, file.commit, head);
  };
  const { isSupported = false, inputs = [] } =
    (await client.get('GET /v1/config/inputs').catch(nullIfUnsupported)) ?? {};
  const last = head === null ? null : (await client.get('GET /v1/applied-commit').catch(nullIfUnsupported))?.commit;
  const applied = last && isOwn({ ...last, commit: last.id }) ? last : null;
  const isByOlderVersion = applied !== null && !inputs.some(({ file }) => file.commit === applied.id);
  const usable = isByOlderVersion ? [] : inputs.filter(({ isUndone }) => !isUndone);
  const input =
    usable.find(({ file }) => isOwn(file)) ??
    usable.find(({ isEqual, result }) => isEqual && isSameOrigin(result, saved)) ??
    null;
  const location = commit === null ? localPath : gitPath;
  const identity = { saved, ...(commit !== null && { commit }), ...(location !== null && { path: location }) };
  return {
    saved,
    commit,
    gitPath,
    identity: isSupported ? identity : null,
    input,
    isAmbiguous: path === '-' && commit === null && usable.some(({ file }) => isSameOrigin(file.saved, saved)),
    applied: isByOlderVersion || input !== null ? applied : null,
  };
}

/** Returns the revision with its time, or null if it has left the history. */
export async function originAt(client: ApiClient, revision: number): Promise<Origin | null> {
  const { items } = await client.get('GET /v1/config/history', { query: { limit: HISTORY_MAX_COUNT } });
  const found = items.find((item) => item.revision === revision);
  return found === undefined ? null : { revision, at: found.at };
}

/**
 * Writes the record that version 0.5.0 reads, and returns whether the cluster has it. `equal` is the revision that
 * equals the file, or null after a merge.
 */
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
