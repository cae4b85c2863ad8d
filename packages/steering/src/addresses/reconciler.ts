/**
 * Reconciles the kernel's addresses, routes and handover rules with the cluster's view. Each pass starts from the
 * kernel's current state, so it also repairs changes made by other programs.
 *
 * Every address has a kernel lifetime that ends before its lease, or is behind the lease gate. A paused or dead process
 * therefore loses its addresses.
 */
import { isSystemError } from '@flotilla/native';
import { type AddressStatus, LEASE_OVERDUE_LEFT_MS, LEASE_OVERDUE_MIN_MS, type SteeredAddress } from '@flotilla/shared';
import type { PortTable } from '../ports/port-table.ts';
import { addressesInUse } from '../system/connections.ts';
import { parseCidr } from '../system/ip.ts';
import type { Link, Machine, Routing } from '../system/machine.ts';
import type { MachineNetwork } from '../system/network.ts';
import { NftTable } from '../system/nft-table.ts';
import { type Change, type DesiredState, planChanges } from '../system/plan.ts';
import { AddressState } from './address-state.ts';
import { AnnouncementSchedule, announce } from './announcer.ts';
import { type Handovers, handoverRules } from './handover-rules.ts';
import {
  ANNOUNCE_AFTER_MS,
  FOREIGN_ANNOUNCE_AFTER_MS,
  HANDOVER_CHECK_MS,
  HANDOVER_FORWARDED_MS,
  ORPHAN_CHECK_MS,
  PLAN_ROUNDS_COUNT,
  EARLY_TAKEOVER_MAX_MS,
} from './limits.ts';
import type { LeaseGate } from './lease-gate.ts';
import { LinkMonitor } from './link-monitor.ts';
import { routingFor } from './next-hop.ts';

export interface ReconcilerOptions {
  /** The name of the nftables tables. */
  readonly table: string;
  readonly network: Pick<MachineNetwork, 'read' | 'apply'>;
  readonly nowMs: () => number;
  /** A hook moves addresses in a cloud, whose network answers ARP for every address. */
  readonly hasHook: boolean;
  /** A handover ends after this long without a connection. */
  readonly handoverIdleMs: number;
  /**
   * Called once the address of a lease is off its interface. `mac`: the interface with its remaining connections,
   * or ''.
   */
  readonly onReleased: (token: number, mac: string) => void;
  readonly ports: Pick<PortTable, 'obstacle' | 'isLoading' | 'forwardedPorts'>;
  readonly gate: LeaseGate;
  /** Called when another pass is needed. */
  readonly onChange: () => void;
}

/** What other parts of the process need in the kernel. */
interface OtherNeeds extends Routing {
  /** Whether the kernel engine is loading rules. New addresses wait until it has finished. */
  readonly areRulesLoading: boolean;
}

interface Tracked {
  readonly state: AddressState;
  readonly schedule: AnnouncementSchedule;
  announced: string | null;
}

