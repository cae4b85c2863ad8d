/**
 * The node that adds up the usage of a group. Its own table has the authoritative buckets. The group consists of the
 * nodes that have reported within a lease, and pools their fixed shares.
 */
import { type BucketAmount, QUOTA_LEASE_MS } from '@flotilla/shared';
import { decodeBuckets, encodeBuckets } from '../messages.ts';
import { type ExchangeOptions, KEYS_PER_REPORT_COUNT } from '../protocol.ts';
import { EVEN_RATIO, PRIOR_REQUESTS_COUNT } from '../weights.ts';
import type { Grant, HubReply, HubReport, Update } from './messages.ts';

/** Urgent reports are this far apart for each node that sends them, which bounds the hub's calls per second. */
const URGENT_PER_NODE_MS = 2.5;
const URGENT_MIN_MS = 20;
/** On average, the hub polls one node in this time. It can save up for `POLL_BURST_MS`. */
const POLL_PER_NODE_MS = 5;
const POLL_BURST_MS = 500;
/** Bounds the buckets that are sent to nodes that have not used them. Those that take longest to refill have priority. */
const CHANGED_MAX_COUNT = 512;

interface Reporter {
  readonly atMs: number;
  readonly isUrgent: boolean;
  readonly isCopied: boolean;
  readonly requests: number;
  weight: number;
  isPolled: boolean;
}

export class Hub {
  readonly #options: ExchangeOptions;
  readonly #group = new Map<string, Reporter>();
  #changed = new Map<string, { readonly bucket: BucketAmount; readonly atMs: number }>();
  #members: readonly string[] = [];
  /** The nodes to poll, because a key has come near its limit elsewhere since their last report. */
  readonly #outdated = new Map<string, Reporter>();
  #pollAtMs = -Infinity;

  /** The session must be new each time that a node becomes a hub. */
  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  setMembers(members: readonly string[]): void {
    this.#members = members;
    for (const id of this.#group.keys()) if (!members.includes(id)) this.#group.delete(id);
  }

  receive({ from, update }: HubReport, nowMs: number): HubReply {
    const { session } = this.#options;
    if (!this.#members.includes(from)) return { session: '', stampMs: 0 };
    const oldestMs = Math.max(nowMs - QUOTA_LEASE_MS, this.#group.get(from)?.atMs ?? -Infinity);
    if (update?.session !== session || update.stampMs < oldestMs) return { session, stampMs: nowMs };
    return { session, stampMs: nowMs, grant: this.grant(from, update, nowMs) };
  }

  /** When `poll` will next return a node. */
  get nextPollMs(): number {
    return this.#outdated.size > 0 ? this.#pollAtMs : Infinity;
  }

  /** Returns the nodes that should report now, because they would otherwise admit requests from an outdated bucket. */
  poll(nowMs: number): string[] {
    if (nowMs < this.nextPollMs) return [];
    const due = [...this.#outdated].filter(([id]) => this.#group.has(id));
    this.#outdated.clear();
    for (const [, reporter] of due) reporter.isPolled = true;
    this.#pollAtMs = Math.max(this.#pollAtMs, nowMs - POLL_BURST_MS) + POLL_PER_NODE_MS * due.length;
    return due.map(([id]) => id);
  }

  grant(from: string, update: Update, nowMs: number): Grant {
    const { self, quotas } = this.#options;
    const { rates, shares } = quotas;
    const [usage, copy] = [decodeBuckets(update.usage), decodeBuckets(update.copy)];
    for (const bucket of copy) rates.merge(bucket, nowMs);
    if (from !== self) for (const used of usage) rates.charge(used, update.cost, nowMs);
    const reporter = this.#admit(from, update, nowMs);
    const group = [...this.#group.values()];
    const others = group.filter((other) => other !== reporter);
    if (update.isUrgent && usage.length > 0)
      for (const [id, other] of this.#group) if (!other.isPolled) this.#outdated.set(id, other);
    this.#outdated.delete(from);
    // If a majority has started without history, the cluster is new or was restarted as a whole.
    const isMajority = 2 * group.filter(({ isCopied }) => isCopied).length > this.#members.length;
    if ((update.isCopied && update.hasHistory) || isMajority) shares.setHasHistory();
    const isCopying = update.copyFrom >= 0 && shares.hasHistory;
    const part = isCopying ? rates.copy(update.copyFrom, KEYS_PER_REPORT_COUNT, nowMs) : null;
    const changed = from === self ? [] : this.#changedSince(update.stampMs, nowMs);
    const reported = this.#noteChanged([...usage, ...copy], nowMs);
    reporter.weight = weightOf(reporter, group);
    return {
      absent: this.#members.filter((id) => !this.#group.has(id)),
      groupCount: group.length,
      weight: reporter.weight,
      buckets: from === self ? '' : encodeBuckets([...reported, ...changed, ...(part?.buckets ?? [])]),
      copyFrom: part === null ? update.copyFrom : (part.next ?? -1),
      caps: '',
      lagMs: nowMs - Math.min(nowMs, ...others.map(({ atMs }) => atMs)),
      urgentMs: Math.max(URGENT_MIN_MS, URGENT_PER_NODE_MS * group.filter(({ isUrgent }) => isUrgent).length),
    };
  }

  /** Keeps the sender in the group, and drops the nodes that have stopped reporting. */
  #admit(from: string, { isUrgent, isCopied, requests, weight }: Update, nowMs: number): Reporter {
    for (const [id, { atMs }] of this.#group) if (nowMs - atMs >= QUOTA_LEASE_MS) this.#group.delete(id);
    const reporter = { atMs: nowMs, isUrgent, isCopied, requests, weight, isPolled: false };
    this.#group.set(from, reporter);
    return reporter;
  }

  #changedSince(sinceMs: number, nowMs: number): BucketAmount[] {
    const buckets: BucketAmount[] = [];
    for (const { bucket, atMs } of this.#changed.values()) {
      const amount = bucket.amount - (nowMs - atMs);
      if (atMs >= sinceMs && amount > 0) buckets.push({ ...bucket, amount });
    }
    return buckets;
  }

  /** Returns the current buckets of the keys, and keeps them until every node has reported again. */
  #noteChanged(keys: readonly BucketAmount[], nowMs: number): BucketAmount[] {
    const buckets = keys.map((key) => ({ ...key, amount: this.#options.quotas.rates.usedMs(key, nowMs) }));
    const oldestMs = Math.min(...this.#group.values().map(({ atMs }) => atMs));
    for (const [name, { atMs }] of this.#changed) if (atMs < oldestMs) this.#changed.delete(name);
    for (const bucket of buckets) this.#changed.set(`${bucket.high} ${bucket.low}`, { bucket, atMs: nowMs });
    if (this.#changed.size > CHANGED_MAX_COUNT) {
      const emptiestFirst = [...this.#changed].sort(([, a], [, b]) => b.bucket.amount - a.bucket.amount);
      this.#changed = new Map(emptiestFirst.slice(0, CHANGED_MAX_COUNT));
    }
    return buckets;
  }
}

/** A weight rises only as far as the other nodes have received lower ones. */
function weightOf(own: Reporter, group: readonly Reporter[]): number {
  const total = sum(group.map(({ requests }) => requests + PRIOR_REQUESTS_COUNT));
  const wanted = EVEN_RATIO / group.length + ((1 - EVEN_RATIO) * (own.requests + PRIOR_REQUESTS_COUNT)) / total;
  return Math.min(wanted, own.weight + Math.max(0, 1 - sum(group.map(({ weight }) => weight))));
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
