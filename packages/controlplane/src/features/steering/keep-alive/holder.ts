/**
 * The holder of the keep-alive protocol: sends keep-alives, computes from the acknowledgements how long it may rely on each lease,
 * and keeps the terms of its leases up to date. Pure: the time is a parameter.
 */
import { KEEP_ALIVE_TOKENS_MAX_COUNT } from '../limits.ts';
import type { KeepAliveTerms } from '../../locks/state/index.ts';
import type { Ack, AddressLease, Effects, LeaseView } from './protocol.ts';

/** A voter that has not responded for this share of the lease only gets probes. */
const UNANSWERED_RATIO = 0.5;

interface Held {
  lease: AddressLease;
  /** Terms that were proposed to replace the current ones. They can take effect before this node learns of it. */
  proposed: KeepAliveTerms | null;
  /** For each voter, the send time of the newest keep-alive that it acknowledged. */
  readonly acked: Map<string, number>;
  untilMs: number;
}

export class Holder {
  readonly #replica: string;
  readonly #effects: Effects;
  /** Keyed by fencing token. An entry lives as long as its lease, so that proposed terms are never forgotten. */
  #held = new Map<number, Held>();
  /** The tokens of the leases to keep, with the time of their last renewal in the log. */
  #own = new Map<number, number>();
  /** For each voter, when the first keep-alive since its last response was sent. */
  #unansweredMs = new Map<string, number>();
  #probed = new Set<string>();

  constructor(replica: string, effects: Effects) {
    this.#replica = replica;
    this.#effects = effects;
  }

  update({ leases, own, wanted }: LeaseView): void {
    this.#own = new Map(own.map(({ token, loggedMs }) => [token, loggedMs]));
    const before = this.#held;
    this.#held = new Map();
    for (const lease of leases) {
      if (!before.has(lease.token) && !this.#own.has(lease.token)) continue;
      const held = before.get(lease.token) ?? { lease, proposed: null, acked: new Map(), untilMs: -Infinity };
      if (held.lease.keepAlive?.epoch !== lease.keepAlive?.epoch) held.proposed = null;
      held.lease = lease;
      if (lease.keepAlive === null || keyOf(lease.keepAlive) !== keyOf(wanted)) held.proposed ??= wanted;
      this.#held.set(lease.token, held);
    }
  }

  /** Sends keep-alives for all leases, and proposes any new terms that are not in the state yet. */
  renew(nowMs: number): void {
    const kept = this.#kept();
    const voters = [...new Set(kept.flatMap((held) => termsOf(held).flatMap((terms) => terms.voters)))];
    // If only the responses are lost, keep-alives would stop the voters from ending a lease that this node cannot use.
    // A probe names no lease, so it extends none.
    const timeoutMs = UNANSWERED_RATIO * Math.max(...kept.flatMap(termsOf).map(({ ttlMs }) => ttlMs));
    this.#unansweredMs = new Map(voters.map((voter) => [voter, this.#unansweredMs.get(voter) ?? nowMs]));
    const probed = voters.filter((voter) => nowMs - (this.#unansweredMs.get(voter) ?? nowMs) >= timeoutMs);
    const responsive = voters.filter((voter) => !probed.includes(voter));
    this.#probed = new Set(probed);
    this.#send(responsive, nowMs);
    if (probed.length > 0)
      this.#effects.send(probed, { type: 'keep-alive', from: this.#replica, sentMs: nowMs, tokens: [] });
    for (const [terms, group] of Map.groupBy(kept, ({ proposed }) => proposed)) {
      const items = group.map(({ lease: { name, token, keepAlive } }) => ({
        name,
        token,
        epoch: keepAlive?.epoch ?? 0,
      }));
      if (terms !== null) this.#effects.propose({ type: 'lease.terms', terms, items });
    }
  }

  #kept(): Held[] {
    return [...this.#held.values()].filter(({ lease }) => this.#own.has(lease.token));
  }

  #send(voters: readonly string[], nowMs: number): void {
    const kept = this.#kept();
    for (let at = 0; at < kept.length && voters.length > 0; at += KEEP_ALIVE_TOKENS_MAX_COUNT) {
      const tokens = kept.slice(at, at + KEEP_ALIVE_TOKENS_MAX_COUNT).map(({ lease }) => lease.token);
      this.#effects.send(voters, { type: 'keep-alive', from: this.#replica, sentMs: nowMs, tokens });
    }
  }

  acknowledged({ from, sentMs, tokens }: Ack, nowMs: number): void {
    this.#unansweredMs.delete(from);
    if (this.#probed.delete(from)) this.#send([from], nowMs);
    const extended: Held[] = [];
    for (const token of tokens) {
      const held = this.#held.get(token);
      const loggedMs = this.#own.get(token);
      if (held === undefined || loggedMs === undefined || held.lease.keepAlive === null) continue;
      held.acked.set(from, Math.max(sentMs, held.acked.get(from) ?? -Infinity));
      const untilMs = Math.min(...termsOf(held).map((terms) => validUntilMs(terms, held.acked, loggedMs)));
      if (untilMs <= held.untilMs) continue;
      held.untilMs = untilMs;
      extended.push(held);
    }
    for (const [untilMs, group] of Map.groupBy(extended, (held) => held.untilMs)) {
      const renewed = group.map(({ lease }) => lease.token);
      this.#effects.renewed(renewed, untilMs);
    }
  }
}

/** Returns all terms that may be in force: the committed ones and the proposed ones. */
function termsOf({ lease, proposed }: Held): KeepAliveTerms[] {
  return [lease.keepAlive, proposed].filter((terms) => terms !== null);
}

function validUntilMs(terms: KeepAliveTerms, acked: ReadonlyMap<string, number>, loggedMs: number): number {
  const { voters, ackCount, ttlMs, limitMs } = terms;
  const newestFirst = voters.flatMap((voter) => acked.get(voter) ?? []).sort((a, b) => b - a);
  const untilMs = (newestFirst[ackCount - 1] ?? -Infinity) + ttlMs;
  return limitMs === 0 ? untilMs : Math.min(untilMs, loggedMs + limitMs);
}

function keyOf({ voters, ackCount, ttlMs, limitMs }: KeepAliveTerms): string {
  return JSON.stringify([voters, ackCount, ttlMs, limitMs]);
}
