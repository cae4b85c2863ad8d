/**
 * Derives the desired state of one virtual address from the cluster's view and the kernel's state. It does no I/O, and
 * stores only what the kernel cannot show: deadlines, backoff, and whether a handover is in progress.
 */
import type { SystemError } from '@flotilla/native';
import type { AddressRival, AddressStatus, SteeredAddress } from '@flotilla/shared';
import { type Cidr, contains, hostCidr, isV6, networkOf, parseCidr } from '../system/ip.ts';
import {
  type Address,
  type Link,
  LOOPBACK_INDEX,
  linkFor,
  linkNamed,
  type Machine,
  type Route,
} from '../system/machine.ts';
import type { DesiredAddress } from '../system/plan.ts';
import { AddressBackoff } from './address-backoff.ts';
import { AddressConflict, type ForeignAddress } from './address-conflict.ts';
import { AddressLifetime } from './address-lifetime.ts';
import type { Adopted, Released } from './handover-rules.ts';
import { HANDOVER_QUIET_MS, PROBE_EVERY_MS, RULES_WAIT_MS } from './limits.ts';
import type { ProbeResult } from './link-monitor.ts';
import { nextHopFor } from './next-hop.ts';

export interface Observation {
  readonly machine: Machine;
  /** The kernel's addresses with this IP address. */
  readonly instances: readonly Address[];
  readonly nowMs: number;
  /** When the lease of the entry's token ends; undefined before its first renewal. */
  readonly leaseEndMs: number | undefined;
  /** The lease was given back. Another node may have the address, whatever the view still says. */
  readonly isReturned: boolean;
  readonly handoverIdleMs: number;
  readonly forwardedPorts: readonly number[];
  /** Why a rule that the address needs, for its ports or its lease, cannot be loaded, or null. */
  readonly rulesObstacle: string | null;
  readonly hasGate: boolean;
  readonly needsGate: boolean;
}

export class AddressState {
  entry: SteeredAddress;
  cidr: Cidr;
  /** The interface that should have the address. */
  link: Link | null = null;
  /** The address as this node added it to the kernel, or null if it is absent. */
  present: Address | null = null;
  /** Another machine that claims the address while this node holds it. */
  rival: AddressRival | null = null;
  readonly lifetime = new AddressLifetime();
  /**
   * Set while this node still serves connections to an address that it released. `busyMs` is when such a connection was
   * last seen.
   */
  handover: { busyMs: number } | null = null;
  probe: ProbeResult = 'pending';
  /** Whether another machine has announced the address or answered ARP for it since the last pass. */
  isClaimed = false;
  isLinkSilent = false;
  announceError: string | null = null;
  /** When this process last added the address. */
  addedMs = -Infinity;
  #wantsHold = false;
  /** Whether the handover has no connections of this node left. */
  #isIdle = false;
  readonly #conflict = new AddressConflict();
  readonly #backoff = new AddressBackoff();
  /** Since when the address has waited for its firewall rules to load, or null if it does not wait. */
  #rulesAwaitedMs: number | null = null;
  #rulesObstacle: string | null = null;
  #needsGate = false;
  #forwardedPorts: readonly number[] = [];
  /** When this node last forwarded packets to an earlier holder, and the MAC address of that holder. */
  #forwarded = { atMs: -Infinity, link: '' };
  #nowMs = 0;

  constructor(entry: SteeredAddress) {
    this.entry = entry;
    this.cidr = parseCidr(entry.address);
  }

  update(entry: SteeredAddress): void {
    if (entry.address !== this.entry.address) this.cidr = parseCidr(entry.address);
    if (entry.token !== this.entry.token) this.lifetime.tokenChanged();
    this.entry = entry;
  }

  /** Whether the view assigns the address to this node, and the lease has not been returned. */
  get wantsHold(): boolean {
    return this.#wantsHold;
  }

  get foreign(): ForeignAddress | null {
    return this.#conflict.foreign;
  }

  get isHeld(): boolean {
    return this.#conflict.isPreinstalled ? this.#mayStay : this.present !== null && !this.present.isTentative;
  }

  /**
   * Whether probes must precede adding the address because it has no lease. For IPv6, the kernel normally sends them.
   */
  get needsProbe(): boolean {
    return (
      this.#wantsHold &&
      this.entry.isOrphan &&
      this.present === null &&
      (!isV6(this.entry.address) || this.link?.skipsDad === true) &&
      this.link?.mac !== ''
    );
  }

