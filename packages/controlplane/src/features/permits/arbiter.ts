/**
 * Passes permits within a group of nodes. It grants free permits to the most urgent demand, and forwards the demands
 * that remain to the nodes that have permits. It uses only the shares of its group, so groups need no quorum.
 */
import type { Notice } from './lasting-loans.ts';
import { Ledger } from './ledger.ts';
import {
  type Amount,
  areSimilar,
  type Demand,
  keyOf,
  type Membership,
  type Offer,
  PING_MS,
  type Report,
  type Send,
  shifted,
  TIMEOUT_MS,
  urgency,
} from './protocol.ts';

/** A free permit waits this long for a demand, and then returns to a node that lacks it for its share. */
const KEEP_FREE_MS = 20;
/** On average, recalls are this far apart for each node that gets one. The arbiter can save up for a burst. */
const RECALL_PER_NODE_MS = 0.5;
const RECALL_BURST_MS = 100;
const RECALLS_MAX_COUNT = 256;
/** A node mostly returns one permit at a time, so it needs only the rough size of a demand. */
const RECALL_COUNT_FACTOR = 4;
/** A ping confirms the previous order, so a responsive node was seen at most two intervals ago. */
const OVERDUE_MS = 3 * PING_MS;

class Account {
  readonly id: string;
  readonly stay: string;
  sequence = 0;
  acknowledged = 0;
  /** The timeout of the node runs from this time, at which it was known to be in the group or needed no pings. */
  seenMs = -Infinity;
  reportMs = 0;
  demands: Demand[] = [];
  unacknowledged: { readonly sequence: number; readonly slot: number; readonly count: number }[] = [];
  /** Null if the node has acted on its recalls, and needs them again. */
  sentRecalls: readonly Demand[] | null = [];
  /** The next order, or null if none is due. */
  draft: { grants: Amount[]; cuts: Amount[]; recalls: Demand[] | null; needsReply: boolean } | null = null;

  constructor(id: string, stay: string) {
    this.id = id;
    this.stay = stay;
  }

  order(): NonNullable<Account['draft']> {
    return (this.draft ??= { grants: [], cuts: [], recalls: null, needsReply: false });
  }
}

export interface ArbiterOptions {
  readonly session: string;
  /** The holders must not change during the life of an arbiter. */
  readonly membership: () => Membership;
  readonly limitOf: (slot: number) => number | undefined;
  readonly lastingLoans: () => ReadonlyMap<string, Notice>;
  readonly send: Send;
}

export class Arbiter {
  readonly #options: ArbiterOptions;
  readonly #ledger: Ledger;
  readonly #accounts = new Map<string, Account>();
  /** The slots with permits to grant, and since when. */
  readonly #free = new Map<number, number>();
  /** The order that each node must acknowledge to show that it is still in the group. */
  #rollCall: Map<Account, number> | null = null;
  #areRecallsDue = false;
  #recallAtMs = -Infinity;

  constructor(options: ArbiterOptions) {
    this.#options = options;
    this.#ledger = new Ledger(options.membership().holders, options.limitOf);
  }

  offer(nowMs: number): Offer {
    const { session, membership } = this.#options;
    return { type: 'offer', session, holders: membership().holders.join(), stampMs: nowMs };
  }

  get absent(): string[] {
    return this.#options.membership().users.filter((id) => !this.#accounts.has(id));
  }

  onLimitsChanged(): void {
    this.#ledger.onLimitsChanged();
  }

