/**
 * Finds the changes made in the cluster since a configuration file was saved, and merges them into the file. An
 * unedited file is merged only with `--merge`. Otherwise, applying it is taken as a request to restore that revision.
 */
import { type Config, FlotillaError, isSame, merge, type RevisionSummary } from '@flotilla/shared';
import type { ApiClient } from '../client/index.ts';
import { HISTORY_MAX_COUNT } from '../limits.ts';
import type { ConfigSource } from './config-source.ts';
import type { FileBase } from './file-base.ts';
import { contentAt } from './git-history.ts';
import { KEY_PLACEHOLDER, normalize, toDocument } from './normalize.ts';
import { isSameOrigin, type Origin } from './revision-line.ts';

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
  /** Paths that the file and the cluster changed differently. */
  readonly conflicts: readonly string[];
}

export interface Comparison {
  /** The revision that the file was compared with, if it has a revision comment. */
  readonly revision?: number | undefined;
  /** Null if there is nothing to merge, for example because the cluster has not changed since the file was saved. */
  readonly others: ConcurrentChanges | null;
  /** The revision that shows which states, certificates and secrets were edited. If null, the server infers that. */
  readonly base: number | null;
  /** True if the document to send has the cluster's backend states, except for those that the file edits. */
  readonly isMerged?: boolean;
  /** Set if the result may surprise the author of the file. */
  readonly warning?: string;
}

interface SavedFile extends FileBase {
  readonly source: ConfigSource;
  /** The canonical form of `source`. */
  readonly document: object;
  /** The user wants to keep the cluster's changes, even if the file has no edits. */
  readonly mustMerge: boolean;
}

export async function compareWithCluster(client: ApiClient, file: SavedFile): Promise<Comparison> {
  const { items: all } = await client.get('GET /v1/config/history', { query: { limit: HISTORY_MAX_COUNT } });
  return { ...(await compare(client, file, all)), revision: all[0]?.revision };
}

async function compare(client: ApiClient, file: SavedFile, all: readonly RevisionSummary[]): Promise<Comparison> {
  const { saved, applied } = file;
  const oldest = all.at(-1);
  const isStored = (origin: Origin): boolean => all.some((item) => isSameOrigin(item, origin));
  const yours = normalize(file.document);
  if (oldest === undefined) return { others: null, base: null };
  if (!isStored(saved) && !(oldest.previousRevision >= saved.revision && oldest.at > saved.at))
    return { others: null, base: null, warning: 'the file was saved from another cluster, so nothing is merged' };
  const origin = applied?.base ?? saved;
  const { revision } = origin;
  const base = isStored(origin) ? revision : null;
  const items = all.filter((item) => item.revision > revision);
  // If the file is invalid, the API has the error message.
  if (items.length === 0 || (yours === null && base !== null)) return { others: null, base };
  const stored = base === null ? null : await configAt(client, base);
  const after = normalize(await client.get('GET /v1/config'));
  if (!stored || !after || !yours)
    return { others: { revision, items, changed: null, merged: null, conflicts: [] }, base };
  // Only the file as it was saved is a request to restore. A pipeline that repeats a later commit must discard nothing.
  if (!file.mustMerge && isSameOrigin(origin, saved) && applied?.equalsBase !== false && isSame(yours, stored))
    return { others: null, base, warning: `the file equals revision ${revision}, so it reverts the later changes` };
  const previous = applied?.equalsBase === false ? await committedConfig(file.source, applied.id) : stored;
  // Git does not have the earlier certificate files, and only the server can compare secrets.
  const before = { ...(previous ?? stored), certificates: stored.certificates, secrets: stored.secrets };
  const { value, conflicts } = merge(before, after, yours);
  if (conflicts.length === 0 && isSame(value, yours)) return { others: null, base, isMerged: true };
  const hasSecretValues = value.secrets.some((secret) => secret.value !== KEY_PLACEHOLDER);
  const others = { revision, items, changed: { before, after }, merged: toDocument(value), hasSecretValues, conflicts };
  const warning = 'the commit that was merged last cannot be read, so its edits count as the changes of others';
  return { others, base, isMerged: true, ...(previous === null && { warning }) };
}

/** The values that the server may keep, by their paths in the `kept` list of a dry run. */
const keepableValues = ({ pools, certificates, secrets }: Config) =>
  new Map<string, string | undefined>([
    ...pools.flatMap(({ name, backends }) =>
      backends.map(({ id, state }) => [`pools.${name}.backends.${id}.state`, state] as const),
    ),
    ...certificates.map(({ name, certPem }) => [`certificates.${name}`, certPem] as const),
    ...secrets.map(({ name, value }) => [`secrets.${name}`, value] as const),
  ]);

/** If the base is older than the applied commit, the server mistakes a return to the base's value for no edit. */
export async function rejectIgnoredEdits(
  source: ConfigSource,
  fileBase: FileBase | null,
  kept: readonly string[],
): Promise<void> {
  if (kept.length === 0 || fileBase?.applied?.equalsBase !== false) return;
  const previous = await committedConfig(source, fileBase.applied.id);
  const yours = normalize(await source.canonical());
  if (previous === null || yours === null) return;
  const [before, after] = [keepableValues(previous), keepableValues(yours)];
  const ignored = kept.filter((path) => before.get(path) !== after.get(path));
  if (ignored.length === 0) return;
  throw new FlotillaError('REVISION_MISMATCH', 'some edits in the file would have no effect; nothing was changed', {
    details: ignored.map((path) => ({ path, message: 'edited in the file, but the cluster would keep its value' })),
    hint: 'Give these the same value in the file and the cluster. To replace all the kept values listed above, add --overwrite --exact.',
  });
}

const configAt = async (client: ApiClient, revision: number): Promise<Config | null> =>
  normalize((await client.get('GET /v1/config/history/:revision', { params: { revision } })).config);

/**
 * No revision equals a commit that was merged, so only Git can show what the next commit edits. It does not have the
 * earlier values of variables.
 */
async function committedConfig(source: ConfigSource, commit: string): Promise<Config | null> {
  const text = source.hasVariables ? null : contentAt(source.path, commit);
  try {
    return text === null ? null : normalize(await source.withText(text).canonical());
  } catch (error) {
    // The commit may name a certificate file that is gone.
    if (error instanceof FlotillaError) return null;
    throw error;
  }
}
