/** Reads and removes the members of the cluster, while some of its machines may be dead or no longer belong to it. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MemberStatus } from '@flotilla/shared';
import { type ApiClient, nullOn } from '../client/index.ts';
import { clientFor } from './release.ts';

const READ_MAX_MS = 5_000;

export interface Membership {
  /** The API address of the member that has responded. */
  readonly server: string;
  readonly client: ApiClient;
  readonly members: readonly MemberStatus[];
}

/** Returns the first response. If there is none in time, returns the errors so far. */
export function readMembers(
  servers: readonly string[],
  consistency: 'linearizable' | 'local' = 'linearizable',
): Promise<Membership | { readonly members: null; readonly errors: readonly unknown[] }> {
  const errors: unknown[] = [];
  const read = async (server: string): Promise<Membership> => {
    const client = clientFor([server]);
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
    Promise.any(servers.map(read)).catch(() => failure),
    sleep(READ_MAX_MS, failure, { ref: false }),
  ]);
}

/** The cluster refuses a removal that would cost its quorum. */
export async function removeMember(client: ApiClient, id: string): Promise<void> {
  await client.call('DELETE /v1/members/:id', { params: { id } }).catch(nullOn('NOT_FOUND'));
}
