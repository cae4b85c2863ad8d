/**
 * Derives the desired state of one virtual address from the cluster's view and the kernel's state. It does no I/O, and
 * stores only what the kernel cannot show: deadlines, backoff, and whether a handover is in progress.
 */
import type { SystemError } from '@flotilla/native';
import {
  ADDRESS_EXPIRY_SLACK_MS,
  type AddressStatus,
  addressLifetimeSeconds,
  addressLifetimeStepMs,
  type SteeredAddress,
} from '@flotilla/shared';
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
import { type DesiredAddress, lifetimeSeconds } from '../system/plan.ts';
import type { Adopted, Released } from './handover-rules.ts';
import {
  DENIED_GRACE_MS,
  EXTEND_AT_ONCE_GAIN_MS,
  EXTEND_LEAD_MS,
  FOREIGN_GONE_MS,
  GATED_EXTEND_LEAD_MS,
  GATED_MARGIN_MS,
  HANDOVER_QUIET_MS,
  LEASE_MARGIN_MS,
  PROBE_EVERY_MS,
  REFUSED_MAX_MS,
  REFUSED_MIN_MS,
  RULES_WAIT_MS,
} from './limits.ts';
import type { ProbeResult } from './link-monitor.ts';
import { nextHopFor } from './next-hop.ts';

