/**
 * What one node knows about all sites, from its own checks and from the messages of other nodes. Every fact has a time,
 * and merging keeps the newer one, so the order and the path of messages do not matter. It has no clock or I/O.
 */
import type { SiteTargetConfig } from '@flotilla/shared/schema';
import { FAMILIES, type Family } from './families.ts';
import {
  FAILURE_INTERVALS,
  FRESH_INTERVALS,
  GAP_EXTRA_MS,
  NEXT_REPORT_INTERVALS,
  QUERY_COUNT_DELAY_MS,
} from './limits.ts';
import type { Gossip, SiteMessage, SiteReport } from './message.ts';
import { addressKey, type Check, type SiteName, type SitePlan } from './plan.ts';
import { isNewerDrain, type SiteDrain } from './state/index.ts';

export interface SeenReport {
  readonly report: SiteReport;
  readonly seenMs: number;
}

/** When the last successful and the last failed check began, on any node of another site. */
interface CheckTimes {
  passedMs: number;
  failedMs: number;
}

/** Without a family, the outage is that of the whole site. */
export const outageKey = (name: string, site: string, family?: Family): string =>
  family === undefined ? `${name} ${site}` : `${name} ${site} ${family}`;

export class Knowledge {
  /**
   * The sites from which this cluster has ever had a report, also before this node started. A site is off if it was
   * drained, and then stopped reporting while this cluster had contact with the others.
   */
  readonly metSites = new Map<string, { readonly isOff: boolean }>();
  #plan: SitePlan;
  /** By site, then by node. The maps have entries only for what the plan names, which bounds their size. */
  #reports = new Map<string, Map<string, SeenReport>>();
  #checks = new Map<string, CheckTimes>();
  #outages = new Map<string, { lastMs: number; readonly keptMs: number }>();
  #addressChecks: readonly Check[] = [];
  /** By site, the reported addresses and ports from which the checks were derived. */
  readonly #places = new Map<string, string>();
  /** When each site last requested this node's report. */
  readonly #readMs = new Map<string, number>();
  /** When this site was last one of two that have no contact. */
  #aloneMs = -Infinity;
  /** When this node first received a DNS query after the reports of all other sites had stopped. */
  #queriedMs = -Infinity;
  readonly #drains = new Map<string, SiteDrain>();

  constructor(plan: SitePlan) {
    this.#plan = plan;
    this.setPlan(plan, -Infinity);
  }

  get plan(): SitePlan {
    return this.#plan;
  }

  get freshMs(): number {
    return FRESH_INTERVALS * this.#plan.intervalMs;
  }

  /** How long a site that is known to run may be unreachable or unready before its names move. */
  get gapMs(): number {
    return this.freshMs + GAP_EXTRA_MS;
  }

