/** Reports which nodes are missing from a result that was collected from all of them. */
import type { ApiContext } from './context.ts';
import type { PeerResult } from './fan-out.ts';

/** Lists every other member. That includes those that are down, which `fanOut` does not call. */
export function peerErrors(context: ApiContext, results: readonly PeerResult<unknown>[]) {
  const peers = context.views.members().filter(({ id }) => id !== context.nodeId);
  return peers.map(({ id }) => ({ id, error: errorOf(results.find((result) => result.id === id)) }));
}

function errorOf(result: PeerResult<unknown> | undefined): string | null {
  if (result === undefined) return 'the node is down or unreachable';
  return result.code === 'NOT_FOUND' ? 'its version does not support this query; upgrade the node' : result.error;
}
