/** Removes what a test has left in the replicated state of a cluster. `Cluster.reset` is the entry point. */
import type { Cluster } from './cluster.ts';

/** The leases of virtual addresses and of a held upgrade belong to the nodes. */
const NODE_LEASE = /^address\/|^upgrade-/;

/** Ends all guards, drains and locks. The nodes must have a leader. */
export async function endOperations(cluster: Cluster): Promise<void> {
  const list = async <T>(path: string): Promise<T[]> => (await cluster.request('GET', path)).items;

  const members = await list<{ id: string; drain: unknown }>('/v1/members');
  const [actual, expected] = [members, cluster.nodes].map((all) => String(all.map(({ id }) => id).toSorted()));
  if (actual !== expected) throw new Error(`the members are ${actual} instead of ${expected}`);
  for (const { id, drain } of members) if (drain !== null) await cluster.request('DELETE', `/v1/members/${id}/drain`);

  // Earlier releases have no guards.
  const { items: guards = [] } = await cluster.request('GET', '/v1/guards', undefined, [404]);
  for (const { revision, endedAt } of guards as { revision: number; endedAt: unknown }[])
    if (endedAt === null) await cluster.request('POST', `/v1/guards/${revision}/abort`, undefined, [409]);

  for (const { name, token } of await list<{ name: string; token: number }>('/v1/leases'))
    if (!NODE_LEASE.test(name)) await cluster.request('DELETE', `/v1/leases/${name}?token=${token}`);
}