  observe(observation: Observation): void {
    const { machine, instances, nowMs, isReturned } = observation;
    const { mode, task, token, isOrphan } = this.entry;
    const isSingle = mode === 'single';
    this.#nowMs = nowMs;
    this.#rulesObstacle = observation.rulesObstacle;
    this.#forwardedPorts = observation.forwardedPorts;
    this.#needsGate = observation.needsGate && isSingle;
    this.#wantsHold = task === 'hold' && !isReturned;
    this.link = this.#findLink(machine);
    this.present = instances.find(({ owner }) => owner === 'self') ?? null;
    this.#conflict.observe({ links: machine.links, instances, ownLink: this.link, isSingle, nowMs });

    const hasLease = mode === 'anycast' || (task !== 'none' && token !== 0 && !isReturned);
    this.lifetime.observe({
      nowMs,
      isPresent: this.present !== null,
      wantsHold: this.#wantsHold,
      leaseEndMs: hasLease ? observation.leaseEndMs : undefined,
      hasGate: observation.hasGate && isSingle && !isOrphan,
    });

    this.#backoff.setLink(this.link?.index);
    const lacksIpv6 = isV6(this.cidr.ip) && this.link?.hasIpv6 !== true;
    if (!this.#wantsHold || lacksIpv6) this.#backoff.resetGracePeriod();

    this.#updateHandover(hasLease, observation.handoverIdleMs);
  }

  #findLink(machine: Machine): Link | null {
    const { mode, interface: name } = this.entry;
    if (mode === 'anycast') return machine.links.find(({ index }) => index === LOOPBACK_INDEX) ?? null;
    return name === null ? linkFor(machine, this.cidr) : linkNamed(machine, name);
  }

  /** A handover starts when this node still has an address that it should release, and ends once it is not needed. */
  #updateHandover(hasLease: boolean, idleMs: number): void {
    const { mode, task, formerLink } = this.entry;
    const nowMs = this.#nowMs;
    const isPresent = this.present !== null;
    // The earlier holder may have got the address back. Its clients send here until its announcement, and the node
    // before it would reset them, so a previous holder pauses before it forwards to another node.
    const isPaused = !this.#wantsHold && formerLink !== this.#forwarded.link && this.#hasJustForwarded;
    if ((isPresent || this.handover !== null) && formerLink !== null && !isPaused)
      this.#forwarded = { atMs: nowMs, link: formerLink };
    this.#isIdle = this.handover !== null && !isPresent && nowMs - this.handover.busyMs > idleMs;
    // Other nodes send the packets of an earlier holder here until they learn that this node has no connections.
    const isOver = this.#isIdle && formerLink === null;
    // The cluster has reassigned the address without waiting for this node to release it.
    const isReassigned = mode === 'single' && (task === 'none' || (isPresent && !hasLease));
    if (this.#wantsHold || isOver || isReassigned || this.foreign !== null) this.handover = null;
    else if (isPresent && !this.isLinkSilent) this.handover ??= { busyMs: nowMs };
  }

