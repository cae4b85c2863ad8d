/** Transfers leadership away from a node whose disk is nearly full, because such a leader rejects configuration changes. */
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { nameOf } from '../../host/cluster-host.ts';
import type { Member } from '../../node/member.ts';
import type { Peers } from '../../rpc/peers.ts';
import { TRANSFER_TIMEOUT_MS } from './limits.ts';
import { leaderCandidates } from './replacement.ts';

/** Returns an up-to-date voter that has not reported a full disk, or null if there is none. */
export function successorWithSpace(host: ClusterHost, peers: Peers): string | null {
  return (
    leaderCandidates(host).find((replica) => {
      const { reachable, diskFull } = peers.view(nameOf(replica));
      return reachable && !diskFull;
    }) ?? null
  );
}

/** Returns the function to call while this node is the leader and its disk is nearly full. One attempt runs at a time. */
export function leaderHandover({ host, peers }: Member, log: Logger): () => Promise<void> {
  let isBusy = false;
  return async () => {
    const successor = isBusy ? null : successorWithSpace(host, peers);
    if (successor === null) return;
    isBusy = true;
    try {
      const leader = await host.raft.transferLeadership(successor, { timeoutMs: TRANSFER_TIMEOUT_MS });
      log.warn({ leader }, 'the disk is nearly full; another node leads now');
    } catch (error) {
      logFailure(log, error, 'cannot transfer leadership yet', { heir: successor });
    } finally {
      isBusy = false;
    }
  };
}
