/**
 * Nodes before feature level 8 lend connections through the exchange of rate limits. They never use the fixed share of
 * a peer that claims nothing, but they plan to, and their plans then block each other. This node therefore reports
 * that it needs its whole share of every backend that such a peer has mentioned.
 */
import type { Quotas } from '@flotilla/shared';
import { decodeNumbers, encodeNumbers } from './messages.ts';

/** A claim consists of a backend slot, the connections that the node may open, and those that it wants. */
const CLAIM_NUMBERS_COUNT = 3;
/**
 * If a limit is below the number of nodes, older nodes plan its connections for the highest demands. Unless this node's
 * is among them, they plan with its share too, and none of them gets a connection.
 */
const HIGHEST_DEMAND_COUNT = 2 ** 20;

/** Receives the most connections that a peer may have open, by backend slot, or null if it did not reply. */
export type UsageListener = (peer: string, usage: ReadonlyMap<number, number> | null) => void;

export function usageIn(claims: string): Map<number, number> {
  const numbers = decodeNumbers(claims);
  const usage = new Map<number, number>();
  for (let at = 0; at < numbers.length; at += CLAIM_NUMBERS_COUNT)
    usage.set(numbers[at] as number, Math.min(numbers[at + 1] ?? 0, numbers[at + 2] ?? 0));
  return usage;
}

export class FixedClaims {
  readonly #slots = new Set<number>();

  note(claims: string): void {
    for (const [at, slot] of decodeNumbers(claims).entries()) if (at % CLAIM_NUMBERS_COUNT === 0) this.#slots.add(slot);
  }

  encode({ connections, shares }: Quotas): string {
    const claims = [...this.#slots].flatMap((slot) => {
      const share = connections.share(slot);
      if (share === 0) return [];
      return [slot, share, connections.get(slot, 'limit') < shares.membersCount ? HIGHEST_DEMAND_COUNT : share];
    });
    return encodeNumbers(claims);
  }
}