  get #hasJustForwarded(): boolean {
    return this.#nowMs - this.#forwarded.atMs < HANDOVER_QUIET_MS;
  }

  /** The input for the handover rules on the previous holder, or null if no handover is in progress. */
  released(machine: Machine): Released | null {
    if (this.handover === null) return null;
    const own = machine.addresses.find(
      ({ owner, ip, linkIndex }) => owner === 'machine' && linkIndex === this.link?.index && !isV6(ip),
    );
    // Neighbors also answer an ARP request from 0.0.0.0, and do not update their caches from it.
    const arpSource = own === undefined || own.linkIndex === LOOPBACK_INDEX ? '0.0.0.0' : own.ip;
    const wasForwarding = this.#hasJustForwarded && this.adopted() === null;
    return { ip: this.cidr.ip, arpSource, wasForwarding, forwardedPorts: this.#forwardedPorts };
  }

  /** The input for the handover rules that forward packets to the holder before this node, or null. */
  adopted(): Adopted | null {
    const { link, entry, cidr } = this;
    const mac = entry.formerLink ?? '';
    const isRelay = this.handover !== null && mac === this.#forwarded.link;
    if (
      !(this.#wantsHold || isRelay) ||
      link?.isUp !== true ||
      link.mac === '' ||
      !/^(..:){5}..$/.test(mac) ||
      mac === link.mac
    )
      return null;
    const previous = nextHopFor(mac, link.index, isV6(cidr.ip));
    return { ip: cidr.ip, linkName: link.name, previous, isRelay, forwardedPorts: this.#forwardedPorts };
  }

  /**
   * Returns the address that the kernel should have, or null. `areRulesPending` is true while the firewall rules that
   * the address needs are loading.
   */
  desiredAddress(areRulesPending: boolean): DesiredAddress | null {
    const { link, present } = this;
    this.#rulesAwaitedMs = areRulesPending ? (this.#rulesAwaitedMs ?? this.#nowMs) : null;
    const awaitsRules = this.#rulesAwaitedMs !== null && this.#nowMs - this.#rulesAwaitedMs < RULES_WAIT_MS;
    const stays = this.#mayStay || (this.handover !== null && awaitsRules && !this.lifetime.isOverdue);
    if (link === null || !stays) return null;
    const isThere = present?.linkIndex === link.index;
    if (!isThere && (awaitsRules || !this.#mayAdd)) return null;
    return {
      ip: this.cidr.ip,
      linkIndex: link.index,
      ...this.lifetime.desired(isThere),
      detectsDuplicates: this.entry.isOrphan,
    };
  }

  /**
   * Returns the routes that the address needs. `hasReleaseRules` is true if the rules that suppress ARP replies for it
   * are loaded.
   */
  desiredRoutes(machine: Machine, hasReleaseRules: boolean): Route[] {
    const { link, cidr, handover } = this;
    const routes: Route[] = [];
    if (hasReleaseRules && (handover !== null || this.#wantsHold))
      routes.push({ type: 'local', ...hostCidr(cidr.ip), linkIndex: LOOPBACK_INDEX });
    const isServed = handover !== null || this.present !== null;
    if (!isServed || link?.isUp !== true || link.index === LOOPBACK_INDEX || cidr.prefix === hostCidr(cidr.ip).prefix)
      return routes;
    const covers = (own: Address): boolean =>
      own.owner === 'machine' && own.linkIndex === link.index && own.prefix <= cidr.prefix && contains(own, cidr.ip);
    if (!machine.addresses.some(covers)) routes.push({ type: 'link', ...networkOf(cidr), linkIndex: link.index });
    return routes;
  }

  /** Records the result of adding or extending the address. */
  applied(action: 'add' | 'extend', address: DesiredAddress, error: SystemError | null): void {
    if (error !== null) {
      this.#backoff.failed(error, address.linkIndex, this.#nowMs);
      return;
    }
    this.#backoff.succeeded();
    this.lifetime.applied(address);
    if (action === 'add') this.addedMs = this.#nowMs;
  }

  /** A key that changes whenever the address must be announced again. Null if it must not be announced. */
  get location(): string | null {
    const { link } = this;
    if (!this.isHeld || !this.#mayStay || link?.isUp !== true || this.present?.linkIndex !== link.index) return null;
    return `${link.index} ${link.mac} ${this.addedMs}`;
  }

  status(): AddressStatus {
    const { name, address, mode, task, token } = this.entry;
    const obstacle = this.#obstacle;
    return {
      name,
      address,
      held: this.isHeld,
      foreign: this.foreign !== null,
      interface: obstacle === null ? (this.link?.name ?? null) : null,
      fault: obstacle ?? this.#warning ?? '',
      isUnreachable: obstacle === null && this.isLinkSilent,
      ...(this.rival !== null && { rival: this.rival }),
      isDrained: mode === 'single' && task === 'yield' && token === 0 && (this.handover === null || this.#isIdle),
    };
  }

  get #mayStay(): boolean {
    // A claim by another machine means that a quorum still exists and has assigned the address elsewhere.
    if (this.entry.isOrphan && this.isClaimed) return false;
    // An earlier process may have left the address behind its gate, which this process replaces.
    if (this.#needsGate && !this.lifetime.hasLeaseEnd) return false;
    const isRefused = this.#backoff.reason(this.#nowMs) !== null;
    return this.#wantsHold && this.foreign === null && !isRefused && !this.lifetime.isOverdue;
  }

  get #mayAdd(): boolean {
    if (!this.#mayStay || this.#obstacle !== null) return false;
    // Rate-limits attempts, because the kernel deletes an IPv6 address at once if it detects a duplicate.
    if (this.entry.isOrphan && this.#nowMs - this.addedMs < PROBE_EVERY_MS) return false;
    return !this.needsProbe || this.probe === 'free';
  }

  /** The reason why this node cannot hold the address, or null if it can. */
  get #obstacle(): string | null {
    const { link, foreign, entry } = this;
    if (foreign !== null) {
      const remedy =
        'remove it there (Pacemaker, keepalived, DHCP, the network configuration) or from steering.addresses';
      return `another program has it on ${foreign.link.name}: ${remedy}`;
    }
    if (link === null) return `no interface ${entry.interface ?? `has a network that contains ${entry.address}`}`;
    if (this.#conflict.hasDuplicate)
      return `another program added it to ${link.name}, where it is dadfailed: remove it there`;
    if (this.#rulesObstacle !== null) return this.#rulesObstacle;
    if (!link.isUp) return `interface ${link.name} is down`;
    if (isV6(entry.address) && !link.hasIpv6) return `IPv6 is disabled on ${link.name} (sysctl disable_ipv6)`;
    const refusal = this.#backoff.reason(this.#nowMs);
    return refusal === null ? null : `refused by ${link.name}: ${refusal}`;
  }

  get #warning(): string | null {
    if (this.isLinkSilent)
      return `${this.link?.name} is up, but receives nothing from other nodes: check its switch port`;
    if (this.needsProbe && this.probe === 'taken') return 'another machine answers on it';
    if (this.#conflict.isPreinstalled)
      return 'the machine has it on lo by itself, so it stays there while the node is not ready';
    return this.announceError === null ? null : `cannot be announced to neighbors: ${this.announceError}`;
  }
}