export class AddressReconciler {
  readonly rules: NftTable<Handovers>;
  /** The error from adding a route, neighbor or routing rule in the last pass, or null. */
  routingError: string | null = null;
  /** Set when an address is added. The caller clears it once the process is ready to serve that address. */
  areAnnouncementsHeld = false;
  /** Whether leases are so short that an address cannot be held without the gate. */
  needsGate = false;
  readonly #options: ReconcilerOptions;
  /** By IP address, in the order of the configuration. */
  #tracked = new Map<string, Tracked>();
  /** By link index. */
  readonly #monitors = new Map<number, LinkMonitor>();
  /** Lease expiry by token. Token 0 is for anycast addresses. */
  readonly #leaseEndsMs = new Map<number, number>();
  readonly #returned = new Set<number>();
  #earlyTakeover: { readonly addresses: Set<string>; readonly announceByMs: number; readonly endMs: number } | null =
    null;
  #isClosing = false;
  #connectionsCheckedMs = -Infinity;

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    const { table: name, nowMs, onChange: onLoad } = options;
    this.rules = new NftTable({ name, render: handoverRules, nowMs, onLoad });
  }

  get states(): AddressState[] {
    return Array.from(this.#tracked.values(), ({ state }) => state);
  }

  /** When the next pass is due at the latest. */
  get nextPassMs(): number {
    const nowMs = this.#options.nowMs();
    const times = [...this.#tracked.values()].flatMap(({ state, schedule }) => [
      schedule.nextMs,
      state.isHeld ? state.lifetime.deadlineMs : Infinity,
      // An extension whose time has passed has failed, and waits for the next renewal.
      state.present !== null && state.lifetime.extensionMs > nowMs ? state.lifetime.extensionMs : Infinity,
    ]);
    const hasOrphan = this.states.some(({ entry, isHeld }) => entry.isOrphan && isHeld);
    const checkMs = hasOrphan ? nowMs + ORPHAN_CHECK_MS : Infinity;
    return Math.min(this.#earlyTakeover?.endMs ?? Infinity, checkMs, ...times);
  }

  status(): AddressStatus[] {
    return this.states.map((state) => state.status());
  }

  setDesired(entries: readonly SteeredAddress[]): void {
    const before = this.#tracked;
    this.#tracked = new Map();
    for (const entry of entries) {
      const { ip } = parseCidr(entry.address);
      const tracked = before.get(ip) ?? {
        state: new AddressState(entry),
        schedule: new AnnouncementSchedule(),
        announced: null,
      };
      tracked.state.update(entry);
      this.#tracked.set(ip, tracked);
    }
    const tokens = new Set(entries.map(({ token }) => token));
    for (const token of this.#returned) if (!tokens.has(token)) this.#returned.delete(token);
    // A renewal can arrive before its view.
    const nowMs = this.#options.nowMs();
    for (const [token, endMs] of this.#leaseEndsMs)
      if (!tokens.has(token) && endMs < nowMs) this.#leaseEndsMs.delete(token);
  }

  /** Returns false if the renewal only had to be passed to the gate, so that no pass is needed. */
  renewed(tokens: readonly number[], untilMs: number): boolean {
    // Half of the minimum is enough to tell a late renewal from the regular ones of a short lease.
    const overdueMs = Math.min(this.#options.nowMs() + LEASE_OVERDUE_LEFT_MS, untilMs - LEASE_OVERDUE_MIN_MS / 2);
    const late = new Set(tokens.filter((token) => (this.#leaseEndsMs.get(token) ?? Infinity) <= overdueMs));
    // Announce again: while the renewal was overdue, a peer may have taken the address over early.
    for (const tracked of this.#tracked.values()) if (late.has(tracked.state.entry.token)) tracked.announced = null;
    for (const token of tokens) this.#leaseEndsMs.set(token, Math.max(untilMs, this.#leaseEndsMs.get(token) ?? 0));
    if (!this.needsGate || late.size > 0) return true;
    // A pass for each of twenty renewals per second would be too much work with hundreds of addresses.
    const renewed = new Set(tokens);
    const states = this.states.filter(({ entry }) => renewed.has(entry.token));
    if (!states.every((state) => state.wantsHold && state.lifetime.gatedUntilMs !== null)) return true;
    for (const { cidr } of states) this.#options.gate.open(cidr.ip, untilMs);
    return false;
  }

  announceAll(): void {
    for (const { schedule } of this.#tracked.values()) schedule.addOne(this.#options.nowMs());
  }

  /**
   * Announces the addresses of an unresponsive holder without adding them,
   * so that the local kernel engine receives their packets.
   */
  takeOverEarly(addresses: readonly string[], announceByMs: number): void {
    const nowMs = this.#options.nowMs();
    if (nowMs >= announceByMs) return;
    const all = new Set([...(this.#earlyTakeover?.addresses ?? []), ...addresses]);
    this.#earlyTakeover = { addresses: all, announceByMs, endMs: nowMs + EARLY_TAKEOVER_MAX_MS };
  }

  /** Records that the listeners are about to close. */
  closing(): void {
    this.#isClosing = true;
  }

  /** Runs one reconciliation pass. Throws a `SystemError` if the kernel's state cannot be read. */
  reconcile(otherNeeds: OtherNeeds): void {
    this.#checkConnections();
    let machine = this.#observe();
    this.#pollLinks(machine);
    this.routingError = null;
    for (let round = 0; round < PLAN_ROUNDS_COUNT; round++) {
      const changes = planChanges(this.#desired(machine, otherNeeds), machine);
      const hasChanged = changes.map((change) => this.#apply(change)).includes(true);
      // Observe again even after a mere extension: if the process was paused before it, the lease may have expired.
      if (changes.length > 0) machine = this.#observe();
      if (!hasChanged && !this.states.some((state) => state.present !== null && state.lifetime.isOverdue)) break;
    }
    const gated = this.states.flatMap(({ cidr, lifetime: { coveredUntilMs } }) =>
      coveredUntilMs === null ? [] : [[cidr.ip, coveredUntilMs] as const],
    );
    this.#options.gate.reconcile(new Map(gated));
    if (!this.areAnnouncementsHeld) this.#announce();
    this.#release();
    this.rules.reconcile(this.#handovers(machine));
  }

  close(): void {
    for (const monitor of this.#monitors.values()) monitor.close();
    this.#monitors.clear();
  }

  #observe(): Machine {
    const machine = this.#options.network.read();
    const nowMs = this.#options.nowMs();
    const { handoverIdleMs: idleMs, ports, gate } = this.#options;
    const byIp = Map.groupBy(machine.addresses, ({ ip }) => ip);
    for (const [ip, { state }] of this.#tracked) {
      const { token } = state.entry;
      const lease = { leaseEndMs: this.#leaseEndsMs.get(token), isReturned: this.#returned.has(token) };
      const gateError = this.needsGate && state.entry.mode === 'single' ? gate.obstacle(ip) : null;
      const rulesObstacle = ports.obstacle(ip) ?? (gateError && `cannot enforce a leaseMs below 1500: ${gateError}`);
      const rules = { rulesObstacle, hasGate: gate.isLoaded, needsGate: this.needsGate };
      const forwardedPorts = ports.forwardedPorts(ip);
      const handoverIdleMs = Math.max(idleMs, forwardedPorts.length > 0 ? HANDOVER_FORWARDED_MS : 0);
      state.observe({
        machine,
        instances: byIp.get(ip) ?? [],
        nowMs,
        handoverIdleMs,
        forwardedPorts,
        ...rules,
        ...lease,
      });
    }
    if (this.#earlyTakeover !== null && nowMs >= this.#earlyTakeover.endMs) this.#earlyTakeover = null;
    return machine;
  }

  #checkConnections(): void {
    const nowMs = this.#options.nowMs();
    const releasing = this.states.filter(({ handover }) => handover !== null);
    if (releasing.length === 0 || nowMs - this.#connectionsCheckedMs < HANDOVER_CHECK_MS) return;
    this.#connectionsCheckedMs = nowMs;
    let inUse: ReadonlySet<string> | null = null;
    try {
      inUse = addressesInUse(releasing.map(({ cidr }) => cidr.ip));
    } catch (error) {
      // Without socket diagnostics, the handover lasts until the address moves again or this node stops.
      if (!isSystemError(error)) throw error;
    }
    for (const state of releasing) if (inUse?.has(state.cidr.ip) !== false) state.handover = { busyMs: nowMs };
  }

  #pollLinks({ links }: Machine): void {
    const ownMacs = links.map(({ mac }) => mac);
    const nowMs = this.#options.nowMs();
    const byLink = Map.groupBy(this.states, ({ link }): Link | null => (link?.mac === '' ? null : link));
    const indexes = new Set(byLink.keys().map((link) => link?.index));
    for (const [index, monitor] of this.#monitors)
      if (!indexes.has(index) && this.#monitors.delete(index)) monitor.close();
    for (const [link, states] of byLink) {
      const monitor = link === null ? null : (this.#monitors.get(link.index) ?? new LinkMonitor(link.index));
      if (link !== null && monitor !== null) {
        this.#monitors.set(link.index, monitor);
        const probed = states.flatMap(({ needsProbe, cidr }) => (needsProbe ? [cidr.ip] : []));
        const defended = states.flatMap(({ isHeld, cidr }) => (isHeld && !this.#options.hasHook ? [cidr.ip] : []));
        monitor.poll({ link, addresses: states.map(({ cidr }) => cidr), probed, defended, ownMacs }, nowMs);
      }
      for (const state of states) {
        state.isClaimed = monitor?.claimed.has(state.cidr.ip) ?? false;
        state.rival = monitor?.rivals.of(state.cidr.ip) ?? null;
        state.isLinkSilent = monitor?.isSilent(nowMs) ?? false;
        state.probe = monitor?.probeResult(state.cidr.ip) ?? 'pending';
      }
    }
  }

  #handovers(machine: Machine): Handovers {
    const released = this.states.flatMap((state) => state.released(machine) ?? []);
    return {
      released,
      adopted: this.states.flatMap((state) => state.adopted() ?? []),
      isClosing: this.#isClosing && released.length > 0,
      isTakingOverEarly: this.#earlyTakeover !== null && released.length > 0,
    };
  }

  #desired(machine: Machine, otherNeeds: OtherNeeds): DesiredState {
    const { loaded, error } = this.rules;
    const loadedReleased = new Set(loaded?.released.map(({ ip }) => ip));
    const loadedAdopted = new Map(loaded?.adopted.map((adopted) => [adopted.ip, JSON.stringify(adopted)]));
    const parts = [...this.#tracked].map(([ip, { state }]) => {
      const adopted = state.adopted();
      const isAdoptionPending = adopted !== null && loadedAdopted.get(ip) !== JSON.stringify(adopted);
      const isPending = isAdoptionPending || loadedReleased.has(ip) !== (state.handover !== null);
      const address = state.desiredAddress(
        (isPending && error === null) || (otherNeeds.areRulesLoading && state.wantsHold && state.present === null),
      );
      // Without its rules, a new address would lead to other programs, so this wait has no deadline.
      const awaitsPorts = address !== null && state.present === null && this.#options.ports.isLoading(ip);
      const routes = state.desiredRoutes(machine, loadedReleased.has(ip));
      return { address: awaitsPorts ? null : address, routes, previous: adopted?.previous };
    });
    const forwarding = routingFor(parts.flatMap(({ previous }) => previous ?? []));
    return {
      addresses: parts.flatMap(({ address }) => address ?? []),
      routes: [...parts.flatMap(({ routes }) => routes), ...forwarding.routes, ...otherNeeds.routes],
      neighbors: [...forwarding.neighbors, ...otherNeeds.neighbors],
      blackholes: otherNeeds.blackholes,
    };
  }

  /** Returns true if the set of objects in the kernel has changed. */
  #apply(change: Change): boolean {
    if (change.kind === 'address' && change.action !== 'delete' && change.address.isGated === true)
      if (!this.#options.gate.cover(change.address.ip, change.address.extendToMs ?? 0)) return false;
    if (change.kind === 'address' && change.action === 'extend' && change.address.isGated !== true)
      this.#options.gate.invalidate(change.address.ip);
    const error = this.#options.network.apply(change);
    if (change.kind === 'address' && change.action !== 'delete')
      this.#tracked.get(change.address.ip)?.state.applied(change.action, change.address, error);
    if (change.kind === 'address' && change.action === 'add' && error === null) this.areAnnouncementsHeld = true;
    if (change.kind !== 'address' && change.action === 'add' && error !== null)
      this.routingError = `a ${change.kind} could not be added: ${error.message}`;
    return error === null && change.action !== 'extend';
  }

  #announce(): void {
    for (const [ip, tracked] of this.#tracked) {
      const { state, schedule } = tracked;
      const { foreign } = state;
      const nowMs = this.#options.nowMs();
      const location = foreign === null ? state.location : foreign.isPresent ? `foreign ${foreign.sinceMs}` : null;
      if (location !== tracked.announced) {
        const delaysMs = location === null ? [] : foreign === null ? ANNOUNCE_AFTER_MS : FOREIGN_ANNOUNCE_AFTER_MS;
        schedule.start(delaysMs, nowMs, location !== null && foreign === null);
        tracked.announced = location;
      }
      const link = foreign?.link ?? state.link;
      const isDue = schedule.take(nowMs) && (foreign !== null || nowMs < state.lifetime.deadlineMs);
      if (link !== null && (isDue || this.#takesOverEarly(state, nowMs))) state.announceError = announce(ip, link);
    }
  }

  #takesOverEarly(state: AddressState, nowMs: number): boolean {
    const takeover = this.#earlyTakeover;
    const wouldReset = state.handover !== null && this.rules.loaded?.isTakingOverEarly !== true;
    if (takeover === null || wouldReset || !takeover.addresses.delete(state.entry.address)) return false;
    return nowMs < takeover.announceByMs && state.status().interface !== null;
  }

  /** Returns the leases of removed addresses. This repeats on every pass until the view no longer has the token. */
  #release(): void {
    for (const { entry, wantsHold, present, handover, link } of this.states) {
      if (wantsHold || present !== null || entry.token === 0) continue;
      this.#returned.add(entry.token);
      this.#options.onReleased(entry.token, handover === null ? '' : (link?.mac ?? ''));
    }
  }
}
