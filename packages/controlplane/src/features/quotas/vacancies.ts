/**
 * Tracks the members for which no share is reserved while they are out of contact: those that hold none, and those that
 * have only just got theirs back. The log reports a return before the node has linked with all its peers, and reserving
 * its share in between would reject clients that are within their limits.
 */
import type { LimitHolders } from '../../state/limit-holders.ts';
import { CALL_TIMEOUT_MS } from './protocol.ts';

/** How long a starting node may take to copy the buckets from a peer. Copying a full table takes about 10 s. */
export const COPY_WAIT_MS = 15_000;
/** Once one node has reached a returning peer, the others do so within this time, even if they must time out first. */
export const LINK_WAIT_MS = 1.5 * CALL_TIMEOUT_MS;

export class Vacancies {
  /** When each vacancy ends. */
  readonly #untilMs = new Map<string, number>();

  setHolders({ members, holders, lost }: LimitHolders, nowMs: number): void {
    for (const id of this.#untilMs.keys()) this.#endBy(id, members.includes(id) ? nowMs + COPY_WAIT_MS : nowMs);
    // A dead node gets its share back if the operator chooses the strict rule, and no link is to be expected.
    for (const id of lost) this.#untilMs.delete(id);
    for (const id of members) if (!holders.includes(id)) this.#untilMs.set(id, Infinity);
  }

  has(id: string): boolean {
    return this.#untilMs.has(id);
  }

  /** Takes the members that are outside this node's group, and returns how many of them have no share reserved. */
  update(absent: readonly string[], nowMs: number): number {
    for (const [id, untilMs] of this.#untilMs) {
      if (nowMs >= untilMs) this.#untilMs.delete(id);
      else if (untilMs < Infinity && !absent.includes(id)) this.#endBy(id, nowMs + LINK_WAIT_MS);
    }
    return absent.filter((id) => this.has(id)).length;
  }

  #endBy(id: string, atMs: number): void {
    this.#untilMs.set(id, Math.min(atMs, this.#untilMs.get(id) ?? Infinity));
  }
}