  receive(from: string, report: Report, nowMs: number): void {
    const { join, stay, claims, stampMs } = report;
    if (join?.session === this.#options.session) {
      this.dismiss(from, nowMs);
      this.#accounts.set(from, new Account(from, stay));
      this.#rollCall = null;
      this.#ledger.join(from, join.origin, claims, nowMs);
    }
    const account = this.#accounts.get(from);
    if (account?.stay !== stay) return this.#options.send(from, { type: 'dismiss', stay });
    // The sender of a delayed report may have fallen back to its share, and be using the permits that it gives up here.
    if (claims.length > 0 && nowMs - stampMs > TIMEOUT_MS) return this.dismiss(from, nowMs);
    account.seenMs = claims.length > 0 || this.#mustPing(account) ? Math.max(account.seenMs, stampMs) : nowMs;
    account.reportMs = report.sentMs;
    account.acknowledged = report.sequence;
    account.demands = shifted(report.demands, nowMs);
    account.unacknowledged = account.unacknowledged.filter(({ sequence }) => sequence > report.sequence);
    for (const claim of claims) this.#ledger.record(from, claim);
    const claimed = new Set(claims.filter(([, limit]) => limit > 0).map(([slot]) => slot));
    // The node wrote the report before it received these grants, so they are applied to its claims and demands.
    for (const { slot, count } of account.unacknowledged) {
      if (claimed.has(slot)) this.#ledger.grant(from, slot, count);
      const demand = account.demands.find((each) => each.count > 0 && each.slots.includes(slot));
      if (demand !== undefined) demand.count -= count;
    }
    if (claims.length > 0 && account.sentRecalls?.length !== 0) account.sentRecalls = null;
    if (report.needsReply) account.order();
    this.#areRecallsDue = true;
  }

