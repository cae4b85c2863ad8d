/** The state of the cluster for the components of the Nodes page. */
import { usePoll } from '../../api/poll.ts';
import { useCluster } from '../../cluster/state.ts';
import type { ClusterView } from './node-text.ts';

export function useClusterView(): ClusterView {
  const { status, members } = useCluster();
  // This shares the shell's request and causes no further ones.
  const { error } = usePoll('GET /v1/status', { everyMs: Infinity });
  return { status, members, isStale: error !== null };
}
