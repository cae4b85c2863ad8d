/** Runs while sites are configured: checks them, serves this site's report, and keeps the verdicts current. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type DnsChallenge, type DnsEndpoint, hasAnnouncedStop, isIpv6 } from '@flotilla/shared';
import { alignedInterval } from '@flotilla/shared/runtime';
import type { NodeServices } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { ownNameServers, type SiteAnswers } from '../steering/index.ts';
import { withSafeCheckPorts } from './check-ports.ts';
import { Checker } from './checker.ts';
import { GapFilter } from './gaps.ts';
import type { SiteKey } from './keys.ts';
import { Knowledge } from './knowledge.ts';
import { SETTLE_MAX_MS, STALL_MIN_MS, TICK_MS } from './limits.ts';
import { ownReport } from './own-report.ts';
import type { SitePlan } from './plan.ts';
import { ReportServer } from './report-server.ts';
import { decide, type NameVerdict, type Verdicts } from './verdicts.ts';

export interface WatcherOptions {
  readonly node: NodeServices;
  readonly member: Member;
  readonly keys: () => readonly SiteKey[];
  /** Called after a tick at which the answers or the challenges have changed. */
  readonly onAnswers: () => void;
}

export class SiteWatcher {
  readonly knowledge: Knowledge;
  readonly checker: Checker;
  readonly server = new ReportServer((site) => this.knowledge.noteReader(site, performance.now()));
  readonly #gaps = new GapFilter();
  readonly #options: WatcherOptions;
  readonly #stopTimer: () => void;
  /** Null until the first reports have arrived or failed. */
  verdicts: Verdicts | null = null;
  answers: SiteAnswers | null = null;
  #tickMs = -Infinity;
  /** Since when this node has checked the current plan without a pause. */
  #watchingSinceMs = -Infinity;
  /** True while the knowledge is too old to act on, because of a start or a pause. */
  #isSettling = false;
  #served = { count: 0, atMs: -Infinity };
  #queriesCount = 0;
  #reported = '';
  #isClosed = false;

