/** Reads and removes the members of the cluster, while some of its machines may be dead or no longer belong to it. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MemberStatus } from '@flotilla/shared';
import { type ApiClient, nullOn } from '../client/index.ts';
import { clientFor } from './release.ts';

const READ_MAX_MS = 5_000;

export interface Membership {
  /** The API URL of the member that has responded. */
  readonly server: string;
  readonly client: ApiClient;
  readonly members: readonly MemberStatus[];
}

/** Returns the first response. If there is none in time, returns the errors so far. */
export async function readMembers(
  servers: readonly string[],
  consistency: 'linearizable' | 'local' = 'linearizable',
): Promise<Membership | { readonly members: null; readonly errors: readonly unknown[] }> {
  const errors: unknown[] = [];
  // Creating the first client takes time, which must not count as that of the members.
  const clients = await Promise.all(servers.map(async (server) => ({ server, client: await clientFor([server]) })));
  const read = async ({ server, client }: Omit<Membership, 'members'>): Promise<Membership> => {
    try {
      const { items } = await client.once('GET /v1/members', { query: { consistency }, repeatAfterMs: READ_MAX_MS });
      return { server, client, members: items };
    } catch (error) {
      errors.push(error);
      throw error;
    }
  };
  const failure = { members: null, errors };
  return Promise.race([
    Promise.any(clients.map(read)).catch(() => failure),
    sleep(READ_MAX_MS, failure, { ref: false }),
  ]);
}

/** The cluster refuses a removal that would cost its quorum. */
export async function removeMember(client: ApiClient, id: string): Promise<void> {
  await client.call('DELETE /v1/members/:id', { params: { id } }).catch(nullOn('NOT_FOUND'));
}
