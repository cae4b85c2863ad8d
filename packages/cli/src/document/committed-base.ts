/**
 * Finds the commit of a file that the cluster had last. Every commit has the same revision comment, so by that comment
 * alone, the file's own earlier commits would look like the changes of others. Authors cannot tell them apart, because
 * people share tokens.
 */
import { type Config, FlotillaError, type RevisionSummary } from '@flotilla/shared';
import type { ConfigSource } from './config-source.ts';
import { commitsOf } from './git-history.ts';
import { normalize } from './normalize.ts';

/** Each revision that is compared has to be downloaded. */
const REVISIONS_MAX_COUNT = 10;
/** What `apply` causes, itself or through its guard. */
const APPLY_ACTIONS: ReadonlySet<string> = new Set(['config.replace', 'guard.undo']);

export interface Base {
  readonly revision: number;
  readonly config: Config;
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

async function parseVersion(source: ConfigSource, text: string): Promise<Config | null> {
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
  const versions = new Map<number, Promise<Config | null>>();
  const match = async ({ revision }: RevisionSummary) => {
    const config = await configAt(revision);
    if (config === null) return null;
    const wanted = comparable(config);
    for (const [age, { text, atMs }] of commits.entries()) {
      const version = await versions.getOrInsertComputed(age, () => parseVersion(source, text()));
      // With the backend states of the commit, a drain counts as a change in the cluster, and not in the file.
      if (version !== null && comparable(version) === wanted)
        return { revision, config: { ...config, pools: version.pools }, age, atMs };
    }
    return null;
  };
  const current = await match(newest);
  const applies = revisions.filter((item) => APPLY_ACTIONS.has(item.action) || item === revisions.at(-1));
  for (const item of applies.slice(0, REVISIONS_MAX_COUNT)) {
    const applied = item === newest ? current : await match(item);
    if (applied === null) continue;
    // A rollback can also lead to the content of a commit, but that commit is older than the one last applied.
    return current !== null && (current.age <= applied.age || current.atMs > newest.at) ? current : applied;
  }
  return current;
}
