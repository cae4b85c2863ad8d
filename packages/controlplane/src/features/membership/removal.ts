/**
 * Whether this node was removed from its cluster, and how it leaves the traffic then. One that was away learns it from the others:
 * they refuse it, and whoever is asked has a membership without it. Should that turn out to be wrong, it serves again.
 */
import type { PeerContact } from '@flotilla/raft';
import type { HostPort } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { type ClusterHost, replicasOf } from '../../host/cluster-host.ts';
import { removalAskedCount, searchEveryMs } from '../../limits.ts';
import { DRAIN_DEADLINE_DEFAULT_MS, type DrainRow, propagationMs } from '../../state-machine/index.ts';
import { REMOVED } from '../../views/readiness.ts';

export interface RemovalOptions {
  readonly host: ClusterHost;
  readonly contacts: () => readonly PeerContact[];
  /** The replicas that whoever is there knows as members; none where it is of another cluster. */
  readonly membersBy: (address: HostPort) => Promise<readonly string[]>;
  /** Linearizable once since the start: what it knows of the membership is no old log. */
  readonly caughtUp: () => boolean;
  /** It is new, or about to come back as another replica: the others need not know it yet, or no longer. */
  readonly isBetween: () => boolean;
  /** Every connection is gone, or was cut. */
  readonly drained: () => boolean;
  /** `accepts`: false once nobody should use it any more. */
  readonly onChange: (accepts: boolean) => void;
  readonly log: Logger;
}

export class Removal {
  readonly #options: RemovalOptions;
  readonly #timer: NodeJS.Timeout;
  #told = false;
  #asking = false;
  #sinceMs: number | null = null;
  #accepts = true;

  constructor(options: RemovalOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.#look(), searchEveryMs);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  get isKnown(): boolean {
    return this.#told || this.#isInLog();
  }

  /** What the proxy threads follow as if the cluster had drained this node; null where it is a member. */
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

  async #look(): Promise<void> {
    if (this.#asking) return;
    this.#asking = true;
    try {
      this.#told = await this.#isTold();
    } finally {
      this.#asking = false;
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

  /** Whoever refuses it knows of a membership that is as new as its own; who only has not heard of it yet takes it in. */
  async #isTold(): Promise<boolean> {
    const { host, contacts, membersBy, isBetween } = this.#options;
    const { leader, self } = host.status();
    if (leader !== null || isBetween()) return false;
    const places = contacts().flatMap(({ faults }) => faults.filter(({ why }) => why === 'NOT_MEMBER'));
    const asked = places
      .slice(0, removalAskedCount)
      .map(({ place }) => membersBy(place).catch((): readonly string[] => []));
    const answers = (await Promise.all(asked)).filter((members) => members.length > 0);
    return answers.length > 0 && answers.every((members) => !members.includes(self));
  }
}
