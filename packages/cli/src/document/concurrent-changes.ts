/**
 * Merges a file with the cluster's configuration, from the base that `file-base.ts` has found. A file that is still as it
 * was saved is merged only with `--merge`. Otherwise, applying it is taken as a request to restore that revision.
 */
import { type Config, FlotillaError, isSame, merge, type RevisionSummary } from '@flotilla/shared';
import { certificateDigest } from '@flotilla/shared/runtime';
import type { ApiClient } from '../client/index.ts';
import { HISTORY_MAX_COUNT } from '../limits.ts';
import type { FileBase } from './file-base.ts';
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
  /** In canonical form. */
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
  const before = after && yours && (await readBase(client, file, base, { after, yours }));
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
  const warning = 'without --commit, earlier input counts as the changes of others, so a merge does not revert it';
  return { others, base, isMerged: true, ...(file.isAmbiguous && { warning }) };
}

/** Returns what the file contained when it was last applied or saved, or null if that is no longer stored. */
async function readBase(
  client: ApiClient,
  { input, applied, commit, identity }: SavedFile,
  revision: number | null,
  { after, yours }: { readonly after: Config; readonly yours: Config },
): Promise<Config | null> {
  if (input !== null) {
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
  if (applied?.equalsBase !== false) return configAt(client, revision);
  if (applied.id === commit || isSame(withoutKeys(yours), after)) return withoutKeys(yours);
  // An older base would silently miss a revert of the merged commit.
  throw new FlotillaError(
    'REVISION_MISMATCH',
    `an older version merged commit ${applied.id} without storing it; nothing was changed`,
    {
      hint: `${identity === null ? 'Finish the upgrade of the cluster. ' : ''}Apply that commit again with --merge, and then this one. Or save the file again with get config and repeat your edits. To discard the changes of others, add --overwrite.`,
    },
  );
}

const configAt = async (client: ApiClient, revision: number | null): Promise<Config | null> =>
  revision === null
    ? null
    : normalize((await client.get('GET /v1/config/history/:revision', { params: { revision } })).config);

const withoutKeys = (config: Config): Config => ({
  ...config,
  certificates: config.certificates.map((item) => ({ ...item, keyPem: item.keyPem && KEY_PLACEHOLDER })),
  secrets: config.secrets.map((item) => ({ ...item, value: KEY_PLACEHOLDER })),
});

/** Removes differences that are no edits: the cluster hides private keys, and keeps `limitTakeover` if a file omits it. */
function comparable(config: Config, yours: Config): Config {
  const own = new Map(yours.certificates.map((item) => [item.name, item]));
  const certificates = config.certificates.map((item) => {
    const same = own.get(item.name);
    return same?.certPem === item.certPem && same.keyPem && item.keyPem ? { ...item, keyPem: same.keyPem } : item;
  });
  const { limitTakeover } = yours.settings;
  const settings = typeof limitTakeover === 'boolean' ? config.settings : { ...config.settings, limitTakeover };
  return { ...config, certificates, settings } as Config;
}
