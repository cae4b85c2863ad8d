/**
 * The steering process of a node. It passes the node's messages to its parts (addresses, BGP, DNS, the kernel engine, the hook),
 * runs a reconciliation pass after each message, after each change in the kernel and once a second, and reports their status.
 */
import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DnsView, FromSteering, KernelRecall, SteeringView, ToSteering } from '@flotilla/shared';
import { AddressLayer } from './addresses/address-layer.ts';
import { Anycast } from './bgp/anycast.ts';
import { DnsServer } from './dns/server.ts';
import { HookRunner } from './hooks/hook-runner.ts';
import { KernelEngine } from './kernel/engine.ts';
import { ASK_MAX_MS } from './kernel/limits.ts';
import { notifyLeave } from './leave.ts';
import { RenewalReader } from './renewal-reader.ts';
import type { Address } from './system/machine.ts';

/** A deletion that the kernel refused is repeated at this interval, until the address has expired. */
const REMOVAL_RETRY_MS = 100;

export interface AgentOptions {
  /** The node's `addressHook`. */
  readonly hook: string | null;
  readonly nowMs: () => number;
  readonly send: (message: FromSteering) => void;
}

/** They need the name of the node, which comes with the first view. */
interface Parts {
  readonly addresses: AddressLayer;
  readonly anycast: Anycast;
  readonly kernel: KernelEngine;
  readonly hook: HookRunner | null;
}

export class SteeringAgent {
  readonly #options: AgentOptions;
  /** Proves to other nodes that this process may speak for its dead node. */
  readonly #secret = randomBytes(32).toString('hex');
  readonly #renewals = new RenewalReader((message) => (message.type === 'renewed' ? this.receive(message) : undefined));
  #parts: Parts | null = null;
  #dns: DnsServer | null = null;
  /** The view in effect, and the latest one, which may still wait for the rules of the kernel engine. */
  #view: SteeringView | null = null;
  #latest: SteeringView | null = null;
  /** DNS listens on each of them. */
  #machineAddresses: readonly Address[] = [];
  #dnsListening: Promise<void> | undefined;
  #reported = '';
  #isStopping = false;
  readonly #pendingRequests = new Map<number, (response: KernelRecall) => void>();
  #requestsCount = 0;

  constructor(options: AgentOptions) {
    this.#options = options;
  }

