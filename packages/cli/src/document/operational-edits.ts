/**
 * Finds the commits that edited backend states, certificates and secrets. The server cannot tell an edit that returns to
 * an earlier value from an outdated file, and would keep the current value.
 */
import type { Config } from '@flotilla/shared';
import { parseVersion } from './committed-base.ts';
import type { ConfigSource } from './config-source.ts';
import { commitsOf } from './git-history.ts';
import { originOf } from './revision-line.ts';

/** The time of each value's latest edit, by its path in the `kept` list of a dry run. */
export type EditTimes = ReadonlyMap<string, number>;

const statePath = (pool: string, id: string): string => `pools.${pool}.backends.${id}.state`;

const statesOf = ({ pools }: Config) =>
  new Map(
    pools.flatMap(({ name, backends }) => backends.map(({ id, state }) => [statePath(name, id), state] as const)),
  );

const valuesOf = (config: Config) =>
  new Map<string, string | undefined>([
    ...statesOf(config),
    ...config.certificates.map(({ name, certPem }) => [`certificates.${name}`, certPem] as const),
    ...config.secrets.map(({ name, value }) => [`secrets.${name}`, value] as const),
  ]);

/** Covers the edits since the file was saved. An edit on another branch counts from when it was merged. */
export async function findEditTimes(source: ConfigSource): Promise<EditTimes> {
  const times = new Map<string, number>();
  const commits = commitsOf(source.path, '--first-parent');
  const own = commits.length === 0 ? null : await parseVersion(source, source.text);
  if (own === null) return times;
  const values = valuesOf(own);
  // An edit that is not committed yet is newer than every revision.
  let editedAtMs = Infinity;
  for (const commit of commits) {
    const text = commit.text();
    const version = await parseVersion(source, text);
    if (version === null) continue;
    if (originOf(text)?.revision !== originOf(source.text)?.revision) break;
    for (const [path, value] of valuesOf(version))
      if (values.has(path) && values.get(path) !== value) times.getOrInsert(path, editedAtMs);
    editedAtMs = commit.atMs;
  }
  return times;
}

/** Puts the edited states of the file into a merge result, so that they are kept or replaced as without a merge. */
export function withEditedStates(merged: Config, yours: Config, edits: EditTimes): Config {
  const states = new Map([...statesOf(yours)].filter(([path]) => edits.has(path)));
  const pools = merged.pools.map((pool) => ({
    ...pool,
    backends: pool.backends.map((item) => ({
      ...item,
      state: states.get(statePath(pool.name, item.id)) ?? item.state,
    })),
  }));
  return { ...merged, pools };
}
