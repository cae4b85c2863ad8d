/**
 * The protocol with which many nodes share their limits: each one reports to a single hub. It has no clock, timers or
 * I/O, and needs neither a leader nor the log.
 *
 * A node without a hub is its own. Every hub probes the members that sort before it, and joins the first hub that
 * responds. So each side of a partition ends up with one hub, and no node is in two groups for longer than a lease.
 */
import { type BucketAmount, QUOTA_LEASE_MS } from '@flotilla/shared';
import type { LimitHolders } from '../../../state/limit-holders.ts';
import { decodeBuckets, encodeBuckets } from '../messages.ts';
import { type Call, type ExchangeOptions, IDLE_ROUND_MS, KEYS_PER_REPORT_COUNT, type Protocol } from '../protocol.ts';
import { Vacancies } from '../vacancies.ts';
import { HALF_LIFE_MS } from '../weights.ts';
import { Hub } from './hub.ts';
import type { Grant, HubReply, HubReport, Update } from './messages.ts';
import { Reservations } from './reservations.ts';

/**
 * A grant is valid for this long after the report was sent. That is enough to time out and find the next hub, so a busy
 * node does not fall back to its fixed share in between.
 */
const GRANT_MS = 1_750;
/** If the control thread stalls, the proxy threads stop using a grant this long after its end. */
const GRANT_OVERRUN_MS = 500;
/** A new hub probes this many members, and four times as many in each further round. */
const FIRST_PROBES_COUNT = 2;
/** Requests stay pending while the nodes look for the next hub, so rounds then take only this long for each member. */
const SEARCH_ROUND_PER_NODE_MS = 5;
/** All nodes copy their tables to a new hub at once, so the parts are small. */
const COPY_KEYS_COUNT = 512;

interface Link {
  readonly to: string;
  readonly session: string;
  stampMs: number;
  /** The next cell of this node's table to copy to the hub, or null if it has them all. */
  uploadFrom: number | null;
  downloadFrom: number;
  /** The usage in the report that is in flight, or null if there is none. */
  usage: readonly BucketAmount[] | null;
}

export class HubExchange implements Protocol {
  readonly #options: ExchangeOptions;
  readonly #calling = new Set<string>();
  readonly #reservations: Reservations;
  readonly #vacancies = new Vacancies();
  /** The members that the grant in force leaves out, or null if it did not come from a hub. */
  #absent: readonly string[] | null = null;
  #members: readonly string[] = [];
  #upstream: Hub | Link;
  #hubsCount = 0;
  #probesCount = FIRST_PROBES_COUNT;
  #probeAtMs = 0;
  #sentMs = -Infinity;
  #urgentMs = 0;
  /** The time from the last report to the next, unless that is urgent. */
  #pauseMs = IDLE_ROUND_MS;
  /** When urgent usage was last reported. */
  #urgentUsageMs = -Infinity;
  #recent = { requests: 0, atMs: -Infinity };
  /** The size of the group in the last reply of the current hub. */
  #reachedCount = 0;
  /** The grant in force. It is inherited if it came from a previous hub. */
  #granted = { groupCount: 1, weight: 0, untilMs: Infinity, isInherited: false };

  constructor(options: ExchangeOptions) {
    this.#options = options;
    this.#reservations = new Reservations(options.quotas.rates);
    this.#upstream = new Hub(options);
  }

  get missing(): readonly string[] {
    return this.#absent?.filter((id) => !this.#vacancies.has(id)) ?? [];
  }

