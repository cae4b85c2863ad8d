/** Sends the DNS view and the ACME challenges to the steering agent whenever they change. */
import { type AcmeChallenge, type DnsChallenge, type DnsView, isIpv6, type SteeringPort } from '@flotilla/shared';
import type { NodeServices } from '../../../node/feature.ts';
import type { Member } from '../../../node/member.ts';
import { DNS_REST_RATIO } from '../limits.ts';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { steeringOf } from '../../configuration/state/index.ts';
import { dnsSerial } from '../state/dns.ts';
import { dnsChallenges } from './challenges.ts';
import { dnsConfig, ownNameServers, sharedDigest } from './config.ts';
import type { DnsOverlay } from './endpoints.ts';
import { LocalDns } from './local.ts';
import { answersChanges } from './name-status.ts';
import type { SiteSource } from './sites.ts';
import { dnsView } from './zones.ts';

export class DnsFeed {
  readonly #node: NodeServices;
  readonly #local: LocalDns;
  #sets: DnsView['sets'] = {};
  /** The inputs of the last view that was sent, or null if it had no zones or none was sent yet. */
  #sent: string | null = null;
  #throttledUntilMs = 0;
  #sites: SiteSource | null = null;
  /** The `sharedDigest` of the regions that were sent last. */
  #sentRegions = '';
  #ownChallenges: readonly DnsChallenge[] = [];
  /** The challenges of this cluster and of the other sites. */
  #challenges: readonly DnsChallenge[] = [];
  #servedChallenges: readonly DnsChallenge[] = [];
  /** Versions of the challenges: the current one, the last that was sent, and the last that the agent confirmed. */
  readonly #challengeIds = { current: 0, sent: 0, served: 0 };

  constructor(node: NodeServices, member: Member) {
    this.#node = node;
    this.#local = new LocalDns(node, member);
  }

  setSites(sites: SiteSource): void {
    this.#sites = sites;
  }

  get overlay(): DnsOverlay {
    const sites = this.#sites?.answers()?.endpoints;
    return { ...this.#local.overlay, ...(sites && { sites }) };
  }

  get ownChallenges(): readonly DnsChallenge[] {
    return this.#ownChallenges;
  }

  /** The challenges that the agent has confirmed. */
  get servedChallenges(): readonly DnsChallenge[] {
    return this.#servedChallenges;
  }

  failingNodes(): string[] {
    return this.#local.failingNodes();
  }

  /** Whether the agent and the other sites have confirmed the current challenges of this cluster. */
  get servesChallenges(): boolean {
    if (this.#ownChallenges.length === 0) return true;
    const isServedHere = this.#challengeIds.served === this.#challengeIds.current;
    return isServedHere && this.#sites?.serveEverywhere(this.#ownChallenges) !== false;
  }

  /** Returns whether they have changed. The next `update` sends them. */
  setChallenges(all: readonly AcmeChallenge[]): boolean {
    const challenges = dnsChallenges(all);
    if (JSON.stringify(challenges) !== JSON.stringify(this.#ownChallenges)) this.#ownChallenges = challenges;
    return this.#mergeChallenges();
  }

  #mergeChallenges(): boolean {
    const challenges = [...this.#ownChallenges, ...(this.#sites?.answers()?.challenges ?? [])];
    if (JSON.stringify(challenges) === JSON.stringify(this.#challenges)) return false;
    this.#challenges = challenges;
    this.#challengeIds.current++;
    return true;
  }

  onChallengesServed(id: number): void {
    this.#challengeIds.served = id;
    if (id === this.#challengeIds.current) this.#servedChallenges = this.#challenges;
  }

  /**
   * Sends the view if it has changed. Must be called periodically. The longer a view takes to build, the less often
   * updates are sent.
   */
  update(port: SteeringPort, state: ReadonlyState): void {
    const hasZones = steeringOf(state).dns !== null && this.#local.isServing;
    if (hasZones) this.#local.confirm((current) => this.#updateNow(port, current));
    if (performance.now() < this.#throttledUntilMs) return;
    // Answers from before the first reports could name a dead site, and resolvers would cache them.
    if (hasZones && sharedDigest(state) !== '' && this.#sites?.answers() === null) return;
    this.#sendRegions(port, state);
    this.#sendView(port, state, hasZones);
    this.#mergeChallenges();
    // They follow the view, so that their confirmation also covers a zone that was just added.
    const ids = this.#challengeIds;
    if (!hasZones || ids.sent === ids.current) return;
    ids.sent = ids.current;
    port.send({ type: 'challenges', id: ids.current, challenges: this.#challenges });
  }

  #sendRegions(port: SteeringPort, state: ReadonlyState): void {
    if (sharedDigest(state) === this.#sentRegions) return;
    this.#sentRegions = sharedDigest(state);
    port.send({ type: 'regions', regions: dnsConfig(state)?.sites?.regions ?? [] });
  }

  #sendView(port: SteeringPort, state: ReadonlyState, hasZones: boolean): void {
    const startMs = performance.now();
    const { overlay } = this;
    const { isStale, unservedAddresses } = this.#local;
    const inputs = hasZones ? JSON.stringify([dnsSerial(state), isStale, overlay]) : null;
    if (inputs === this.#sent) return;
    const view = hasZones ? dnsView(state, overlay) : null;
    const { nodeId: node, bindAddress, portOffset } = this.#node.settings;
    const ipv6NameServers = ownNameServers(state).filter(isIpv6);
    const own = { node, bindAddress, ipv6NameServers, unservedAddresses, isStale };
    port.send({ type: 'dns', dns: view && { ...view, ...own, port: view.port + portOffset } });
    // The agent starts a new server for the first zone.
    if (this.#sent === null) this.#challengeIds.current++;
    this.#sent = inputs;
    for (const data of view === null ? [] : answersChanges(this.#sets, view))
      this.#node.api.watch.noticed({ type: 'dns', data }, state.meta.index);
    this.#sets = view?.sets ?? {};
    const endMs = performance.now();
    this.#throttledUntilMs = endMs + (endMs - startMs) * DNS_REST_RATIO;
  }

  #updateNow(port: SteeringPort, state: ReadonlyState): void {
    this.#throttledUntilMs = 0;
    this.update(port, state);
  }
}
