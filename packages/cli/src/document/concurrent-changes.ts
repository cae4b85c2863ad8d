/**
 * Finds the changes made in the cluster since a configuration file was saved, and merges them into the file. An
 * unedited file is not merged, because applying it is taken as a request to restore that revision.
 */
import { type Config, isSame, merge, type RevisionSummary } from '@flotilla/shared';
import type { ApiClient } from '../client/index.ts';
import { HISTORY_MAX_COUNT } from '../limits.ts';
import { findCommittedBase } from './committed-base.ts';
import type { ConfigSource } from './config-source.ts';
import { KEY_PLACEHOLDER, normalize, toDocument } from './normalize.ts';
import { findEditTimes, withEditedStates } from './operational-edits.ts';
import { type Origin, originOf } from './revision-line.ts';

export interface ConcurrentChanges {
  /** The revision that the file is based on. */
  readonly revision: number;
  /** The revisions made since then, newest first. */
  readonly items: readonly RevisionSummary[];
  /** The base and current configurations, or null if the base is no longer stored. */
  readonly changed: { readonly before: Config; readonly after: Config } | null;
  /** The file's content merged with the cluster's changes. */
  readonly merged: object | null;
  /** Whether the merged content has the value of a secret, and not only its placeholder. */
  readonly hasSecretValues?: boolean;
  /** Whether the file's history has edits of backend states, certificates or secrets. */
  readonly hasOperationalEdits?: boolean;
  /** Paths that the file and the cluster changed differently. */
  readonly conflicts: readonly string[];
}

export interface Comparison {
  /** The revision that the file was compared with, if it has a revision comment. */
  readonly revision?: number | undefined;
  /** The stored revisions, newest first, if the file has a revision comment. */
  readonly history?: readonly RevisionSummary[] | undefined;
  /** Null if there is nothing to merge, for example because the cluster has not changed since the file was saved. */
  readonly others: ConcurrentChanges | null;
  /** The revision that shows which states, certificates and secrets were edited. If null, the server infers that. */
  readonly base: number | null;
  /** Set if the file replaces changes that its author may not know. */
  readonly warning?: string;
}

/** `document` is the canonical form of `source`. */
export async function compareWithCluster(
  client: ApiClient,
  source: ConfigSource,
  document: object,
): Promise<Comparison> {
  const origin = originOf(source.text);
  if (origin === null) return { others: null, base: null };
  const { items: all } = await client.get('GET /v1/config/history', { query: { limit: HISTORY_MAX_COUNT } });
  return { ...(await compare(client, { source, document, origin }, all)), revision: all[0]?.revision, history: all };
}

async function compare(
  client: ApiClient,
  { source, document, origin }: { source: ConfigSource; document: object; origin: Origin },
  all: readonly RevisionSummary[],
): Promise<Comparison> {
  const [newest, oldest] = [all[0], all.at(-1)];
  const position = all.findIndex(({ revision, at }) => revision === origin.revision && at === origin.at);
  if (position === 0) return { others: null, base: origin.revision };
  const yours = normalize(document);
  // If the file is invalid, the API has the error message.
  if (newest === undefined || oldest === undefined || yours === null) return { others: null, base: null };
  const isStored = position > 0;
  if (!isStored && !(oldest.previousRevision >= origin.revision && oldest.at > origin.at))
    return { others: null, base: null, warning: 'the file was saved from another cluster, so nothing is merged' };
  const after = normalize(await client.get('GET /v1/config'));
  const configAt = async (revision: number) =>
    revision === newest.revision
      ? after
      : normalize((await client.get('GET /v1/config/history/:revision', { params: { revision } })).config);
  const committed = await findCommittedBase(source, isStored ? all.slice(0, position + 1) : all, configAt);
  const { revision } = committed ?? origin;
  const wasApplied = all.some(
    (item) => item.action === 'config.replace' && item.revision > origin.revision && item.revision <= revision,
  );
  const base = isStored && !wasApplied ? origin.revision : null;
  const items = all.filter((item) => item.revision > revision);
  if (items.length === 0) return { others: null, base };
  const before = committed?.config ?? (isStored ? await configAt(revision) : null);
  if (!before || !after) return { others: { revision, items, changed: null, merged: null, conflicts: [] }, base };
  const direct = merge(before, after, yours);
  if (direct.conflicts.length === 0 && isSame(direct.value, yours)) return { others: null, base };
  const lastApply = items.find(({ action }) => action === 'config.replace');
  const versions = committed && lastApply ? await committed.laterVersions() : [];
  // Only the file as it was saved is a request to restore. A pipeline that repeats a later commit must discard nothing.
  const isUnedited = [before, ...versions].every((version) => isSame(yours, version));
  if (isUnedited && isStored && isSame(yours, await configAt(origin.revision)))
    return { others: null, base, warning: `the file equals revision ${revision}, so it reverts the later changes` };
  const applied = lastApply && versions.length > 0 ? await configAt(lastApply.revision) : null;
  // Merging an applied commit again would undo what others have changed in its fields since.
  const last = versions.findLastIndex(
    (_, at) => applied !== null && isSame(mergeInTurn(before, applied, versions.slice(0, at + 1)).value, applied),
  );
  const { value, conflicts } = mergeInTurn(versions[last] ?? before, after, [...versions.slice(last + 1), yours]);
  const edits = await findEditTimes(source);
  const hasSecretValues = value.secrets.some((secret) => secret.value !== KEY_PLACEHOLDER);
  const merged = toDocument(withEditedStates(value, yours, edits));
  return {
    others: {
      revision,
      items,
      changed: { before, after },
      merged,
      hasSecretValues,
      hasOperationalEdits: edits.size > 0,
      conflicts,
    },
    base,
  };
}

/**
 * Merges the edits of each version. A merge leaves a revision that equals no commit, so if only the last version counted,
 * the revert of a merged commit would not be seen as an edit.
 */
function mergeInTurn(before: Config, after: Config, versions: readonly Config[]) {
  const conflicts = new Set<string>();
  let value = after;
  for (const [at, version] of versions.entries()) {
    const step = merge(versions[at - 1] ?? before, value, version);
    value = step.value;
    for (const path of step.conflicts) conflicts.add(path);
  }
  return { value, conflicts: [...conflicts] };
}
