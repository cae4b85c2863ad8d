/**
 * The reconciliation loop: decides when a pass runs, and owns the connections to the kernel that passes use. A pass is
 * synchronous and takes well under a millisecond if nothing has changed.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isSystemError, type SystemError } from '@flotilla/native';
import type { AddressStatus, PortSpan, PortsView, SteeringView } from '@flotilla/shared';
import type { HeldAddress } from '../hooks/hook-runner.ts';
import { forwardedSpans } from '../ports/port-rules.ts';
import { NO_PORTS, PortTable } from '../ports/port-table.ts';
import { isFlushing } from '../system/connections.ts';
import { type Blackhole, EMPTY_MACHINE, type Machine } from '../system/machine.ts';
import type { NetlinkEvents } from '../system/netlink.ts';
import { hasNetAdmin, MachineNetwork } from '../system/network.ts';
import { watchNftables } from '../system/nft-marker.ts';
import { NftTable } from '../system/nft-table.ts';
import { readNeighbors, resolveNeighbor } from '../system/rtnetlink.ts';
import { checkAnnouncements } from './announcer.ts';
import { anycastIps, type EcmpForwarding, ecmpRules, forwardingOf, type Ring, ringOf } from './ecmp-forwarding.ts';
import { LeaseGate } from './lease-gate.ts';
import {
  EVENT_DELAY_MS,
  FLUSH_CHECK_MS,
  HANDOVER_IDLE_MS,
  HANDOVER_IDLE_WITH_HOOK_MS,
  PASS_EVERY_MS,
  UNUSED_PASS_EVERY_MS,
} from './limits.ts';
import { routingFor } from './next-hop.ts';
import { AddressReconciler } from './reconciler.ts';

export interface AddressLayerOptions {
  readonly node: string;
  readonly nowMs: () => number;
  /** Whether the node has an `addressHook`. */
  readonly hasHook: boolean;
  /** Reconciles the kernel engine. Returns the routing rules that it needs, and whether its rules are loading. */
  readonly beforePass: () => { readonly blackholes: readonly Blackhole[]; readonly areRulesLoading: boolean };
  readonly onReleased: (token: number, mac: string) => void;
  readonly onFirewallChange: () => void;
  /** Resolves when the process is ready for clients of the addresses that are on the machine now. */
  readonly onPass: () => Promise<void>;
}

