/** Reads what the cluster has stored about a file, and applies the rule in `apply-rule.ts` to it. */
import { type Config, FEATURE_LEVEL, FlotillaError, isSame, type RevisionSummary } from '@flotilla/shared';
import { type Owned, partsByKey, withoutBareListeners, withoutOwned } from '@flotilla/shared/apps';
import { certificateDigest } from '@flotilla/shared/runtime';
import { defaultsUpdater, documentWithCurrentDefaults, KEPT_SETTINGS } from '@flotilla/shared/schema';
import type { ApiClient } from '../client/index.ts';
import { HISTORY_MAX_COUNT } from '../limits.ts';
import { decide, type Decision, type Situation } from './apply-rule.ts';
import type { ConfigSource } from './config-source.ts';
import type { FileBase } from './file-base.ts';
import { contentAt } from './git-history.ts';
import type { Version } from './lineage.ts';
import { hasSavedForm, KEY_PLACEHOLDER, normalize, toDocument } from './normalize.ts';
import { readOwned } from './owned.ts';
import { type Archive, isStored, possibleBases } from './possible-bases.ts';

export interface ConcurrentChanges {
  /** The revisions made since the base, newest first. */
  readonly items: readonly RevisionSummary[];
  readonly before: Config;
  readonly after: Config;
  /** Whether the merged content has the value of a secret, and not only its placeholder. */
  readonly hasSecretValues: boolean;
  /** Paths that the file and the cluster changed differently. */
  readonly conflicts: readonly string[];
}

export interface Comparison {
  readonly decision: Decision;
  /** What to send instead of the file: its content without copies of apps, and merged with the cluster's changes. */
  readonly document?: object;
  /** Set if the decision is to merge. */
  readonly others?: ConcurrentChanges;
  /** The current revision, if the file has a revision comment. */
  readonly revision?: number | undefined;
  /** The latest revision that was equal to the file. It is absent if the file names no revision of this cluster. */
  readonly since?: number;
  /** That revision, if it is still stored. It shows the server which states, certificates and secrets were edited. */
  readonly base?: number | undefined;
  /** The ID of the stored input that takes the place of `base`. */
  readonly input?: number | undefined;
  /** Whether `base` or `input` is certainly what the file was edited from. */
  readonly isBaseCertain?: boolean;
}

interface Request extends Pick<Situation, 'option' | 'asks'> {
  readonly source: ConfigSource;
  /** The canonical form of `source`. */
  readonly document: object;
  readonly isExact: boolean;
}

export async function compareWithCluster(
  client: ApiClient,
  request: Request,
  fileBase: FileBase | null,
): Promise<Comparison> {
  const withoutBase = { decision: decide({ ...request, versions: null }) };
  if (fileBase === null) return withoutBase;
  const { items: history } = await client.get('GET /v1/config/history', { query: { limit: HISTORY_MAX_COUNT } });
  const { saved, own, start, suspects } = fileBase;
  const [revision, oldest] = [history[0]?.revision, history.at(-1)];
  // A cluster without a configuration has nothing that a merge could keep.
  if (oldest === undefined) return { decision: { action: 'replace', isMerged: false }, since: 0 };
  const isDisplaced = oldest.previousRevision >= saved.revision && oldest.at > saved.at;
  if (!isStored(history, saved) && !isDisplaced) return { ...withoutBase, revision };
  const version = own ?? start;
  const origin = version !== undefined && (version.isEqual || version.id === undefined) ? version.result : saved;
  const items = history.filter((item) => item.revision > origin.revision);
  const base = isStored(history, origin) ? origin.revision : undefined;
  const known = { revision, since: origin.revision, base, input: version?.id };
  const isBaseCertain = suspects.length === 0 && (base ?? version?.id) !== undefined;
  const replacing = { ...known, isBaseCertain, decision: { action: 'replace', isMerged: false } } as const;
  const level = await defaultsLevel(client, request.document);
  const file = normalize(documentWithCurrentDefaults(request.document, level));
  const described = file && partsByKey(file);
  const readApps = () => readOwned(client, Math.min(saved.revision, origin.revision));
  const isUnchanged = items.length === 0 && suspects.length === 0 && (own === undefined || own === start);
  if (request.option === 'overwrite' || isUnchanged) {
    const hasCopies = (await readApps()).some(({ keys }) => keys.some((key) => described?.has(key)));
    if (!hasCopies) return replacing;
  }
  // If the file is invalid, the API has the error message.
  if (file === null)
    await request.source.withLocations(client.dryRun('PUT /v1/config', { yaml: JSON.stringify(request.document) }));
  const current = normalize(await client.get('GET /v1/config'));
  if (file === null || current === null)
    return { ...known, decision: { action: 'refuse', refusal: 'lost', paths: [] } };
  const archive = archiveOf(client, { ...request, history, file, current });
  const updaterFor = (base: Config | null) => defaultsUpdater(request.document, base, level);
  const bases = await possibleBases(archive, file, fileBase, updaterFor);
  const update = updaterFor(bases.base);
  const apps = uneditedApps(await readApps(), file, update(bases.base));
  const part = (config: Config): Config => withoutOwned(update(config), apps);
  // A user who deletes a field to get its current default has edited the file, so it is no backup.
  const hasDeletions = !isSame(update(bases.base), bases.base) && !hasSavedForm(request.document);
  const versions = {
    ...bases,
    wasApplied: bases.wasApplied || hasDeletions,
    base: bases.base && part(bases.base),
    alternatives: bases.alternatives.map(({ base: other, doubt }) => ({ base: other && part(other), doubt })),
    file: withoutOwned(file, apps),
    live: part(withAddedSecrets(comparable(current, file, request.isExact), bases.base, file)),
  };
  const decision = decide({ ...request, versions });
  const result = { ...known, decision, isBaseCertain: !bases.alternatives.some(({ doubt }) => doubt === 'lineage') };
  if (decision.action !== 'merge' || versions.base === null)
    return { ...result, ...(!isSame(versions.file, file) && { document: toDocument(versions.file) }) };
  const { value, conflicts } = decision.merged;
  const hasSecretValues = value.secrets.some((secret) => secret.value !== KEY_PLACEHOLDER);
  const onlyApps = apps.length > 0 && isSame(withoutBareListeners(value), withoutBareListeners(versions.file));
  if (onlyApps && conflicts.length === 0)
    return { ...result, decision: { action: 'replace', isMerged: true }, document: toDocument(value) };
  return {
    ...result,
    document: toDocument(value),
    others: { items, before: versions.base, after: versions.live, hasSecretValues, conflicts },
  };
}

