/**
 * Detects that this node was removed from its cluster, and then drains its traffic. A node that was down during its
 * removal finds out when its peers reject it and report a configuration without it. If that turns out to be wrong, the
 * node serves again.
 */
import type { PeerContact } from '@flotilla/raft';
import type { HostPort } from '@flotilla/shared';
import { alignedInterval, type Logger } from '@flotilla/shared/runtime';
import { type ClusterHost, replicasOf } from '../../host/cluster-host.ts';
import { REMOVAL_QUERIED_COUNT, SEARCH_EVERY_MS } from '../../limits.ts';
import { DRAIN_DEADLINE_DEFAULT_MS, type DrainRow } from '../../state-machine/index.ts';
import { REMOVED } from '../../views/readiness.ts';
import { propagationMs } from '../configuration/state/index.ts';

export interface RemovalOptions {
  readonly host: ClusterHost;
  readonly contacts: () => readonly PeerContact[];
  /** Asks the node at `address` for the replicas in its configuration. Empty if it belongs to another cluster. */
  readonly membersBy: (address: HostPort) => Promise<readonly string[]>;
  /**
   * Whether a linearizable read has succeeded since startup, so that the local configuration is not from an old log.
   */
  readonly caughtUp: () => boolean;
  /** Whether this node is joining or healing, in which case its peers may legitimately not list it. */
  readonly isJoining: () => boolean;
  /** Whether all connections have ended or been closed. */
  readonly drained: () => boolean;
  /** `accepts` becomes false once the removed node has drained and must stop accepting traffic. */
  readonly onChange: (accepts: boolean) => void;
  readonly log: Logger;
}

export class Removal {
  readonly #options: RemovalOptions;
  readonly #stopTimer: () => void;
  #isConfirmed = false;
  #isQuerying = false;
  #sinceMs: number | null = null;
  #accepts = true;

  constructor(options: RemovalOptions) {
    this.#options = options;
    this.#stopTimer = alignedInterval(SEARCH_EVERY_MS, () => void this.#check());
  }

  close(): void {
    this.#stopTimer();
  }

  get isKnown(): boolean {
    return this.#isConfirmed || this.#isInLog();
  }

  /** A local drain that the proxy threads apply like a committed one. Null while this node is a member. */
  get drain(): Pick<DrainRow, 'phase' | 'phaseSinceMs' | 'deadlineMs'> | null {
    if (this.#sinceMs === null) return null;
    const { state } = this.#options.host;
    const isOver = performance.now() - this.#sinceMs >= propagationMs(state);
    const phaseSinceMs = state.meta.logTimeMs;
    return { phase: isOver ? 'draining' : 'withdrawing', phaseSinceMs, deadlineMs: DRAIN_DEADLINE_DEFAULT_MS };
  }

  #isInLog(): boolean {
    const { host, caughtUp } = this.#options;
    const { conf, self } = host.status();
    return caughtUp() && !replicasOf(conf).includes(self);
  }

  async #check(): Promise<void> {
    if (this.#isQuerying) return;
    this.#isQuerying = true;
    try {
      this.#isConfirmed = await this.#confirmWithPeers();
    } finally {
      this.#isQuerying = false;
    }
    const { drained, onChange, log } = this.#options;
    const { isKnown } = this;
    if (isKnown && this.#sinceMs === null) {
      this.#sinceMs = performance.now();
      log.error(REMOVED);
    }
    if (!isKnown && this.#sinceMs === null) return;
    if (!isKnown) this.#sinceMs = null;
    this.#accepts = !isKnown || (this.#accepts && !(this.drain?.phase === 'draining' && drained()));
    onChange(this.#accepts);
  }

  /**
   * Whether the peers confirm the removal. A peer rejects this node only if its configuration is at least as new as
   * this node's; one that merely lags behind accepts it.
   */
  async #confirmWithPeers(): Promise<boolean> {
    const { host, contacts, membersBy, isJoining } = this.#options;
    const { leader, self } = host.status();
    if (leader !== null || isJoining()) return false;
    const rejections = contacts().flatMap(({ faults }) => faults.filter(({ why }) => why === 'NOT_MEMBER'));
    const requests = rejections
      .slice(0, REMOVAL_QUERIED_COUNT)
      .map(({ place }) => membersBy(place).catch((): readonly string[] => []));
    const responses = (await Promise.all(requests)).filter((members) => members.length > 0);
    return responses.length > 0 && responses.every((members) => !members.includes(self));
  }
}