export class AddressLayer {
  readonly #options: AddressLayerOptions;
  readonly #network: MachineNetwork;
  readonly #reconciler: AddressReconciler;
  readonly #ecmp: NftTable<EcmpForwarding>;
  readonly #portTable: PortTable;
  readonly #gate: LeaseGate;
  #ports = NO_PORTS;
  #view: SteeringView | null = null;
  #machine = EMPTY_MACHINE;
  /** The error of the last attempt to read or change the kernel's state, or null if it succeeded. */
  #error: SystemError | null = null;
  /** Capabilities and the firewall watcher. Null until there are addresses: a DNS-only node needs no capabilities. */
  #access: {
    readonly hasNetAdmin: boolean;
    readonly announceError: string | null;
    readonly firewall: NetlinkEvents | null;
  } | null = null;
  #nextNode: { readonly ip: string; readonly mac: string | null; readonly machine: Machine } | null = null;
  #timer: NodeJS.Timeout | undefined;
  #timerDueMs = Infinity;
  #ready = Promise.resolve();
  #phase: 'running' | 'leaving' | 'closed' = 'running';

  constructor(options: AddressLayerOptions) {
    this.#options = options;
    const { node, nowMs, onReleased } = options;
    const table = `flotilla_${node.replaceAll('-', '_')}`;
    const handoverIdleMs = options.hasHook ? HANDOVER_IDLE_WITH_HOOK_MS : HANDOVER_IDLE_MS;
    const onLoad = (): void => this.#pass();
    this.#network = new MachineNetwork({ node, nowMs, onChange: () => this.schedule() });
    this.#portTable = new PortTable({ name: `${table}_ports`, nowMs, onLoad });
    this.#gate = new LeaseGate({ name: `${table}_lease`, nowMs, onLoad });
    this.#reconciler = new AddressReconciler({
      table,
      network: this.#network,
      nowMs,
      hasHook: options.hasHook,
      handoverIdleMs,
      onReleased,
      ports: this.#portTable,
      gate: this.#gate,
      onChange: onLoad,
    });
    // The table name never changes, so that loading it replaces the rules that any other version has left behind.
    this.#ecmp = new NftTable({ name: `${table}_strays`, render: ecmpRules, nowMs, onLoad });
  }

  /** The current state of the kernel, or the last one that could be read. */
  machine(): Machine {
    this.#catchingErrors(() => (this.#machine = this.#network.read()));
    return this.#machine;
  }

  /** Whether an address has not passed duplicate address detection, as of the last call of `machine`. */
  isTentative(ip: string): boolean {
    return this.#machine.addresses.some((address) => address.isTentative && address.ip === ip);
  }

  status(): AddressStatus[] {
    return this.#reconciler.status();
  }

  held(): HeldAddress[] {
    return this.#reconciler.states.flatMap(({ isHeld, entry, link, addedMs }) =>
      isHeld ? [{ ...entry, addedMs, interface: link?.name ?? '' }] : [],
    );
  }

  /**
   * Problems for the status report. A message that starts with "cannot" stops the cluster from placing addresses here.
   */
  errors(): string[] {
    const access = this.#access;
    if (access === null || this.#view?.addresses.length === 0) return [];
    if (this.#error !== null) return [`cannot set addresses: ${this.#error.message}`];
    const needsAnnouncements =
      access.announceError !== null && this.#view?.addresses.some(({ mode }) => mode === 'single') === true;
    const announcements = needsAnnouncements
      ? [`clients are not told when an address moves: ${access.announceError}`]
      : [];
    if (!access.hasNetAdmin) return ['cannot set addresses: the capability CAP_NET_ADMIN is missing', ...announcements];
    const handover = this.#reconciler.rules.error?.message ?? this.#reconciler.routingError;
    const ecmp = this.#view !== null && anycastIps(this.#view).length > 0 ? this.#ecmp.error : null;
    return [
      ...announcements,
      ...this.#portTable.errors(),
      ...(handover === null ? [] : [`connections break when an address moves: ${handover}`]),
      ...(ecmp === null ? [] : [`anycast connections break when ECMP paths change: ${ecmp.message}`]),
    ];
  }

  /** Whether the rules for the last ports are loaded or have failed. */
  get arePortsApplied(): boolean {
    return this.#view !== null && !this.#portTable.rules.isLoading;
  }

  get canDivert(): boolean {
    return this.#portTable.diversionError === null;
  }

  setPorts(ports: PortsView): void {
    this.#ports = ports;
    if (this.#view !== null) this.update(this.#view);
  }

  update(view: SteeringView): void {
    this.#view = view;
    if (view.addresses.length > 0 || this.#ports.declared.length > 0)
      this.#access ??= {
        hasNetAdmin: hasNetAdmin(),
        announceError: checkAnnouncements(),
        firewall: watchNftables(() => this.#repairRules()),
      };
    this.#reconciler.needsGate = view.needsGate === true;
    this.#reconciler.setDesired(view.addresses);
    this.#pass();
  }

  renewed(tokens: readonly number[], untilMs: number): void {
    if (this.#reconciler.renewed(tokens, untilMs)) this.#pass();
  }

  announceAll(): void {
    this.#reconciler.announceAll();
  }

  takeOverEarly(addresses: readonly string[], untilMs: number): void {
    this.#reconciler.takeOverEarly(addresses, untilMs);
    this.#pass();
  }

  /**
   * Drops SYNs to released addresses, so that late clients retry instead of being refused. Resolves when that applies.
   */
  async closing(): Promise<void> {
    this.#reconciler.closing();
    this.#pass();
    await this.#reconciler.rules.idle();
  }

  /** Resolves when no closed connection has unacknowledged data on an address that this machine still serves. */
  async flush(): Promise<void> {
    const served = (): string[] =>
      this.#reconciler.states.flatMap(({ isHeld, handover, cidr }) => (isHeld || handover !== null ? [cidr.ip] : []));
    try {
      while (isFlushing(served())) await sleep(FLUSH_CHECK_MS);
    } catch (error) {
      // Without socket diagnostics, there is nothing to wait for.
      if (!isSystemError(error)) throw error;
    }
  }

  /**
   * Schedules a pass. The delay batches bursts of events, and lets `ip addr flush` finish:
   * it loops until no address is left.
   */
  schedule(delayMs = EVENT_DELAY_MS): void {
    const dueMs = this.#options.nowMs() + delayMs;
    if (dueMs >= this.#timerDueMs) return;
    clearTimeout(this.#timer);
    this.#timerDueMs = dueMs;
    this.#timer = setTimeout(() => this.#pass(), delayMs);
  }

  /** Removes all virtual addresses. Returns false if one may still be on an interface. */
  removeAll(): boolean {
    this.#phase = 'leaving';
    this.#reconciler.setDesired([]);
    this.#pass();
    if (this.#access === null || this.#error?.code === 'ENOSYS') return true;
    const { addresses } = this.machine();
    return this.#error === null && !addresses.some(({ owner }) => owner === 'self');
  }

  async close(): Promise<void> {
    this.#ports = NO_PORTS;
    this.#pass();
    await Promise.all(this.#tables.map((table) => table.idle()));
    this.#phase = 'closed';
    clearTimeout(this.#timer);
    this.#access?.firewall?.close();
    this.#reconciler.close();
    this.#network.close();
  }

  get #tables() {
    return [this.#gate.rules, this.#reconciler.rules, this.#ecmp, this.#portTable.rules];
  }

  #repairRules(): void {
    this.#options.onFirewallChange();
    if (this.#tables.map((table) => table.verify()).includes(false)) this.#pass();
  }

  #pass(): void {
    const view = this.#view;
    clearTimeout(this.#timer);
    this.#timerDueMs = Infinity;
    if (view === null || this.#phase === 'closed') return;
    if (this.#access !== null) this.#catchingErrors(() => this.#reconcile(view));
    const nextMs = this.#error === null ? this.#reconciler.nextPassMs - this.#options.nowMs() : Infinity;
    const everyMs = this.#access === null ? UNUSED_PASS_EVERY_MS : PASS_EVERY_MS;
    this.schedule(Math.max(EVENT_DELAY_MS, Math.min(everyMs, nextMs)));
    const ready = (this.#ready = this.#options.onPass());
    if (this.#reconciler.areAnnouncementsHeld) void this.#announceWhen(ready);
  }

  async #announceWhen(ready: Promise<void>): Promise<void> {
    await ready;
    // A later pass may have added another address.
    if (ready !== this.#ready) return;
    this.#reconciler.areAnnouncementsHeld = false;
    this.#pass();
  }

  #reconcile(view: SteeringView): void {
    const machine = this.#network.read();
    this.#portTable.reconcile(this.#ports, machine);
    const ips = anycastIps(view);
    const ring = ips.length === 0 ? null : ringOf(view, machine);
    const families = ring === null ? [] : forwardingOf(ips, ring, () => this.#macOf(ring, machine));
    const routing = routingFor(families.flatMap(({ neighbor }) => neighbor ?? []));
    this.#reconciler.reconcile({ ...routing, ...this.#options.beforePass() });
    // The rules outlast the addresses, which are gone from a later snapshot at the earliest.
    const hasOwn = machine.addresses.some(({ owner }) => owner === 'self');
    const mayHold = this.#reconciler.states.some(({ entry }) => entry.mode === 'single');
    this.#gate.rules.reconcile(mayHold || (hasOwn && this.#gate.isLoaded));
    const isOnRing = ({ transport, ip }: PortSpan): boolean => transport === 'tcp' && ips.includes(ip);
    const diverted = this.#ports.diverted.filter(isOnRing);
    const forwarded = forwardedSpans(this.#ports.forwarded).filter(isOnRing);
    // Peers keep forwarding through this machine until they learn that it has left,
    // so its rules must outlive the process.
    this.#ecmp.reconcile({ families, diverted, forwarded, isLast: this.#phase === 'leaving' && families.length > 0 });
  }

  /**
   * Returns the next hop's MAC address, cached per snapshot.
   * The last known one is used while the kernel resolves it again.
   */
  #macOf({ next: ip, link }: Ring, machine: Machine): string | null {
    const known = this.#nextNode?.ip === ip ? this.#nextNode : null;
    if (known?.machine === machine) return known.mac;
    const mac = readNeighbors().find((neighbor) => neighbor.ip === ip && neighbor.linkIndex === link.index)?.mac;
    if (mac === undefined && this.#access?.hasNetAdmin === true) resolveNeighbor({ ip, linkIndex: link.index });
    this.#nextNode = { ip, mac: mac ?? known?.mac ?? null, machine };
    return this.#nextNode.mac;
  }

  #catchingErrors(work: () => unknown): void {
    try {
      work();
      this.#error = null;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      this.#error = error;
    }
  }
}
