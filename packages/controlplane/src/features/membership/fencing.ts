/** The leader's part in fencing: it fences replicas whose state has diverged, and reports which tables differ. */
import type { Divergence } from '@flotilla/raft';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import { differences } from '../../state-machine/index.ts';
import { TRANSFER_TIMEOUT_MS } from './limits.ts';
import { leaderCandidates } from './replacement.ts';
import { readFence } from './state/fence.ts';
import type { Inspection } from './state/commands.ts';

export class Fencing {
  readonly #options: { readonly host: ClusterHost; readonly log: Logger };
  /** Diverged replicas that are not fenced yet. */
  readonly #diverged = new Map<string, Divergence>();

  constructor(host: ClusterHost, log: Logger) {
    this.#options = { host, log };
  }

  /** Records a divergence for the next round. It need not be handed over: a new leader detects it again. */
  add(divergence: Divergence): void {
    this.#diverged.set(divergence.replica, divergence);
  }

  /** Compares the digests that a fenced replica has reported with the leader's, and records the differences. */
  compare({ id, replica, sections }: Inspection): void {
    const { host, log } = this.#options;
    const ours = host.machine.inspection(id);
    if (host.status().role !== 'leader' || id === host.nodeId || ours === undefined) return;
    const differs = differences(ours, sections);
    const where = differs === '' ? 'nothing any more' : differs;
    log.error({ id, replica, where }, 'differences between the state of a fenced node and this node');
    host.proposeOwn({ type: 'fence.explain', id, replica, differs }).catch((error: unknown) => {
      logFailure(log, error, 'cannot report the differences yet');
    });
  }

  /**
   * Fences the diverged replicas. A fenced leader also transfers leadership, because it would serve reads and snapshots
   * from a wrong state.
   */
  async run(): Promise<void> {
    const { host, log } = this.#options;
    const { state, raft, nodeId } = host;
    for (const [replica, { index, ours, theirs }] of this.#diverged) {
      this.#diverged.delete(replica);
      const id = nameOf(replica);
      if (state.members.get(id)?.replica !== replica || readFence(state, id)?.replica === replica) continue;
      try {
        const [digest, itsDigest] = replica === raft.replica ? [theirs, ours] : [ours, theirs];
        await host.proposeOwn({ type: 'member.fence', id, replica, index, digest, itsDigest });
        log.error({ id, index }, 'node fenced: its state differs from the other nodes');
      } catch (error) {
        this.#diverged.set(replica, { replica, index, ours, theirs });
        throw error;
      }
    }
    if (readFence(state, nodeId)?.replica !== raft.replica) return;
    const [successor] = leaderCandidates(host);
    if (successor !== undefined) await raft.transferLeadership(successor, { timeoutMs: TRANSFER_TIMEOUT_MS });
  }
}
