/** Transfers leadership away from a node whose disk is nearly full, because such a leader rejects configuration changes. */
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { nameOf } from '../../host/cluster-host.ts';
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

/** Transfers leadership because of low disk space, one attempt at a time. */
export class LeaderHandover {
  readonly #host: ClusterHost;
  readonly #peers: Peers;
  readonly #log: Logger;
  #busy = false;

  constructor(host: ClusterHost, peers: Peers, log: Logger) {
    this.#host = host;
    this.#peers = peers;
    this.#log = log;
  }

  /** Call this while this node is the leader and its disk is nearly full. */
  async run(): Promise<void> {
    const successor = this.#busy ? null : successorWithSpace(this.#host, this.#peers);
    if (successor === null) return;
    this.#busy = true;
    try {
      const leader = await this.#host.raft.transferLeadership(successor, { timeoutMs: TRANSFER_TIMEOUT_MS });
      this.#log.warn({ leader }, 'the disk is nearly full; another node leads now');
    } catch (error) {
      logFailure(this.#log, error, 'cannot transfer leadership yet', { heir: successor });
    } finally {
      this.#busy = false;
    }
  }
}