/** Errors caused by a race or a temporary resource shortage. The next pass retries without backoff. */
const TRANSIENT_ERRORS = new Set([
  'EEXIST',
  'ENODEV',
  'ENETDOWN',
  'ETIMEDOUT',
  'ENOMEM',
  'ENOBUFS',
  'EMFILE',
  'ENFILE',
]);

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
  /** Set if another program has the same address on this machine, or had it within `FOREIGN_GONE_MS`. */
  foreign: {
    readonly link: Link;
    readonly sinceMs: number;
    readonly seenMs: number;
    readonly isPresent: boolean;
  } | null = null;
  /** Set while this node still serves connections to an address that it released. `busyMs`: when one was last seen. */
  handover: { busyMs: number } | null = null;
  probe: ProbeResult = 'pending';
  /** Whether another machine has announced the address or answered ARP for it since the last pass. */
  isClaimed = false;
  isLinkSilent = false;
  announceError: string | null = null;
  /** When this process last added the address. */
  addedMs = -Infinity;
  #wantsHold = false;
  /** Whether this is an anycast address that the machine's own configuration already puts on the loopback interface. */
  #isPreinstalled = false;
  /** The latest expiry among the leases under which the address has been held without a gap. */
  #validUntilMs: number | null = null;
  #isBridging = false;
  /** When the address lifetime that was last set in the kernel expires. */
  #expiresMs = -Infinity;
  #rulesAwaitedMs: number | null = null;
  #refusal: {
    readonly message: string;
    readonly linkIndex: number;
    readonly delayMs: number;
    readonly untilMs: number;
  } | null = null;
  /** Since when the kernel has returned EACCES although the link appears to have IPv6. */
  #deniedSinceMs: number | null = null;
  /** Whether another program's copy of the address has failed duplicate address detection on the link. */
  #hasDuplicate = false;
  #rulesObstacle: string | null = null;
  #hasGate = false;
  #needsGate = false;
  /** Whether the lifetime that was last set relied on the lease gate. */
  #isGated = false;
  #forwardedPorts: readonly number[] = [];
  /** When this node last had the address while its previous holder had connections. */
  #forwardedMs = -Infinity;
  #nowMs = 0;

  constructor(entry: SteeredAddress) {
    this.entry = entry;
    this.cidr = parseCidr(entry.address);
  }

  update(entry: SteeredAddress): void {
    if (entry.address !== this.entry.address) this.cidr = parseCidr(entry.address);
    // The previous token's lease only covers the gap until the first renewal.
    // It must not re-add an address that is gone.
    if (entry.token !== this.entry.token) this.#isBridging = true;
    this.entry = entry;
  }

  /** Whether the view assigns the address to this node, and the lease has not been returned. */
  get wantsHold(): boolean {
    return this.#wantsHold;
  }

  get isHeld(): boolean {
    return this.#isPreinstalled ? this.#mayStay : this.present !== null && !this.present.isTentative;
  }

  /** When this process must remove the address, unless the lease is renewed. */
  get deadlineMs(): number {
    return (this.#validUntilMs ?? Infinity) - (this.gatedUntilMs === null ? LEASE_MARGIN_MS : GATED_MARGIN_MS);
  }

  /** The end of the lease if the address's lifetime outlasts it, so that the gate must enforce it. Otherwise null. */
  get gatedUntilMs(): number | null {
    const untilMs = this.#validUntilMs ?? 0;
    const outlasts = this.#isGated && this.present !== null && this.#expiresMs + ADDRESS_EXPIRY_SLACK_MS > untilMs;
    return outlasts ? untilMs : null;
  }

  /**
   * When the gate must close, or null. It also backs up a lifetime that ends in time, because the kernel removes an
   * address up to a second late if another one was added or removed just before.
   */
  get coveredUntilMs(): number | null {
    return this.#hasGate && this.present !== null ? this.#validUntilMs : this.gatedUntilMs;
  }

  /**
   * When to extend the address lifetime next. The kernel counts whole seconds, so a lifetime reaches furthest if it is
   * set just before it would have to be a second shorter. A partitioned holder then serves until shortly before its
   * successor takes over. Relying on the gate is a last resort, because a lifetime also survives a firewall reload.
   */
  get extensionMs(): number {
    return Math.min(this.#ungatedExtensionMs, this.#hasGate ? this.#expiresMs - GATED_EXTEND_LEAD_MS : Infinity);
  }

  get #ungatedExtensionMs(): number {
    const untilMs = this.#validUntilMs ?? 0;
    const lifetimeMs = addressLifetimeSeconds(untilMs, this.#nowMs) * 1_000;
    if (lifetimeMs === 0) return Infinity;
    if (this.#nowMs + lifetimeMs - this.#expiresMs > EXTEND_AT_ONCE_GAIN_MS) return this.#nowMs;
    const bestMs = addressLifetimeStepMs(untilMs, this.#nowMs) - EXTEND_LEAD_MS;
    return bestMs + lifetimeMs > this.#expiresMs + EXTEND_LEAD_MS ? bestMs : Infinity;
  }

  get isOverdue(): boolean {
    return this.#nowMs >= this.deadlineMs;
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

  observe({ machine, instances, nowMs, leaseEndMs, isReturned, handoverIdleMs, ...rules }: Observation): void {
    const { mode, task, token, interface: name } = this.entry;
    const loopback = machine.links.find(({ index }) => index === LOOPBACK_INDEX) ?? null;
    this.#nowMs = nowMs;
    this.#rulesObstacle = rules.rulesObstacle;
    this.#forwardedPorts = rules.forwardedPorts;
    this.#needsGate = rules.needsGate && mode === 'single';
    this.#hasGate = rules.hasGate && mode === 'single' && !this.entry.isOrphan;
    this.link = mode === 'anycast' ? loopback : name === null ? linkFor(machine, this.cidr) : linkNamed(machine, name);
    this.present = instances.find(({ owner }) => owner === 'self') ?? null;
    this.#observeOtherPrograms(machine, instances);
    this.#wantsHold = task === 'hold' && !isReturned;
    const hasLease = mode === 'anycast' || (task !== 'none' && token !== 0 && !isReturned);
    if (this.present === null && (!this.#wantsHold || this.#isBridging))
      [this.#validUntilMs, this.#isBridging] = [null, false];
    if (hasLease && leaseEndMs !== undefined && (this.#wantsHold || this.present !== null))
      this.#validUntilMs = Math.max(this.#validUntilMs ?? 0, leaseEndMs);
    if (this.#refusal?.linkIndex !== this.link?.index) this.#refusal = null;
    if (!this.#wantsHold || (isV6(this.cidr.ip) && this.link?.hasIpv6 !== true)) this.#deniedSinceMs = null;
    if (this.present !== null && this.entry.formerLink !== null) this.#forwardedMs = nowMs;
    const isIdle = this.handover !== null && this.present === null && nowMs - this.handover.busyMs > handoverIdleMs;
    const isMovedOn = mode === 'single' && (task === 'none' || (this.present !== null && !hasLease));
    if (this.#wantsHold || isIdle || isMovedOn || this.foreign !== null) this.handover = null;
    else if (this.present !== null && !this.isLinkSilent) this.handover ??= { busyMs: nowMs };
  }

  /** The input for the handover rules on the previous holder, or null if no handover is in progress. */
  released(machine: Machine): Released | null {
    if (this.handover === null) return null;
    const own = machine.addresses.find(
      ({ owner, ip, linkIndex }) => owner === 'machine' && linkIndex === this.link?.index && !isV6(ip),
    );
    // Neighbors also answer an ARP request from 0.0.0.0, and do not update their caches from it.
    const arpSource = own === undefined || own.linkIndex === LOOPBACK_INDEX ? '0.0.0.0' : own.ip;
    const wasForwarding = this.#nowMs - this.#forwardedMs < HANDOVER_QUIET_MS;
    return { ip: this.cidr.ip, arpSource, wasForwarding, forwardedPorts: this.#forwardedPorts };
  }

  /** The input for the new holder's handover rules, which forward packets to the previous holder, or null. */
  adopted(): Adopted | null {
    const { link, entry, cidr } = this;
    const mac = entry.formerLink ?? '';
    if (!this.#wantsHold || link?.isUp !== true || link.mac === '' || !/^(..:){5}..$/.test(mac) || mac === link.mac)
      return null;
    const previous = nextHopFor(mac, link.index, isV6(cidr.ip));
    return { ip: cidr.ip, linkName: link.name, previous, forwardedPorts: this.#forwardedPorts };
  }

  /**
   * Returns the address that the kernel should have, or null. `areRulesPending`:
   * the rules that it needs are still loading.
   */
  desiredAddress(areRulesPending: boolean): DesiredAddress | null {
    const { link, present } = this;
    this.#rulesAwaitedMs = areRulesPending ? (this.#rulesAwaitedMs ?? this.#nowMs) : null;
    const awaitsRules = this.#rulesAwaitedMs !== null && this.#nowMs - this.#rulesAwaitedMs < RULES_WAIT_MS;
    const stays = this.#mayStay || (this.handover !== null && awaitsRules && !this.isOverdue);
    if (link === null || !stays) return null;
    const isThere = present?.linkIndex === link.index;
    if (!isThere && (awaitsRules || !this.#mayAdd)) return null;
    const untilMs = this.#validUntilMs ?? 0;
    const hasLifetime = addressLifetimeSeconds(untilMs, this.#nowMs) > 0;
    const isGated = !hasLifetime && this.#hasGate && this.#validUntilMs !== null;
    const isDue = (hasLifetime || isGated) && (!isThere || this.#nowMs >= this.extensionMs);
    return {
      ip: this.cidr.ip,
      linkIndex: link.index,
      extendToMs: isDue ? untilMs : null,
      isGated,
      detectsDuplicates: this.entry.isOrphan,
    };
  }

  /**
   * Returns the routes that the address needs. `hasReleaseRules`:
   * the rules that suppress ARP replies for it are loaded.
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
    const { linkIndex, isGated = false } = address;
    this.#deniedSinceMs = error?.code === 'EACCES' ? (this.#deniedSinceMs ?? this.#nowMs) : null;
    if (this.#deniedSinceMs !== null && this.#nowMs - this.#deniedSinceMs < DENIED_GRACE_MS) return;
    if (error === null) {
      this.#expiresMs = this.#nowMs + lifetimeSeconds(address, this.#nowMs) * 1_000;
      this.#isGated = isGated;
      if (action === 'add') this.addedMs = this.#nowMs;
      this.#refusal = null;
    } else if (!TRANSIENT_ERRORS.has(error.code)) {
      const delayMs = this.#refusal === null ? REFUSED_MIN_MS : Math.min(2 * this.#refusal.delayMs, REFUSED_MAX_MS);
      this.#refusal = { message: error.message, linkIndex, delayMs, untilMs: this.#nowMs + delayMs };
    }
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
      isDrained: mode === 'single' && task === 'yield' && token === 0 && this.handover === null,
    };
  }

  get #mayStay(): boolean {
    // A claim by another machine means that a quorum still exists and has assigned the address elsewhere.
    if (this.entry.isOrphan && this.isClaimed) return false;
    // An earlier process may have left the address behind its gate, which this process replaces.
    if (this.#needsGate && this.#validUntilMs === null) return false;
    return this.#wantsHold && this.foreign === null && !this.#isRefused && !this.isOverdue;
  }

  get #mayAdd(): boolean {
    if (!this.#mayStay || this.#obstacle !== null) return false;
    // Rate-limits attempts, because the kernel deletes an IPv6 address at once if it detects a duplicate.
    if (this.entry.isOrphan && this.#nowMs - this.addedMs < PROBE_EVERY_MS) return false;
    return !this.needsProbe || this.probe === 'free';
  }

  get #isRefused(): boolean {
    return this.#refusal !== null && this.#nowMs < this.#refusal.untilMs;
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
    if (this.#hasDuplicate) return `another program added it to ${link.name}, where it is dadfailed: remove it there`;
    if (this.#rulesObstacle !== null) return this.#rulesObstacle;
    if (!link.isUp) return `interface ${link.name} is down`;
    if (isV6(entry.address) && !link.hasIpv6) return `IPv6 is disabled on ${link.name} (sysctl disable_ipv6)`;
    return this.#isRefused ? `refused by ${link.name}: ${this.#refusal?.message}` : null;
  }

  get #warning(): string | null {
    if (this.isLinkSilent)
      return `${this.link?.name} is up, but receives nothing from other nodes: check its switch port`;
    if (this.needsProbe && this.probe === 'taken') return 'another machine answers on it';
    if (this.#isPreinstalled)
      return 'the machine has it on lo by itself, so it stays there while the node is not ready';
    return this.announceError === null ? null : `cannot be announced to neighbors: ${this.announceError}`;
  }

  /**
   * Detects address conflicts. An address on the loopback interface is not one:
   * direct server return backends have it there. Nor is a failed duplicate, which serves no client.
   */
  #observeOtherPrograms({ links }: Machine, instances: readonly Address[]): void {
    const isSingle = this.entry.mode === 'single';
    const configured = instances.filter(({ owner }) => owner === 'machine');
    const others = configured.filter(({ isDuplicate }) => isDuplicate !== true);
    this.#hasDuplicate = configured.some((copy) => copy.isDuplicate === true && copy.linkIndex === this.link?.index);
    const other = others.find(({ linkIndex }) => linkIndex !== LOOPBACK_INDEX || linkIndex === this.link?.index);
    const link = links.find(({ index }) => index === other?.linkIndex);
    this.#isPreinstalled = !isSingle && others.some(({ linkIndex }) => linkIndex === LOOPBACK_INDEX);
    const foreign = this.#hasDuplicate && other === undefined ? null : this.foreign;
    const nowMs = this.#nowMs;
    if (isSingle && link !== undefined)
      this.foreign = {
        link,
        sinceMs: foreign?.sinceMs ?? nowMs,
        seenMs: nowMs,
        isPresent: other?.isTentative === false,
      };
    else
      this.foreign =
        foreign === null || nowMs - foreign.seenMs >= FOREIGN_GONE_MS ? null : { ...foreign, isPresent: false };
  }
}