  get #nextReportMs(): number {
    return NEXT_REPORT_INTERVALS * this.#plan.intervalMs;
  }

  /** Keeps the facts about the sites, addresses and names that the new plan still has. */
  setPlan(plan: SitePlan, nowMs: number): void {
    // A longer failback delay must not revive an outage whose delay has ended.
    for (const [key, { lastMs, keptMs }] of this.#outages) if (nowMs - lastMs > keptMs) this.#outages.delete(key);
    this.#plan = plan;
    this.#reports = new Map(plan.members.map(({ name }) => [name, this.#reports.get(name) ?? new Map()]));
    this.#updateChecks(nowMs);
    const outages = plan.names.flatMap(({ name, policy, targets, failbackMs }) =>
      (policy === 'failover' ? targets : [])
        .flatMap(({ site }) => [undefined, ...FAMILIES].map((family) => outageKey(name, site, family)))
        .map((key) => [key, { lastMs: this.lastOutageMs(key), keptMs: failbackMs + this.freshMs }] as const),
    );
    this.#outages = new Map(outages);
    for (const bySite of [this.#drains, this.metSites, this.#places, this.#readMs])
      for (const site of bySite.keys()) if (!this.#reports.has(site)) bySite.delete(site);
  }

  /**
   * Where a site serves a name. Its own report decides, so that all sites agree while a change of its addresses is
   * applied to one cluster after the other.
   */
  placeOf(name: SiteName, target: SiteTargetConfig): Pick<SiteReport['names'][string], 'addresses' | 'checkPort'> {
    const reported = this.report(target.site)?.report.names[name.name];
    return reported ?? { addresses: target.addresses, checkPort: name.checkPort };
  }

  /** The public addresses of all sites. */
  get addressChecks(): readonly Check[] {
    return this.#addressChecks;
  }

  #updateChecks(nowMs: number): void {
    const { names, servers } = this.#plan;
    const checks = names.flatMap((name) =>
      name.targets.flatMap(({ site, ...target }) => {
        const { addresses, checkPort: port } = this.placeOf(name, { site, ...target });
        return port === null
          ? []
          : addresses.map((address) => ({ site, address, port, key: addressKey(site, address, port) }));
      }),
    );
    const previous = Map.groupBy(this.#addressChecks, ({ site }) => site);
    this.#addressChecks = [...new Map(checks.map((check) => [check.key, check])).values()];
    // A site keeps its state until a new address or port has been tried, because opening it may take a moment.
    const first = (site: string): CheckTimes => {
      if (previous.get(site)?.every(({ key }) => this.keepsFailing(key, nowMs)))
        return { passedMs: -Infinity, failedMs: nowMs };
      return { passedMs: this.#places.has(site) && this.isFresh(site, nowMs) ? nowMs : -Infinity, failedMs: -Infinity };
    };
    this.#checks = new Map([...servers, ...checks].map(({ site, key }) => [key, this.#checks.get(key) ?? first(site)]));
  }

  /**
   * `requestedMs` is when the message was requested, not when it arrived. Facts therefore never become younger on their
   * way, which would keep a dead site alive in a loop of messages.
   */
  merge({ gossip, delayMs }: SiteMessage, requestedMs: number): void {
    const timeOf = (ageMs: number | null): number => (ageMs === null ? -Infinity : requestedMs - delayMs - ageMs);
    this.noteReport(gossip.own, requestedMs);
    for (const { report, ageMs } of gossip.reports) this.noteReport(report, timeOf(ageMs));
    for (const { key, passedAgeMs, failedAgeMs } of gossip.checks) {
      this.noteCheck(key, true, timeOf(passedAgeMs));
      this.noteCheck(key, false, timeOf(failedAgeMs));
    }
    for (const { key, ageMs } of gossip.outages) this.noteOutage(key, timeOf(ageMs));
    for (const drain of gossip.drains) this.noteDrain(drain);
  }

  noteReport(report: SiteReport, seenMs: number): void {
    const byNode = this.#reports.get(report.site);
    if (byNode === undefined || seenMs < (byNode.get(report.node)?.seenMs ?? -Infinity)) return;
    byNode.set(report.node, { report, seenMs });
    this.metSites.getOrInsert(report.site, { isOff: false });
    const oldestMs = this.seenMs(report.site) - this.freshMs;
    for (const [node, seen] of byNode) if (seen.seenMs < oldestMs) byNode.delete(node);
    const names = Object.entries(this.report(report.site)?.report.names ?? {});
    const places = names.map(([name, { addresses, checkPort }]) => `${name} ${checkPort} ${addresses.join()}`).join();
    if (places !== this.#places.get(report.site)) this.#updateChecks(seenMs);
    this.#places.set(report.site, places);
  }

  noteReader(site: string, nowMs: number): void {
    if (this.#reports.has(site)) this.#readMs.set(site, nowMs);
  }

  /** Records that this node's count of DNS queries has risen. */
  noteQuery(atMs: number): void {
    const cutMs = this.#othersSeenMs + this.#nextReportMs + QUERY_COUNT_DELAY_MS;
    if (this.#queriedMs <= cutMs && atMs > cutMs) this.#queriedMs = atMs;
  }

  get #othersSeenMs(): number {
    const { members, site } = this.#plan;
    return Math.max(...members.map(({ name }) => (name === site ? -Infinity : this.seenMs(name))));
  }

  /** Whether this site has contact with no other and yet is not cut off, as happens with two sites. */
  isAlone(nowMs: number): boolean {
    return nowMs - this.#othersSeenMs > this.freshMs && nowMs - this.contactMs(nowMs) <= this.freshMs;
  }

  /** Recent queries do not count: when the node's own uplink returns, they arrive just before the next report. */
  isQueriedAlone(nowMs: number): boolean {
    return this.#queriedMs > this.#othersSeenMs && nowMs - this.#queriedMs > this.#nextReportMs;
  }

  noteCheck(key: string, hasPassed: boolean, startedMs: number): void {
    const times = this.#checks.get(key);
    const field = hasPassed ? 'passedMs' : 'failedMs';
    if (times !== undefined) times[field] = Math.max(times[field], startedMs);
  }

  noteOutage(key: string, atMs: number): void {
    const outage = this.#outages.get(key);
    if (outage !== undefined) outage.lastMs = Math.max(outage.lastMs, atMs);
  }

  noteDrain(drain: SiteDrain): void {
    const { site, isDrained, version, by, reason, requestsPerSecondBefore } = drain;
    // The copy drops the fields of later versions, which the log would refuse.
    if (this.#reports.has(site) && isNewerDrain(drain, this.#drains.get(site)))
      this.#drains.set(site, { site, isDrained, version, by, reason, requestsPerSecondBefore });
  }

  get drains(): ReadonlyMap<string, SiteDrain> {
    return this.#drains;
  }

  lastOutageMs(key: string): number {
    return this.#outages.get(key)?.lastMs ?? -Infinity;
  }

  /** When any node of the site last served a report. */
  seenMs(site: string): number {
    return this.#newest(site)?.seenMs ?? -Infinity;
  }

  #newest(site: string): SeenReport | undefined {
    let newest: SeenReport | undefined;
    for (const seen of this.#reports.get(site)?.values() ?? [])
      if (seen.seenMs > (newest?.seenMs ?? -Infinity)) newest = seen;
    return newest;
  }

  isFresh(site: string, nowMs: number): boolean {
    return nowMs - this.seenMs(site) <= this.freshMs;
  }

  /** The current reports of all nodes of a site. */
  freshReports(site: string, nowMs: number): SiteReport[] {
    const all = [...(this.#reports.get(site)?.values() ?? [])];
    return all.flatMap(({ report, seenMs }) => (nowMs - seenMs <= this.freshMs ? report : []));
  }

  /** The report that speaks for a site, however old. Its nodes can disagree, so a quorum and then a newer state win. */
  report(site: string): SeenReport | undefined {
    return [...(this.#reports.get(site)?.values() ?? [])].sort(
      ({ report: a }, { report: b }) =>
        Number(b.hasQuorum) - Number(a.hasQuorum) || b.index - a.index || (a.node < b.node ? -1 : 1),
    )[0];
  }

  /**
   * The last time at which this node had reports from at least half of the sites. A failure counts only up to that
   * time, because a later one may be that of the node's own link.
   */
  contactMs(nowMs: number): number {
    const all = this.#plan.members.map(({ name }) => name);
    const contactMs = this.#halfSeenMs(all);
    if (nowMs - contactMs <= this.freshMs) return contactMs;
    const isDrained = (site: string): boolean => this.#drains.get(site)?.isDrained === true;
    // If all unreachable sites are drained, none of them can have taken a name.
    const serving = this.#plan.names.flatMap(({ targets }) => targets.map(({ site }) => site));
    if (serving.every((site) => this.isFresh(site, nowMs) || isDrained(site))) return nowMs;
    // A site that was drained and then switched off is not expected to respond.
    return this.#halfSeenMs(all.filter((site) => !isDrained(site) || !this.metSites.get(site)?.isOff));
  }

  /** Returns whether a site is off, or undefined if this node cannot tell, because it is cut off itself. */
  isOff(site: string, nowMs: number): boolean | undefined {
    if (this.#drains.get(site)?.isDrained !== true || this.isFresh(site, nowMs)) return false;
    const contactMs = this.#halfSeenMs(this.#plan.members.map(({ name }) => name));
    return nowMs - contactMs <= this.freshMs && this.isLost(site, contactMs, nowMs) ? true : undefined;
  }

  #halfSeenMs(sites: readonly string[]): number {
    const times = sites.map((site) => this.seenMs(site)).sort((a, b) => (a > b ? -1 : 1));
    return times[Math.ceil(sites.length / 2) - 1] ?? -Infinity;
  }

  /** Must be called before each decision. */
  noteContact(nowMs: number): void {
    if (this.isAlone(nowMs)) this.#aloneMs = nowMs;
    for (const [site, known] of this.metSites)
      this.metSites.set(site, { isOff: this.isOff(site, nowMs) ?? known.isOff });
  }

  /** Whether the site's reports had stopped well before `contactMs`. */
  isLost(site: string, contactMs: number, nowMs: number): boolean {
    const seenMs = this.seenMs(site);
    // A site that still requests reports is running, and may only be moving the address of its name server.
    const isRunning = (this.#readMs.get(site) ?? -Infinity) - seenMs > this.#nextReportMs;
    if (isRunning && nowMs - seenMs <= this.gapMs) return false;
    return seenMs === -Infinity || (!this.isFresh(site, nowMs) && this.#isLongAfter(contactMs, seenMs));
  }

  /** Whether another site has recently tried the check, and none has succeeded for some time. */
  isFailing(key: string, contactMs: number): boolean {
    const { passedMs = -Infinity, failedMs = -Infinity } = this.#checks.get(key) ?? {};
    // A check over a link that was cut shows nothing about either end.
    const isRecent = contactMs - failedMs <= 2 * this.freshMs && failedMs > this.#aloneMs;
    return isRecent && this.#isLongAfter(Math.min(failedMs, contactMs), passedMs);
  }

  /** Whether the check has been failing for longer than a short gap. */
  keepsFailing(key: string, contactMs: number): boolean {
    const { passedMs = -Infinity, failedMs = -Infinity } = this.#checks.get(key) ?? {};
    return this.isFailing(key, contactMs) && Math.min(failedMs, contactMs) - passedMs >= this.gapMs;
  }

  #isLongAfter(failedMs: number, passedMs: number): boolean {
    return failedMs - passedMs >= FAILURE_INTERVALS * this.#plan.intervalMs;
  }

  gossip(own: SiteReport, nowMs: number): Gossip {
    const ageOf = (atMs: number): number => Math.max(0, Math.ceil(nowMs - atMs));
    const ageOrNull = (atMs: number): number | null => (atMs === -Infinity ? null : ageOf(atMs));
    return {
      own,
      reports: this.#plan.members.flatMap(({ name }) =>
        // The best report may be that of a node that has just died, so the newest one is relayed too.
        [...new Set([this.report(name), this.#newest(name)])].flatMap((seen) =>
          seen === undefined || seen.report === own ? [] : { report: seen.report, ageMs: ageOf(seen.seenMs) },
        ),
      ),
      checks: Array.from(this.#checks, ([key, { passedMs, failedMs }]) => ({
        key,
        passedAgeMs: ageOrNull(passedMs),
        failedAgeMs: ageOrNull(failedMs),
      })),
      outages: [...this.#outages].flatMap(([key, { lastMs, keptMs }]) =>
        nowMs - lastMs <= keptMs ? { key, ageMs: ageOf(lastMs) } : [],
      ),
      drains: [...this.#drains.values()],
    };
  }
}
