/** What earlier deployments mean for the comparison with the previous release. */
import { FAILOVER } from '../../../limits.ts';
import type { DeployContext } from './context.ts';
import { readReleases } from './ledger.ts';
import { addressOf, type Backend, targetOf } from './servers.ts';

/** After this time, a release that lacks an endpoint of the latest deployment is no longer taken for a return. */
const RETURN_MAX_MS = 86_400_000;

export interface History {
  /** The addresses of the servers that a deployment of only some servers has given another release than the rest. */
  readonly partial: ReadonlySet<string>;
  /** By target: for how long it has had its release, if a recorded deployment has installed that. */
  readonly installedAgoMs: ReadonlyMap<string, number>;
  /** What the release before the previous one served, if that was recently. */
  readonly servedPaths: string | undefined;
}

/** Call it once this deployment is recorded, whose start is the present in the time of the log. */
export async function readHistory({ client, pool }: DeployContext, backends: readonly Backend[]): Promise<History> {
  const [{ items }, releases] = await Promise.all([
    client.get('GET /v1/deployments', { query: { pool }, ...FAILOVER }),
    readReleases(client, pool),
  ]);
  const ids = new Set(releases.flatMap(({ backend, installedBy }) => (installedBy === undefined ? [] : backend)));
  const partial = backends.filter((backend) => backend.pool === pool && ids.has(backend.id));
  const nowMs = items[0]?.startedAt ?? 0;
  const ended = items.flatMap((item) =>
    item.type === 'deploy' && item.endedAt !== null ? { ...item, agoMs: nowMs - item.endedAt } : [],
  );
  const installedAgoMs = new Map<string, number>();
  for (const target of backends.map(targetOf)) {
    const latest = ended.find((item) => item.new.includes(target) || item.rejected.includes(target));
    if (latest !== undefined) installedAgoMs.set(target, latest.agoMs);
  }
  const latest = ended.find(({ status, agoMs }) => status === 'deployed' && agoMs < RETURN_MAX_MS);
  return { partial: new Set(partial.map(addressOf)), installedAgoMs, servedPaths: latest?.servedPaths };
}