  /** Removes a node from the group. With `stay`, it does so only if that is the node's current one. */
  dismiss(id: string, nowMs: number, stay = this.#accounts.get(id)?.stay): void {
    if (stay === undefined || this.#accounts.get(id)?.stay !== stay) return;
    this.#accounts.delete(id);
    this.#ledger.leave(id, nowMs);
    this.#rollCall = null;
    this.#areRecallsDue = true;
    this.#options.send(id, { type: 'dismiss', stay });
  }

  close(): void {
    for (const { id, stay } of this.#accounts.values()) this.#options.send(id, { type: 'dismiss', stay });
  }

  /** Sends the orders that are due, and returns the time of the next call. */
  tick(nowMs: number): number {
    const ledger = this.#ledger;
    const { isWithholding } = ledger;
    let isOverdue = false;
    for (const account of this.#accounts.values()) {
      if (nowMs - account.seenMs <= OVERDUE_MS || !this.#mustPing(account)) continue;
      isOverdue = true;
      if (nowMs - account.seenMs > TIMEOUT_MS) this.dismiss(account.id, nowMs);
    }
    ledger.expire(nowMs);
    ledger.setLastingLoans([...this.#options.lastingLoans()].filter(([id]) => !this.#accounts.has(id)));
    if (ledger.isWithholding) this.#callRoll();
    if (isWithholding && !ledger.isWithholding) for (const account of this.#accounts.values()) account.order();
    for (const slot of ledger.changed) {
      if (ledger.grantable(slot) > 0) this.#free.getOrInsert(slot, nowMs);
      else this.#free.delete(slot);
      this.#cutExcess(slot);
    }
    if (this.#free.size > 0) this.#grantFree(nowMs);
    ledger.changed.clear();
    if (this.#areRecallsDue && nowMs >= this.#recallAtMs) this.#recall(nowMs);
    const isSettled = !isOverdue && !ledger.isRecovering;
    for (const account of this.#accounts.values()) this.#sendOrder(account, isSettled, nowMs);
    return Math.min(
      (this.#free.values().next().value ?? Infinity) + KEEP_FREE_MS,
      this.#areRecallsDue ? this.#recallAtMs : Infinity,
      ledger.isEmpty ? Infinity : nowMs + PING_MS,
    );
  }

  #mustPing({ id, demands }: Account): boolean {
    return demands.length > 0 || this.#ledger.hasEntries(id);
  }

  /** If all nodes are in the group at the same time, every permit is accounted for. */
  #callRoll(): void {
    if (this.absent.length > 0) return;
    if (this.#rollCall === null) {
      this.#rollCall = new Map(this.#accounts.values().map((account) => [account, account.sequence + 1]));
      for (const account of this.#accounts.values()) account.order().needsReply = true;
    }
    if (this.#rollCall.entries().every(([account, sequence]) => account.acknowledged >= sequence))
      this.#ledger.stopWithholding();
  }

  /**
   * Lowers caps if they add up to more than the limit, as after a lender has left, groups have merged or the limit has
   * fallen. Each node is cut by up to the whole excess, and the permits that this frees needlessly are granted again.
   */
  #cutExcess(slot: number): void {
    const ledger = this.#ledger;
    const excess = -ledger.balance(slot);
    if (excess <= 0) return;
    const inGroup = this.#accounts.keys().reduce((total, id) => total + ledger.count(id, slot), 0);
    const keepsShare = inGroup <= ledger.limit(slot);
    for (const [id, account] of this.#accounts) {
      const count = ledger.count(id, slot);
      const cap = Math.max(count - excess, keepsShare ? ledger.share(id, slot) : 0);
      if (cap < count) account.order().cuts.push([slot, cap]);
    }
  }

  /** Returns the unmet demands, the most urgent first. */
  #demands(nowMs: number): { account: Account; demand: Demand }[] {
    const all = [];
    for (const account of this.#accounts.values())
      for (const demand of account.demands) if (demand.count > 0) all.push({ account, demand });
    return all.sort((a, b) => urgency(b.demand, nowMs) - urgency(a.demand, nowMs));
  }

  #grantFree(nowMs: number): void {
    const ledger = this.#ledger;
    for (const { account, demand } of this.#demands(nowMs)) {
      const slots = demand.slots.filter((slot) => this.#free.has(slot));
      for (const [done, slot] of slots.entries())
        demand.count -= this.#grant(account, slot, Math.ceil(demand.count / (slots.length - done)));
    }
    for (const [slot, sinceMs] of this.#free) {
      if (nowMs < sinceMs + KEEP_FREE_MS) break;
      for (const [id, { count }] of ledger.holdings(slot)) {
        const account = this.#accounts.get(id);
        if (account !== undefined) this.#grant(account, slot, ledger.share(id, slot) - count);
      }
      this.#free.delete(slot);
    }
  }

  #grant(account: Account, slot: number, wanted: number): number {
    const grantable = this.#ledger.grantable(slot);
    const count = Math.min(wanted, grantable);
    if (count <= 0) return 0;
    if (count === grantable) this.#free.delete(slot);
    this.#ledger.grant(account.id, slot, count);
    account.unacknowledged.push({ sequence: account.sequence + 1, slot, count });
    account.order().grants.push([slot, count]);
    this.#areRecallsDue = true;
    return count;
  }

  #recall(nowMs: number): void {
    const alike = [...Map.groupBy(this.#demands(nowMs), ({ demand }) => keyOf(demand)).values()].slice(
      0,
      RECALLS_MAX_COUNT,
    );
    this.#areRecallsDue = false;
    this.#recallAtMs = Math.max(this.#recallAtMs, nowMs - RECALL_BURST_MS) + RECALL_PER_NODE_MS * alike.length;
    for (const account of this.#accounts.values()) {
      const recalls = alike.flatMap((demands) => {
        const others = demands.filter((each) => each.account !== account);
        const first = others[0]?.demand;
        const slots = first?.slots.filter((slot) => this.#ledger.count(account.id, slot) > 0) ?? [];
        const count = others.reduce((total, { demand }) => total + demand.count, 0);
        return first === undefined || slots.length === 0 ? [] : [{ ...first, slots, count }];
      });
      if (account.sentRecalls !== null && areSimilar(account.sentRecalls, recalls, RECALL_COUNT_FACTOR)) continue;
      account.sentRecalls = recalls;
      account.order().recalls = shifted(recalls, -nowMs);
      this.#recallAtMs += RECALL_PER_NODE_MS;
    }
  }

  #sendOrder(account: Account, isSettled: boolean, stampMs: number): void {
    const { id, stay, draft, reportMs } = account;
    if (draft === null) return;
    account.draft = null;
    const { isWithholding } = this.#ledger;
    this.#options.send(id, {
      type: 'order',
      stay,
      sequence: ++account.sequence,
      stampMs,
      reportMs,
      isWithholding,
      isSettled,
      ...draft,
    });
  }
}
