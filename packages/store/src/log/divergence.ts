/**
 * Detects diverged replicas. The leader compares the state digests in the peers' heartbeats with its own. If they
 * differ at an index, the majority's digest is taken as correct, or the leader's if there is no majority.
 */
import type { Divergence, Index, ReplicaId } from '@flotilla/raft';
import { CHECKPOINTS_KEPT_COUNT, CHECKPOINTS_SENT_COUNT } from './limits.ts';
import type { Peer } from './heartbeats.ts';

export class DivergenceDetector {
  readonly #replica: ReplicaId;
  readonly #own = new Map<Index, string>();
  readonly #reported = new Set<ReplicaId>();

  constructor(replica: ReplicaId) {
    this.#replica = replica;
  }

  record(index: Index, digest: string): void {
    this.#own.set(index, digest);
    for (const oldest of this.#own.keys()) {
      if (this.#own.size <= CHECKPOINTS_KEPT_COUNT) break;
      this.#own.delete(oldest);
    }
  }

  get recent(): [Index, string][] {
    return [...this.#own].slice(-CHECKPOINTS_SENT_COUNT);
  }

  /** Returns the latest index for which both nodes have a digest if the digests match, and 0 otherwise. */
  agreed({ checkpoints }: Peer): Index {
    const [index, digest] = checkpoints.findLast(([at]) => this.#own.has(at)) ?? [0, ''];
    return this.#own.get(index) === digest ? index : 0;
  }

  /** Returns the diverged replicas, reporting each only once. */
  compare(peers: ReadonlyMap<ReplicaId, Peer>): Divergence[] {
    const found: Divergence[] = [];
    for (const [index, ours] of this.#own) {
      const digests = new Map([[this.#replica, ours]]);
      for (const [id, { checkpoints }] of peers) {
        const theirs = checkpoints.find(([at]) => at === index);
        if (theirs !== undefined) digests.set(id, theirs[1]);
      }
      const expected = majority([...digests.values()]) ?? ours;
      for (const [replica, digest] of digests) {
        if (digest === expected || this.#reported.has(replica)) continue;
        this.#reported.add(replica);
        const isOwn = replica === this.#replica;
        found.push({ replica, index, ours: isOwn ? ours : expected, theirs: isOwn ? expected : digest });
      }
    }
    return found;
  }
}

function majority(digests: readonly string[]): string | null {
  return digests.find((digest) => digests.filter((other) => other === digest).length > digests.length / 2) ?? null;
}