/** Returns the level whose defaults the cluster gives the document. The cluster is asked only if the level matters. */
async function defaultsLevel(client: ApiClient, document: object): Promise<number> {
  if (isSame(documentWithCurrentDefaults(document, FEATURE_LEVEL), document)) return FEATURE_LEVEL;
  const { items } = await client.get('GET /v1/members');
  return Math.min(...items.map(({ featureLevel }) => featureLevel));
}

/** Copies of apps in a cluster file count only if its author has edited them. */
function uneditedApps(apps: Owned, file: Config, base: Config | null): Owned {
  const [own, original] = [partsByKey(file), base && partsByKey(base)];
  return apps.filter(({ keys }) => keys.every((key) => !own.has(key) || isSame(own.get(key), original?.get(key))));
}

function archiveOf(
  client: ApiClient,
  { source, isExact, history, file, current }: Request & Pick<Archive, 'history'> & { file: Config; current: Config },
): Archive {
  const readRevision = async (revision: number): Promise<Config | null> =>
    history.some((item) => item.revision === revision || item.previousRevision === revision)
      ? normalize((await client.get('GET /v1/config/history/:revision', { params: { revision } })).config)
      : null;
  const readVersion = async ({ id, file: { commit = '' }, result, isEqual }: Version): Promise<Config | null> => {
    if (id === undefined) {
      const stored = isStored(history, result) ? await readRevision(result.revision) : null;
      return stored === null || isEqual ? stored : readCommit(source, commit, stored);
    }
    const config = normalize((await client.get('GET /v1/config/inputs', { query: { id } })).config);
    if (config === null) return null;
    const pems = new Map(
      [...current.certificates, ...file.certificates].map(({ certPem }) => [certificateDigest(certPem), certPem]),
    );
    const certificates = config.certificates.map((item) => ({
      ...item,
      certPem: pems.get(item.certPem) ?? item.certPem,
    }));
    return { ...config, certificates };
  };
  const toComparable = (config: Config | null): Config | null => config && comparable(config, file, isExact);
  return {
    history,
    configAt: (revision) => readRevision(revision).then(toComparable),
    contentOf: (version) => readVersion(version).then(toComparable),
  };
}

/**
 * Reads a merged commit of which the cluster has only the ID from Git, which lacks the values of variables, secrets and
 * certificate files. Returns null if the commit cannot be read.
 */
async function readCommit(source: ConfigSource, id: string, { certificates, secrets }: Config): Promise<Config | null> {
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

/**
 * Removes differences that are no edits: the cluster hides private keys, and keeps some settings if a file omits them.
 * With `--exact`, the file's certificates and backend states always win.
 */
function comparable(config: Config, file: Config, isExact: boolean): Config {
  const own = new Map(file.certificates.map((item) => [item.name, item]));
  const certificates = config.certificates.map((item) => {
    const same = own.get(item.name);
    if (isExact && same !== undefined && same.certPem !== '' && item.certPem !== '') return same;
    return same?.certPem === item.certPem && same.keyPem && item.keyPem ? { ...item, keyPem: same.keyPem } : item;
  });
  const omitted = KEPT_SETTINGS.filter((name) => typeof file.settings[name] !== 'boolean');
  const settings = { ...config.settings, ...Object.fromEntries(omitted.map((name) => [name, file.settings[name]])) };
  return { ...config, certificates, settings, pools: isExact ? withStatesOf(file, config) : config.pools } as Config;
}

function withStatesOf(file: Config, { pools }: Config): Config['pools'] {
  const states = new Map(
    file.pools.flatMap(({ name, backends }) => backends.map(({ id, state }) => [`${name}/${id}`, state])),
  );
  return pools.map((pool) => ({
    ...pool,
    backends: pool.backends.map((item) => ({ ...item, state: states.get(`${pool.name}/${item.id}`) ?? item.state })),
  }));
}

/** Only the server can tell whether a secret that both sides have added has the same value. */
function withAddedSecrets(live: Config, base: Config | null, file: Config): Config {
  const added = new Map(file.secrets.map((secret) => [secret.name, secret]));
  for (const { name } of base?.secrets ?? []) added.delete(name);
  return { ...live, secrets: live.secrets.map((secret) => added.get(secret.name) ?? secret) };
}