  setMembers(nodes: LimitHolders, nowMs: number): void {
    const { members } = nodes;
    const { shares } = this.#options.quotas;
    this.#vacancies.setHolders(nodes, nowMs);
    if (members.join() === this.#members.join()) return;
    if (this.#members.length === 0) {
      // The group of the previous protocol or control thread applies until its lease ends.
      const { weight, leaseEndMs: untilMs } = shares;
      this.#granted = { groupCount: shares.groupCount(nowMs), weight, untilMs, isInherited: true };
    }
    this.#members = members;
    shares.setMembers(members.length, nowMs);
    if (this.#upstream instanceof Hub) this.#upstream.setMembers(members);
    else if (!members.includes(this.#upstream.to)) this.#becomeHub();
  }

  tick(nowMs: number): Call[] {
    this.#renew(nowMs);
    const upstream = this.#upstream;
    const isDue = nowMs >= this.#nextReportMs();
    if (!(upstream instanceof Hub)) return isDue ? [this.#report(upstream, nowMs)] : [];
    if (isDue) {
      const { usage, update } = this.#startReport(nowMs);
      this.#accept(upstream.grant(this.#options.self, update, nowMs), usage, nowMs);
    }
    const polled = upstream.poll(nowMs);
    if (polled.includes(this.#options.self)) this.#pauseMs = 0;
    return this.#call([...polled, ...(nowMs >= this.#probeAtMs ? this.#nextProbes(nowMs) : [])]);
  }

  nextTickMs(nowMs: number): number {
    const pollMs = this.#upstream instanceof Hub ? Math.max(nowMs, this.#upstream.nextPollMs) : Infinity;
    return Math.min(this.#nextReportMs(), pollMs, this.#granted.untilMs, nowMs + IDLE_ROUND_MS);
  }

  receive(report: HubReport, nowMs: number): HubReply {
    this.#renew(nowMs);
    if (this.#upstream instanceof Hub) return this.#upstream.receive(report, nowMs);
    if (report.from === this.#upstream.to) this.#pauseMs = 0;
    return { session: '', stampMs: 0 };
  }

  settle(to: string, reply: HubReply | null, nowMs: number): void {
    this.#renew(nowMs);
    this.#calling.delete(to);
    const upstream = this.#upstream;
    if (upstream instanceof Hub) {
      if (reply === null || reply.session === '' || !this.#membersBefore().includes(to)) return;
      const { session, stampMs } = reply;
      return this.#switchTo({
        to,
        session,
        stampMs,
        uploadFrom: 0,
        downloadFrom: 0,
        usage: null,
      });
    }
    const { usage } = upstream;
    if (upstream.to !== to || usage === null) return;
    // The usage stays pending and is reported again. Counting it twice is safer than losing it.
    if (reply?.grant === undefined) return this.#becomeHub();
    const { shares } = this.#options.quotas;
    const { grant } = reply;
    upstream.usage = null;
    upstream.stampMs = reply.stampMs;
    upstream.downloadFrom = grant.copyFrom;
    this.#accept(grant, usage, nowMs);
    if (grant.copyFrom < 0) shares.setHasHistory();
    if (grant.copyFrom > 0 || upstream.uploadFrom !== null) shares.urge();
  }

  #nextReportMs(): number {
    if (!(this.#upstream instanceof Hub) && this.#upstream.usage !== null) return Infinity;
    const { isUrgent } = this.#options.quotas.shares;
    return this.#sentMs + Math.min(this.#pauseMs, isUrgent ? this.#urgentMs : Infinity);
  }

  #roundMs(): number {
    const searchMs = this.#granted.isInherited ? SEARCH_ROUND_PER_NODE_MS * this.#members.length : Infinity;
    return Math.min(IDLE_ROUND_MS, searchMs);
  }

  #membersBefore(): string[] {
    return this.#members.slice(0, this.#members.indexOf(this.#options.self));
  }

  #nextProbes(nowMs: number): string[] {
    const probed = this.#membersBefore().slice(0, this.#probesCount);
    this.#probesCount = Math.min(this.#members.length, 4 * this.#probesCount);
    this.#probeAtMs = nowMs + this.#roundMs();
    return probed;
  }

  #call(ids: readonly string[]): Call[] {
    const { self: from } = this.#options;
    const calls = ids.flatMap((to) => (to === from || this.#calling.has(to) ? [] : [{ to, report: { from } }]));
    for (const { to } of calls) this.#calling.add(to);
    return calls;
  }

  #report(link: Link, nowMs: number): Call {
    const { self: from, quotas } = this.#options;
    const { to, session, stampMs, uploadFrom } = link;
    const { usage, update } = this.#startReport(nowMs);
    const part = uploadFrom === null ? null : quotas.rates.copy(uploadFrom, COPY_KEYS_COUNT, nowMs);
    link.uploadFrom = part?.next ?? null;
    link.usage = usage;
    this.#calling.add(to);
    const copies = {
      copy: encodeBuckets(part?.buckets ?? []),
      isCopied: link.uploadFrom === null,
      copyFrom: update.hasHistory ? -1 : link.downloadFrom,
    };
    return { to, report: { from, update: { ...update, ...copies, session, stampMs } } satisfies HubReport };
  }

  #startReport(nowMs: number): { usage: BucketAmount[]; update: Update } {
    const { shares, rates } = this.#options.quotas;
    const { isUrgent, hasHistory, weight } = shares;
    shares.clearUrgent();
    this.#pauseMs = this.#roundMs();
    this.#sentMs = nowMs;
    // Only one part of the previous group may continue at its rate. Elsewhere requests stay pending, which limits them.
    const isMinority = this.#granted.isInherited && 2 * this.#reachedCount <= this.#granted.groupCount;
    const usage = isMinority ? [] : rates.usage(KEYS_PER_REPORT_COUNT);
    if (usage.length >= KEYS_PER_REPORT_COUNT) shares.urge();
    if (isUrgent && usage.length > 0) this.#urgentUsageMs = nowMs;
    const unlinked = { session: '', stampMs: 0, copy: '', isCopied: true, copyFrom: -1, claims: '' };
    const earlier = this.#recent.requests * 0.5 ** ((nowMs - this.#recent.atMs) / HALF_LIFE_MS);
    const requests = usage.reduce((total, { amount }) => total + amount, earlier);
    this.#recent = { requests, atMs: nowMs };
    const cost = shares.cost(nowMs);
    return {
      usage,
      update: { ...unlinked, usage: encodeBuckets(usage), cost, requests, weight, isUrgent, hasHistory },
    };
  }

  #accept(grant: Grant, usage: readonly BucketAmount[], nowMs: number): void {
    const { shares, rates } = this.#options.quotas;
    const { groupCount, weight } = grant;
    // A node that has not reported for a whole round is probably down, and traffic must not wait for it.
    const knownMs = this.#sentMs - Math.min(grant.lagMs, IDLE_ROUND_MS);
    this.#reservations.confirm(usage, Math.max(shares.weight, 1 / groupCount), this.#sentMs);
    this.#reservations.release(knownMs, nowMs);
    if (knownMs < this.#urgentUsageMs) this.#pauseMs = Math.min(this.#pauseMs, grant.urgentMs);
    for (const bucket of decodeBuckets(grant.buckets)) rates.mergeConfirmed(bucket, nowMs);
    this.#urgentMs = grant.urgentMs;
    this.#reachedCount = groupCount;
    // A new hub's group is still growing while it lacks more than the previous hub. If the new hub is a node that
    // has returned, the previous one has not failed, and will join too.
    const { isInherited, groupCount: previousCount, untilMs } = this.#granted;
    const hasReturned = this.#absent?.some((id) => !grant.absent.includes(id)) === true;
    const expectedCount = previousCount + (hasReturned ? 1 : -1);
    if (isInherited && groupCount < expectedCount && untilMs - nowMs > IDLE_ROUND_MS) return;
    if (2 * groupCount <= previousCount) this.#forgivePending(nowMs);
    this.#absent = grant.absent;
    this.#granted = { groupCount, weight, untilMs: this.#sentMs + GRANT_MS, isInherited: false };
    this.#renew(nowMs);
  }

  #renew(nowMs: number): void {
    const { shares } = this.#options.quotas;
    // After a stall, all that is known about the group is stale, and the hub has missed usage.
    const hasStalled = nowMs >= shares.leaseEndMs;
    if (hasStalled) this.#becomeHub();
    if (hasStalled || nowMs >= this.#granted.untilMs) {
      this.#forgivePending(nowMs);
      this.#absent = null;
      this.#granted = { groupCount: 1, weight: 0, untilMs: Infinity, isInherited: false };
    }
    const { groupCount, weight, untilMs } = this.#granted;
    const absent = this.#absent ?? this.#members.filter((id) => id !== this.#options.self);
    shares.setVacantCount(this.#vacancies.update(absent, nowMs));
    shares.renew(groupCount, weight, Math.min(nowMs, untilMs + GRANT_OVERRUN_MS - QUOTA_LEASE_MS));
  }

  /** Pending requests would be charged again at the cost of a much smaller group, and block their keys for many periods. */
  #forgivePending(nowMs: number): void {
    const { rates } = this.#options.quotas;
    for (const used of rates.usage(KEYS_PER_REPORT_COUNT)) rates.confirm(used, 0, nowMs);
  }

  #becomeHub(): void {
    const session = `${this.#options.session}/${++this.#hubsCount}`;
    const hub = new Hub({ ...this.#options, session });
    hub.setMembers(this.#members);
    // The members before the previous hub are likely to be unreachable still.
    const skipped = this.#upstream instanceof Hub ? 0 : Math.max(0, this.#members.indexOf(this.#upstream.to));
    this.#probesCount = skipped + FIRST_PROBES_COUNT;
    this.#switchTo(hub);
  }

  #switchTo(upstream: Hub | Link): void {
    this.#upstream = upstream;
    this.#granted.isInherited = true;
    this.#reachedCount = 0;
    this.#sentMs = -Infinity;
  }
}
