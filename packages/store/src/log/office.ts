/**
 * Which node does what only one may do. The log names it; it may act as long as its signs of life reach the store, and another one takes
 * its place when it has been silent for longer than that. Each change begins a term.
 */
import type { ReplicaId } from '@flotilla/raft';
import { BUSY_MAX_MS, LEASE_BEATS, TAKEOVER_BEATS } from './limits.ts';
import type { Presence } from './presence.ts';
import type { Head } from './records.ts';

export class Office {
  readonly #replica: ReplicaId;
  readonly #presence: Presence;
  readonly #appoint: (leader: ReplicaId, term: number) => void;
  readonly #leaseMs: number;
  readonly #takeoverMs: number;
  /** When this node learned who leads: from then on silence counts. */
  #sinceMs = performance.now();
  #head: Head | null = null;
  /** Terms up to here were begun before this process: it cannot know what it did in them. */
  #formerTerm: number | null = null;
  /** The last request for another term, which may have been lost. */
  #asked = { term: -1, atMs: -Infinity };
  #isLeaving = false;

  constructor(replica: ReplicaId, presence: Presence, appoint: (leader: ReplicaId, term: number) => void) {
    this.#replica = replica;
    this.#presence = presence;
    this.#appoint = appoint;
    this.#leaseMs = LEASE_BEATS * presence.beatMs;
    this.#takeoverMs = TAKEOVER_BEATS * presence.beatMs;
  }

  get leads(): boolean {
    const isNamed = holderOf(this.#head) === this.#replica && (this.#head?.term ?? 0) > (this.#formerTerm ?? Infinity);
    return isNamed && !this.#isLeaving && performance.now() - this.#presence.saidMs < this.#leaseMs;
  }

  /** Null where nobody is, or it is silent. */
  get leader(): ReplicaId | null {
    const leader = this.#head?.leader ?? '';
    if (leader === this.#replica) return this.leads ? leader : null;
    return leader === '' || this.#silentMs(leader) > this.#timeoutMs(leader) ? null : leader;
  }

  follow(head: Head): void {
    this.#formerTerm ??= head.term;
    if (head.term !== this.#head?.term || holderOf(head) !== holderOf(this.#head)) this.#sinceMs = performance.now();
    this.#head = head;
  }

  /** Takes the office where it is free. */
  look(): void {
    const head = this.#head;
    if (head === null || this.#isLeaving || !this.#presence.isSettled) return;
    if (!head.members.includes(this.#replica) || this.leader !== null) return;
    if (this.#asked.term === head.term && performance.now() - this.#asked.atMs < this.#leaseMs) return;
    // It has the office, and only the store did not take its last sign of life in time.
    if (head.leader === this.#replica && head.term > (this.#formerTerm ?? Infinity)) return;
    this.give(this.#replica);
  }

  give(leader: ReplicaId): void {
    if (this.#head === null) return;
    this.#asked = { term: this.#head.term, atMs: performance.now() };
    this.#appoint(leader, this.#head.term);
  }

  /** Whoever lives and has most of the log; '' where nobody does. */
  heir(): ReplicaId | '' {
    const alive = [...this.#presence.peers].filter(
      ([id, { heardMs }]) => this.#head?.members.includes(id) === true && performance.now() - heardMs < this.#leaseMs,
    );
    return alive.toSorted(([, a], [, b]) => b.appliedIndex - a.appliedIndex)[0]?.[0] ?? '';
  }

  leave(): void {
    if (this.leads) this.give(this.heir());
    this.#isLeaving = true;
  }

  /** If this node is busy with a large entry, so is the leader, which may have had no time to announce it. */
  #timeoutMs(leader: ReplicaId): number {
    const isBusy = this.#presence.hasLongWork || this.#presence.peers.get(leader)?.isBusy === true;
    return this.#takeoverMs + (isBusy ? BUSY_MAX_MS : 0);
  }

  #silentMs(replica: ReplicaId): number {
    // One that takes its line away has stopped in order: nobody has to wait for it.
    if (this.#presence.hasLeft(replica)) return Infinity;
    // One that was removed learns it in the same time as others would need to be sure of its silence.
    const peer = holderOf(this.#head) === '' ? undefined : this.#presence.peers.get(replica);
    const heardMs = peer === undefined ? -Infinity : this.#presence.aliveMs(peer);
    // Whoever could not look cannot say that others are silent.
    return this.#presence.lookedMs - Math.max(heardMs, this.#sinceMs);
  }
}

/** Whom the log names, if it is a member still. */
function holderOf(head: Head | null): ReplicaId | '' {
  return head?.members.includes(head.leader) === true ? head.leader : '';
}
