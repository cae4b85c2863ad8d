/** Simulates sites of one node each, with virtual time. The nodes use the real knowledge, messages and verdicts. */
import { validateConfig } from '@flotilla/shared/schema';
import { Knowledge } from '../knowledge.ts';
import { TICK_MS } from '../limits.ts';
import { parseMessage, type SiteReport } from '../message.ts';
import { type SitePlan, sitePlan } from '../plan.ts';
import { decide, type NameVerdict } from '../verdicts.ts';

export const INTERVAL_MS = 1_000;
export const FAILBACK_MS = 20_000;
const POLICIES = ['weighted', 'failover'] as const;
type Policy = (typeof POLICIES)[number];

interface Node {
  knowledge: Knowledge;
  startedMs: number;
  /** The tick within each interval at which the node checks. */
  readonly phase: number;
}

export class SiteWorld {
  nowMs = 0;
  readonly dead = new Set<string>();
  readonly withoutBackends = new Set<string>();
  /** Limits the lack of backends to the listeners of one family. */
  shortFamily = '';
  /** Sites that no resolver reaches. */
  readonly unqueried = new Set<string>();
  /** Public addresses that accept no connections. */
  readonly blocked = new Set<string>();
  /** `a b` means that a cannot connect to b. */
  readonly cuts = new Set<string>();
  readonly #plans: ReadonlyMap<string, SitePlan>;
  readonly #nodes = new Map<string, Node>();

  /** `sites` has the addresses of each site, in order of priority. */
  constructor(sites: Readonly<Record<string, readonly string[]>>, phaseOf: (at: number) => number = (at) => at) {
    const members = Object.entries(sites).map(([name, addresses], at) => ({
      name,
      addresses,
      nameServers: [`10.9.0.${at + 1}`],
    }));
    const records = POLICIES.map((policy) => ({ name: policy, sites: { policy, failbackMs: FAILBACK_MS } }));
    const steering = { site: 'a', dns: { sites: { secret: 's', members }, zones: [{ name: 'test', records }] } };
    const validated = validateConfig({ secrets: [{ name: 's', value: 'unused' }], steering });
    if (!validated.ok) throw new Error(JSON.stringify(validated.errors));
    const { dns } = validated.config.steering;
    this.#plans = new Map(members.map(({ name }) => [name, sitePlan(dns as never, name, '')]));
    for (const [at, plan] of [...this.#plans.values()].entries())
      this.#nodes.set(plan.site, { knowledge: new Knowledge(plan), startedMs: 0, phase: phaseOf(at) });
  }

  get live(): string[] {
    return [...this.#nodes.keys()].filter((site) => !this.dead.has(site));
  }

  cut(a: string, b: string): void {
    this.cuts.add(`${a} ${b}`).add(`${b} ${a}`);
  }

  /** Starts a site with only the knowledge that its log has. */
  restart(site: string): void {
    const node = this.#node(site);
    this.dead.delete(site);
    const knowledge = new Knowledge(node.knowledge.plan);
    for (const [name, met] of node.knowledge.metSites) knowledge.metSites.set(name, met);
    for (const drain of node.knowledge.drains.values()) knowledge.noteDrain(drain);
    Object.assign(node, { knowledge, startedMs: this.nowMs });
    knowledge.noteReport(this.#report(site), this.nowMs);
    this.#check(site);
  }

  drain(at: string, site: string, isDrained = true): void {
    const fields = { reason: '', requestsPerSecondBefore: null };
    this.#node(at).knowledge.noteDrain({ site, isDrained, version: this.nowMs, by: at, ...fields });
  }

  /** Advances the time, and calls `onTick` after each tick. */
  run(ms: number, onTick: () => void = () => undefined): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; onTick()) {
      this.nowMs += TICK_MS;
      for (const site of this.live) {
        const { knowledge, phase, startedMs } = this.#node(site);
        knowledge.noteReport(this.#report(site), this.nowMs);
        if ((this.nowMs + phase * TICK_MS) % INTERVAL_MS === 0) this.#check(site);
        if (!this.unqueried.has(site)) knowledge.noteQuery(this.nowMs);
        knowledge.noteContact(this.nowMs);
        if (this.nowMs - startedMs <= knowledge.freshMs) continue;
        for (const { outages } of decide(knowledge, this.nowMs).names)
          for (const { key, atMs } of outages) knowledge.noteOutage(key, atMs);
      }
    }
  }

  verdict(site: string, policy: Policy): NameVerdict {
    return decide(this.#node(site).knowledge, this.nowMs).names[POLICIES.indexOf(policy)] as NameVerdict;
  }

  /** The sites in the answers of each live site, such as `{ a: 'a b', b: 'a b' }`. */
  answers(policy: Policy): Record<string, string> {
    return Object.fromEntries(this.live.map((site) => [site, this.verdict(site, policy).answers.join(' ')]));
  }

  #node(site: string): Node {
    return this.#nodes.get(site) as Node;
  }

  #check(site: string): void {
    const { knowledge } = this.#node(site);
    const reaches = (other: string): boolean => !this.dead.has(other) && !this.cuts.has(`${site} ${other}`);
    for (const { site: other, key, address } of knowledge.addressChecks)
      if (other !== site) knowledge.noteCheck(key, reaches(other) && !this.blocked.has(address), this.nowMs);
    for (const { site: other, key } of knowledge.plan.servers) {
      if (other === site) continue;
      knowledge.noteCheck(key, reaches(other), this.nowMs);
      if (!reaches(other)) continue;
      this.#node(other).knowledge.noteReader(site, this.nowMs);
      const gossip = this.#node(other).knowledge.gossip(this.#report(other), this.nowMs);
      knowledge.merge(parseMessage(JSON.stringify({ delayMs: 0, gossip })), this.nowMs);
    }
  }

  #report(site: string): SiteReport {
    const shortage = this.withoutBackends.has(site) ? 'no backends' : '';
    const { addresses = [] } = this.#plans.get(site)?.members.find(({ name }) => name === site) ?? {};
    const served = addresses.length === 0 ? [] : POLICIES;
    const names = Object.fromEntries(
      served.map((policy) => [
        `${policy}.test`,
        { shortage, shortFamily: this.shortFamily, addresses, checkPort: 443 },
      ]),
    );
    const rest = { withdrawn: [], drains: {}, challenges: [], servedChallenges: [], digest: '', readyNodes: 1 };
    const traffic = { requestsPerSecond: null, connections: null };
    return { site, cluster: site, node: 'n1', hasQuorum: true, index: 1, names, ...traffic, ...rest };
  }
}
