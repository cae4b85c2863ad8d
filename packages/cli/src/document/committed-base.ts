/**
 * Finds the commit of a file that the cluster had last. Every commit has the same revision comment, so by that comment
 * alone, the file's own earlier commits would look like the changes of others. Authors cannot tell them apart, because
 * people share tokens.
 */
import { type Config, FlotillaError, type RevisionSummary } from '@flotilla/shared';
import type { ConfigSource } from './config-source.ts';
import { type Commit, commitsOf } from './git-history.ts';
import { normalize } from './normalize.ts';
import { originOf } from './revision-line.ts';

/** Each revision that is compared has to be downloaded. */
const REVISIONS_MAX_COUNT = 10;
const COMMIT_TIME_PRECISION_MS = 1_000;
/** What `apply` causes, itself or through its guard. */
const APPLY_ACTIONS: ReadonlySet<string> = new Set(['config.replace', 'guard.undo']);

export interface Base {
  readonly revision: number;
  readonly config: Config;
  /** Returns the valid versions of the file that were committed after it, oldest first. */
  readonly laterVersions: () => Promise<Config[]>;
}

/** Omits the values that `apply` may have kept, and those that the API does not return. */
function comparable({ certificates, secrets, pools, ...rest }: Config): string {
  return JSON.stringify([
    rest,
    certificates.map((certificate) => ({ ...certificate, certPem: '', keyPem: '' })),
    secrets.map(({ name }) => name),
    pools.map((pool) => ({ ...pool, backends: pool.backends.map((backend) => ({ ...backend, state: '' })) })),
  ]);
}

export async function parseVersion(source: ConfigSource, text: string): Promise<Config | null> {
  try {
    return normalize(await source.withText(text).canonical());
  } catch (error) {
    // A commit with errors has never been applied.
    if (error instanceof FlotillaError) return null;
    throw error;
  }
}

/** `revisions` reach from the current one back to that of the revision comment, as far as they are stored. */
export async function findCommittedBase(
  source: ConfigSource,
  revisions: readonly RevisionSummary[],
  configAt: (revision: number) => Promise<Config | null>,
): Promise<Base | null> {
  const commits = commitsOf(source.path);
  const [newest] = revisions;
  if (commits.length === 0 || newest === undefined) return null;
  const versions = new Map<Commit, Promise<Config | null>>();
  const versionOf = (commit: Commit) => versions.getOrInsertComputed(commit, () => parseVersion(source, commit.text()));
  const versionsAfter = async (wanted: string, appliedAtMs: number): Promise<Config[]> => {
    // A commit of a merged branch lacks the edits made since that branch began, and would seem to revert them.
    const mainline = new Set(commitsOf(source.path, '--first-parent').map(({ id }) => id));
    const seen: Config[] = [];
    let laterCount: number | undefined;
    for (const commit of commits) {
      // Commits with another revision comment were made before the file was saved again.
      if (laterCount !== undefined && originOf(commit.text())?.revision !== originOf(source.text)?.revision) break;
      const version = await versionOf(commit);
      if (version === null) continue;
      if (comparable(version) === wanted) {
        laterCount = seen.length;
        // A revert has the same content as the applied commit, but did not exist yet.
        if (commit.atMs + COMMIT_TIME_PRECISION_MS <= appliedAtMs) break;
      }
      if (mainline.has(commit.id)) seen.push(version);
    }
    return seen.slice(0, laterCount ?? 0).reverse();
  };
  const match = async ({ revision, at }: RevisionSummary) => {
    const config = await configAt(revision);
    if (config === null) return null;
    const wanted = comparable(config);
    const laterVersions = () => versionsAfter(wanted, at);
    for (const [age, commit] of commits.entries()) {
      const version = await versionOf(commit);
      // With the backend states of the commit, a drain counts as a change in the cluster, and not in the file.
      if (version !== null && comparable(version) === wanted)
        return { revision, config: { ...config, pools: version.pools }, laterVersions, age, atMs: commit.atMs };
    }
    return null;
  };
  const current = await match(newest);
  const applies = revisions.filter((item) => APPLY_ACTIONS.has(item.action)).slice(0, REVISIONS_MAX_COUNT);
  for (const item of new Set([...applies, ...revisions.slice(-1)])) {
    const applied = item === newest ? current : await match(item);
    if (applied === null) continue;
    // A rollback can also lead to the content of a commit, but that commit is older than the one last applied.
    return current !== null && (current.age <= applied.age || current.atMs > newest.at) ? current : applied;
  }
  return current;
}