  constructor(options: WatcherOptions, plan: SitePlan) {
    this.#options = options;
    this.knowledge = new Knowledge(plan);
    this.checker = new Checker(this.knowledge, options.member.host.raft.clusterId);
    this.#stopTimer = alignedInterval(TICK_MS, () => this.#tick());
    queueMicrotask(() => this.#tick());
  }

  setPlan(plan: SitePlan): void {
    // Sites start serving new addresses and names shortly after a configuration change. That delay is not an outage.
    if (plan.digest !== this.knowledge.plan.digest) this.#watchingSinceMs = performance.now();
    this.knowledge.setPlan(plan, performance.now());
    this.#update(this.verdicts !== null);
  }

  /** Publishes this node's latest state, reads all reports, and returns the new verdicts. */
  async refresh(): Promise<Verdicts> {
    this.#update(false);
    await Promise.race([this.checker.readAll(), sleep(SETTLE_MAX_MS, undefined, { ref: false })]);
    this.#update(true);
    this.#notify();
    return this.verdicts ?? decide(this.knowledge, performance.now());
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopTimer();
    this.checker.close();
    await this.server.close();
  }

  #tick(): void {
    if (this.#isClosed) return;
    const nowMs = performance.now();
    const hasStalled = nowMs - this.#tickMs > STALL_MIN_MS;
    this.#tickMs = nowMs;
    this.checker.setKey(this.#options.keys()[0]);
    if (hasStalled) this.#watchingSinceMs = nowMs;
    if (hasStalled && !this.#isSettling) {
      this.#isSettling = true;
      void this.refresh().then(() => (this.#isSettling = false));
    }
    this.checker.run(nowMs);
    this.#update(!this.#isSettling);
    this.#notify();
  }

  #update(decides: boolean): void {
    if (this.#isClosed) return;
    const { node, member, keys } = this.#options;
    const { knowledge, server } = this;
    const nowMs = performance.now();
    for (const [, drain] of member.host.state.siteDrains.entries()) knowledge.noteDrain(drain);
    for (const { name } of knowledge.plan.members) {
      const stored = member.host.state.metSites.get(name);
      if (stored !== undefined) knowledge.metSites.getOrInsert(name, stored);
    }
    if (server.servedCount !== this.#served.count) this.#served = { count: server.servedCount, atMs: nowMs };
    const current = ownReport({ node, member, knowledge }, nowMs - this.#served.atMs <= knowledge.freshMs, nowMs);
    const { state } = member.host;
    const leavingCount = state.drains.size + Number(hasAnnouncedStop(node.status.traffic()));
    const steady = this.#gaps.apply(current, leavingCount, nowMs, knowledge.gapMs);
    const own = withSafeCheckPorts(steady, state, knowledge.plan);
    knowledge.noteReport(own, nowMs);
    if (decides) this.#decide(nowMs);
    const { bindAddress, portOffset } = node.settings;
    const host = bindAddress === '0.0.0.0' && ownNameServers(member.host.state).some(isIpv6) ? '::' : bindAddress;
    const listen = { host, port: knowledge.plan.port + portOffset, keys: keys() };
    server.publish(listen, knowledge.gossip(own, nowMs));
  }

  #decide(nowMs: number): void {
    const { knowledge } = this;
    const { responses = {} } = this.#options.member.service('steering').status ?? {};
    const queriesCount = Object.values(responses).reduce((sum, count) => sum + count, 0);
    if (queriesCount > this.#queriesCount) knowledge.noteQuery(nowMs);
    this.#queriesCount = queriesCount;
    knowledge.noteContact(nowMs);
    const verdicts = decide(knowledge, nowMs);
    // An outage delays a failback in all sites, so it must not rest on the first results after a gap.
    if (nowMs - this.#watchingSinceMs > knowledge.freshMs && nowMs - this.#tickMs <= STALL_MIN_MS)
      for (const { key, atMs } of verdicts.names.flatMap(({ outages }) => outages)) knowledge.noteOutage(key, atMs);
    this.#logChanges(verdicts);
    this.verdicts = verdicts;
    const endpoints = Object.fromEntries(verdicts.names.map((verdict) => [verdict.name, endpointsOf(verdict)]));
    this.answers = { endpoints, challenges: this.#foreignChallenges(nowMs) };
  }

  #notify(): void {
    const text = JSON.stringify(this.answers);
    if (text === this.#reported || this.#isClosed) return;
    this.#reported = text;
    this.#options.onAnswers();
  }

  /** A CA may ask the name server of any site. */
  #foreignChallenges(nowMs: number): DnsChallenge[] {
    const { members, site } = this.knowledge.plan;
    const reports = members.flatMap(({ name }) => (name === site ? [] : this.knowledge.freshReports(name, nowMs)));
    const all = reports.flatMap(({ challenges }) => challenges);
    return [...new Map(all.map(({ domain, value }) => [value, { domain, value }])).values()];
  }

  #logChanges({ names }: Verdicts): void {
    const before = new Map(this.verdicts?.names.map(({ name, answers }) => [name, answers.join()]));
    for (const { name, answers, targets } of names) {
      if ((before.get(name) ?? answers.join()) === answers.join()) continue;
      const reasons = Object.fromEntries(targets.flatMap(({ site, reason }) => (reason ? [[site, reason]] : [])));
      this.#options.node.log.info({ name, answers, reasons }, 'sites: the answers for a name have changed');
    }
  }
}

function endpointsOf({ policy, answers, targets }: NameVerdict): DnsEndpoint[] {
  return targets.map(({ site, state, reason, addresses, weight }, at) => {
    const isChosen = answers.includes(site);
    const priority = { weighted: 0, nearest: at, failover: isChosen ? 0 : at + 1 }[policy];
    const endpoint = { id: site, hosts: addresses, port: 0, priority, weight, sharesWeight: true } as const;
    const isUp = state === 'serving' || state === 'standby';
    return isUp ? { ...endpoint, available: true } : { ...endpoint, available: isChosen, reason };
  });
}
