/** Creates sticky sessions for tests that need them to be stored. */
import { waitFor } from '@flotilla/shared/testing';
import type { ClusterNode } from './cluster.ts';

/**
 * Sends a request for each key through `node` until the pool `api` has a pin for all of them. One round may not be
 * enough, because a node whose commits are slow skips pins that every node would choose alike.
 */
export async function pinSessions(
  node: Pick<ClusterNode, 'webPort' | 'call'>,
  header: string,
  keys: readonly string[],
): Promise<void> {
  const areAllPinned = async (): Promise<boolean> => {
    for (const key of keys)
      await fetch(`http://127.0.0.1:${node.webPort}/`, { headers: { [header]: key, connection: 'close' } });
    return (await node.call('GET', '/v1/sessions?pool=api&limit=10000')).body.items.length >= keys.length;
  };
  await waitFor('all sessions to be pinned', areAllPinned, { timeoutMs: 30_000, everyMs: 250 });
}
