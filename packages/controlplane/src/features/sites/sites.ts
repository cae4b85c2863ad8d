/** Starts and stops the watcher as the configuration changes, and connects it to the DNS server and the log. */
import { canonicalIp, type DnsChallenge } from '@flotilla/shared';
import type { NodeServices } from '../../node/feature.ts';
import { type Finding, findingOf } from '../../node/finding.ts';
import type { Member } from '../../node/member.ts';
import { failedFirstOrders } from '../acme/state/index.ts';
import { steeringOf } from '../configuration/state/index.ts';
import { dnsConfig, ownNameServers, sharedDigest, type SiteAnswers, type SiteSource } from '../steering/index.ts';
import { ClientPaths } from './client-paths.ts';
import { siteFindings } from './findings.ts';
import { secretLines, type SiteKey, siteKeys } from './keys.ts';
import { CHALLENGE_WAIT_MAX_MS, SECRET_MIN_CHARS } from './limits.ts';
import { addressWarnings, poolWarnings } from './path-warnings.ts';
import { type SitePlan, sitePlan } from './plan.ts';
import { isNewerDrain } from './state/index.ts';
import { sitesStatus } from './status.ts';
import { SiteWatcher } from './watcher.ts';

export class Sites implements SiteSource {
  readonly paths: ClientPaths;
  readonly #node: NodeServices;
  readonly #member: Member;
  #watcher: SiteWatcher | null = null;
  /** The row of the replicated state from which the plan was made. */
  #steering: object | null = null;
  #secrets: Readonly<Record<string, string>> = {};
  #keys: { readonly secret: string; readonly keys: readonly SiteKey[] } = { secret: '', keys: [] };
  /** When each list of challenges was first checked. */
  readonly #askedMs = new WeakMap<object, number>();
  /** The certificates that were ordered again under each plan. */
  readonly #retried = new WeakMap<SitePlan, Set<string>>();
  #isClosed = false;

  constructor(node: NodeServices, member: Member) {
    this.paths = new ClientPaths(node.links.hostRoutes);
    this.#node = node;
    this.#member = member;
  }

  /** Returns the watcher for the current configuration, or null if this node watches no sites. */
  watcher(): SiteWatcher | null {
    const { host, opened, feed } = this.#member;
    const isServing = opened && feed.accepts && !this.#isClosed && this.#node.settings.witness !== true;
    const steering = isServing ? steeringOf(host.state) : null;
    if (steering === this.#steering) return this.#watcher;
    this.#steering = steering;
    const plan = steering === null ? null : this.#plan();
    if (plan?.site !== this.#watcher?.knowledge.plan.site) {
      void this.#watcher?.close();
      this.#watcher = null;
    }
    if (plan === null) return null;
    this.#watcher?.setPlan(plan);
    const onAnswers = (): void => this.#member.service('steering').reconcile();
    const options = { node: this.#node, member: this.#member, keys: () => this.#currentKeys(), onAnswers };
    return (this.#watcher ??= new SiteWatcher(options, plan));
  }

  answers(): SiteAnswers | null {
    return this.watcher()?.answers ?? null;
  }

  /** Sites that cannot be reached or do not confirm in time are ignored, because they must not prevent a renewal. */
  serveEverywhere(challenges: readonly DnsChallenge[]): boolean {
    const knowledge = this.watcher()?.knowledge;
    const waitedMs = performance.now() - this.#askedMs.getOrInsert(challenges, performance.now());
    if (knowledge === undefined || waitedMs > CHALLENGE_WAIT_MAX_MS) return true;
    const others = knowledge.plan.members.filter(({ name }) => name !== knowledge.plan.site);
    return others
      .flatMap(({ name }) => knowledge.freshReports(name, performance.now()))
      .every(({ servedChallenges }) => challenges.every(({ value }) => servedChallenges.includes(value)));
  }

  setSecrets(secrets: Readonly<Record<string, string>>): void {
    this.#secrets = secrets;
  }

  /** Commits what must survive a restart while no other site is reachable. */
  async store(): Promise<void> {
    const { host } = this.#member;
    const knowledge = this.watcher()?.knowledge;
    if (knowledge === undefined) return;
    for (const site of knowledge.metSites.keys()) {
      const stored = host.state.metSites.get(site)?.isOff;
      const isOff = knowledge.isOff(site, performance.now()) ?? stored ?? false;
      if (isOff !== stored) await host.proposeOwn({ type: 'site.met', site, isOff });
    }
    for (const drain of knowledge.drains.values())
      if (isNewerDrain(drain, host.state.siteDrains.get(drain.site)))
        await host.proposeOwn({ type: 'site.drain', drain });
  }

  /** The orders of a new site or zone fail until all sites have it, and by then their backoff may be hours. */
  async retryOrders(): Promise<void> {
    const knowledge = this.watcher()?.knowledge;
    if (knowledge === undefined) return;
    const { plan } = knowledge;
    if (plan.members.some(({ name }) => knowledge.report(name)?.report.digest !== plan.digest)) return;
    const { host } = this.#member;
    const retried = this.#retried.getOrInsert(plan, new Set());
    // Attempts alternate between two challenges, and each gets one retry.
    const failed = failedFirstOrders(host.state)
      .map(({ name, attempts }) => ({ name, key: `${name} ${attempts % 2}` }))
      .find(({ key }) => !retried.has(key));
    if (failed === undefined) return;
    await host.proposeOwn({ type: 'acme.renew', name: failed.name });
    retried.add(failed.key);
  }

  findings(): Finding[] {
    const watcher = this.watcher();
    if (watcher === null) return [];
    const { secret } = watcher.knowledge.plan;
    const isWeak =
      this.#currentKeys().length === 0 ||
      secretLines(this.#keys.secret).some(({ length }) => length < SECRET_MIN_CHARS);
    const own = [
      ...(isWeak ? [`secret ${secret} can be guessed: give each line at least ${SECRET_MIN_CHARS} characters`] : []),
      ...(watcher.server.error === '' ? [] : [`cannot serve the report: ${watcher.server.error}`]),
      ...this.#bindWarnings(),
      ...poolWarnings(watcher.knowledge.plan, this.paths),
      ...addressWarnings(this.#member.host.state),
    ].map((warning) => `sites: ${warning}`);
    return [
      ...findingOf(own, { code: 'dns-site-degraded', subject: 'settings' }),
      ...siteFindings(sitesStatus(watcher, this.#member.host.nodeId)),
    ];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#watcher?.close();
  }

  #bindWarnings(): string[] {
    const { bindAddress } = this.#node.settings;
    if (bindAddress === '0.0.0.0' || bindAddress === '::') return [];
    const { state } = this.#member.host;
    const virtual = steeringOf(state).addresses.map(({ address }) => canonicalIp(address.split('/')[0] ?? ''));
    return ownNameServers(state)
      .filter((address) => virtual.includes(address))
      .map((address) => `bindAddress ${bindAddress} does not include the name server ${address}; set it to "::"`);
  }

  #plan(): SitePlan | null {
    const { state } = this.#member.host;
    const [dns, { site }] = [dnsConfig(state), steeringOf(state)];
    if (dns?.sites === undefined || site === undefined) return null;
    return sitePlan({ ...dns, sites: dns.sites }, site, sharedDigest(state));
  }

  #currentKeys(): readonly SiteKey[] {
    const name = this.#watcher?.knowledge.plan.secret ?? '';
    const secret = Object.hasOwn(this.#secrets, name) ? (this.#secrets[name] ?? '') : '';
    if (secret !== this.#keys.secret) this.#keys = { secret, keys: siteKeys(secret) };
    return this.#keys.keys;
  }
}
