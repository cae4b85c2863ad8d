/**
 * Merges a file with the cluster's configuration, from the base that `file-base.ts` has found. A file that is still as it
 * was saved is merged only with `--merge`. Otherwise, applying it is taken as a request to restore that revision.
 */
import { type Config, FlotillaError, isSame, merge, type RevisionSummary } from '@flotilla/shared';
import { certificateDigest } from '@flotilla/shared/runtime';
import { KEPT_SETTINGS } from '@flotilla/shared/schema';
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
  /** The ID of the stored input that takes the place of `base`. */
  readonly input?: number | undefined;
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
  readonly overwrites: boolean;
}

export async function compareWithCluster(client: ApiClient, file: SavedFile): Promise<Comparison> {
  const { items: all } = await client.get('GET /v1/config/history', { query: { limit: HISTORY_MAX_COUNT } });
  const { saved, input } = file;
  const [revision, oldest] = [all[0]?.revision, all.at(-1)];
  if (oldest === undefined) return { others: null, base: null };
  if (!isStored(all, saved) && !(oldest.previousRevision >= saved.revision && oldest.at > saved.at))
    return {
      revision,
      others: null,
      base: null,
      warning: 'the file was saved from another cluster, so nothing is merged',
    };
  return { ...(await compare(client, file, all)), revision, input: input?.id };
}

const isStored = (all: readonly RevisionSummary[], origin: Origin): boolean =>
  all.some((item) => isSameOrigin(item, origin));

async function compare(client: ApiClient, file: SavedFile, all: readonly RevisionSummary[]): Promise<Comparison> {
  const { saved, applied, input } = file;
  // The latest revision that was equal to the file.
  const origin = input?.isEqual ? input.result : (applied?.base ?? saved);
  const { revision } = origin;
  const base = isStored(all, origin) ? revision : null;
  const items = all.filter((item) => item.revision > revision);
  if (file.overwrites || items.length === 0) return { others: null, base };
  const yours = normalize(file.document);
  // If the file is invalid, the API has the error message.
  if (yours === null && base !== null) return { others: null, base };
  const after = normalize(await client.get('GET /v1/config'));
  const stored = after && yours && (await readBase(client, file, base, { after, yours }));
  const previous =
    stored && input === null && applied?.equalsBase === false ? await readCommit(file, applied.id, stored) : stored;
  const before = previous ?? stored;
  if (!before || !after || !yours)
    return { others: { revision, items, changed: null, merged: null, conflicts: [] }, base };
  // Only the file as it was saved is a request to restore. A pipeline that repeats a later commit must discard nothing.
  const mayRestore = !file.mustMerge && isSameOrigin(origin, saved) && applied?.equalsBase !== false;
  if (mayRestore && isSame(yours, before) && isSame(yours, await configAt(client, base)))
    return { others: null, base, warning: `the file equals revision ${revision}, so it reverts the later changes` };
  const { value, conflicts } = merge(comparable(before, yours), comparable(after, yours), yours);
  if (conflicts.length === 0 && isSame(value, yours)) return { others: null, base, isMerged: true };
  const hasSecretValues = value.secrets.some((secret) => secret.value !== KEY_PLACEHOLDER);
  const others = { revision, items, changed: { before, after }, merged: toDocument(value), hasSecretValues, conflicts };
  if (previous !== null && !file.isAmbiguous) return { others, base, isMerged: true };
  const earlier = file.isAmbiguous
    ? 'without --commit, earlier input'
    : 'the commit that was merged last was not stored. It';
  return {
    others,
    base,
    isMerged: true,
    warning: `${earlier} counts as the changes of others, so a merge does not revert it`,
  };
}

/** Returns what the file contained when it was last applied or saved, or null if that is no longer stored. */
async function readBase(
  client: ApiClient,
  { input }: SavedFile,
  revision: number | null,
  { after, yours }: { readonly after: Config; readonly yours: Config },
): Promise<Config | null> {
  if (input === null) return configAt(client, revision);
  const config = normalize((await client.get('GET /v1/config/inputs', { query: { id: input.id } })).config);
  if (config === null) return null;
  const pems = new Map(
    [...after.certificates, ...yours.certificates].map(({ certPem }) => [certificateDigest(certPem), certPem]),
  );
  const certificates = config.certificates.map((item) => ({
    ...item,
    certPem: pems.get(item.certPem) ?? item.certPem,
  }));
  return { ...config, certificates };
}

/**
 * Version 0.5.0 stores only the ID of a commit that it merges, so the next merge must read it from Git. Git lacks the
 * values of variables, secrets and certificate files. Returns null if the commit cannot be read.
 */
async function readCommit(
  { source }: SavedFile,
  id: string,
  { certificates, secrets }: Config,
): Promise<Config | null> {
  const text = source.hasVariables ? null : contentAt(source.path, id);
  try {
    const config = text === null ? null : normalize(await source.withText(text).canonical());
    return config && { ...config, certificates, secrets };
  } catch (error) {
    // The commit may name a certificate file that is gone.
    if (error instanceof FlotillaError) return null;
    throw error;
  }
}

const configAt = async (client: ApiClient, revision: number | null): Promise<Config | null> =>
  revision === null
    ? null
    : normalize((await client.get('GET /v1/config/history/:revision', { params: { revision } })).config);

/** Removes differences that are no edits: the cluster hides private keys, and keeps some settings if a file omits them. */
function comparable(config: Config, yours: Config): Config {
  const own = new Map(yours.certificates.map((item) => [item.name, item]));
  const certificates = config.certificates.map((item) => {
    const same = own.get(item.name);
    return same?.certPem === item.certPem && same.keyPem && item.keyPem ? { ...item, keyPem: same.keyPem } : item;
  });
  const omitted = KEPT_SETTINGS.filter((name) => typeof yours.settings[name] !== 'boolean');
  const settings = { ...config.settings, ...Object.fromEntries(omitted.map((name) => [name, yours.settings[name]])) };
  return { ...config, certificates, settings } as Config;
}