  receive(message: Exclude<ToSteering, { type: 'stop' }>): void {
    if (this.#isStopping) return;
    const parts = this.#parts;
    switch (message.type) {
      case 'view':
        return void this.#prepare(message.view);
      case 'dns':
        return this.#applyDns(message.dns);
      case 'renewed':
        if (message.tokens.includes(0)) parts?.anycast.renewed(message.untilMs);
        return parts?.addresses.renewed(message.tokens, message.untilMs);
      case 'stand-in':
        if (parts?.kernel.status().some(({ fault }) => fault === '') === true)
          parts.addresses.standIn(message.addresses, message.untilMs);
        return;
      case 'recall':
        return void this.#recall(message.id, message.service);
      case 'answer':
        return this.#pendingRequests.get(message.id)?.(message.memory);
      case 'closing':
        return void Promise.resolve(parts?.addresses.closing()).then(() => this.#options.send({ type: 'closed' }));
    }
  }

  /** Removes this node's addresses, routes and rules. If the node is dead, notifies its peers, so that they need not wait for its leases. */
  async stop(isNodeDead: boolean): Promise<void> {
    this.#isStopping = true;
    const parts = this.#parts;
    // Routes are withdrawn first, so that routers send nothing more to a node that cannot respond.
    const closed = Promise.all([parts?.anycast.close(), this.#dns?.close()]);
    while (parts?.addresses.removeAll() === false) await sleep(REMOVAL_RETRY_MS);
    const notified = isNodeDead && this.#view !== null ? notifyLeave(this.#view, this.#secret) : null;
    parts?.hook?.close();
    await Promise.all([closed, notified]);
    // Until they receive the new holder's announcement, clients send to this machine, whose kernel engine serves them.
    await parts?.kernel.close(isNodeDead);
    await parts?.addresses.close();
  }

  #createParts(node: string): Parts {
    const { nowMs, send, hook: command } = this.#options;
    const onStatus = (): void => this.#report();
    const addresses: AddressLayer = new AddressLayer({
      node,
      nowMs,
      hasHook: command !== null,
      beforePass: () => {
        kernel.reconcile();
        return { blackholes: kernel.blackholes, areRulesLoading: kernel.isLoading };
      },
      onReleased: (token, link) => send({ type: 'released', token, link }),
      onFirewallChange: () => kernel.verify(),
      onPass: () => this.#afterPass(),
    });
    const kernel: KernelEngine = new KernelEngine({
      node,
      nowMs,
      machine: () => addresses.machine(),
      ask: (peer, service) => this.#request(peer, service),
      onLoad: () => addresses.schedule(),
      onStatus,
    });
    const anycast = new Anycast({ node, nowMs, onStage: () => this.#applyAddresses(), onStatus });
    return { addresses, anycast, kernel, hook: command === null ? null : new HookRunner({ command, node, onStatus }) };
  }

  /** Packets for an address must find the rules of the kernel engine in place. */
  async #prepare(view: SteeringView): Promise<void> {
    this.#latest = view;
    this.#renewals.follow(view.renewalSocket);
    const { kernel, anycast, addresses } = (this.#parts ??= this.#createParts(view.node));
    const peerIds = view.peers.map(({ id }) => id);
    const named = view.addresses.flatMap((one) => one.interface ?? []);
    await kernel.follow(view.services, peerIds, named);
    if (view !== this.#latest || this.#isStopping) return;
    const previous = this.#view;
    this.#view = view;
    if (previous?.hasQuorum === false && view.hasQuorum) kernel.catchUp();
    anycast.follow(view);
    // After a partition, the ARP caches of neighbors may point to another node.
    if (view.peers.length > (previous?.peers.length ?? 0)) addresses.announceAll();
    this.#applyAddresses();
  }

  #applyAddresses(): void {
    if (this.#view === null || this.#parts === null || this.#isStopping) return;
    this.#parts.addresses.follow({ ...this.#view, addresses: this.#parts.anycast.addresses() });
  }

  async #afterPass(): Promise<void> {
    if (this.#parts === null || this.#isStopping) return;
    const { addresses, anycast, hook } = this.#parts;
    anycast.noteHeld(addresses.status());
    hook?.update(addresses.held());
    const current = addresses.machine().addresses;
    if (current !== this.#machineAddresses) this.#dnsListening = this.#dns?.look();
    this.#machineAddresses = current;
    this.#report();
    await this.#dnsListening;
  }

  #report(): void {
    if (this.#isStopping) return;
    const parts = this.#parts;
    const faults = [parts?.addresses.faults(), parts?.kernel.faults(), this.#dns?.faults, parts?.hook?.faults];
    const report: FromSteering = {
      type: 'status',
      addresses: parts?.addresses.status() ?? [],
      faults: faults.flatMap((some) => some ?? []),
      secretHash: createHash('sha256').update(this.#secret).digest('hex'),
      neighbors: parts?.anycast.neighbors ?? [],
      services: parts?.kernel.status() ?? [],
      counts: parts?.kernel.counts ?? [],
      responses: this.#dns?.responses ?? {},
    };
    const text = JSON.stringify(report);
    // Before the first view is in effect, a report would say that this node can hold nothing.
    if (text === this.#reported || this.#view === null) return;
    this.#reported = text;
    this.#options.send(report);
  }

  #applyDns(view: DnsView | null): void {
    if (view === null) {
      void this.#dns?.close();
      this.#dns = null;
    } else if (this.#dns === null) {
      this.#dns = new DnsServer(view, () => this.#report());
      void this.#dns.look();
    } else {
      this.#dns.follow(view);
    }
  }

  /** Requests the flow table of a listener from another node, through the control thread. */
  #request(node: string, service: string): Promise<KernelRecall> {
    const id = ++this.#requestsCount;
    return new Promise<KernelRecall>((resolve) => {
      this.#pendingRequests.set(id, resolve);
      setTimeout(resolve, ASK_MAX_MS, 'silent').unref();
      this.#options.send({ type: 'ask', id, node, service });
    }).finally(() => this.#pendingRequests.delete(id));
  }

  async #recall(id: number, service: string): Promise<void> {
    this.#options.send({ type: 'recalled', id, memory: (await this.#parts?.kernel.recall(service)) ?? 'none' });
  }
}
