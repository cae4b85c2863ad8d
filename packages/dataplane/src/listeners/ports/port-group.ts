/**
 * Reconciles a proxy thread's sockets for one port and transport with a {@link PortPlan}. A socket stays open while any
 * listener uses it, so changing addresses loses no connection in the accept queue.
 */
import type { ThreadPorts } from '@flotilla/shared';
import type { Timer, Timers } from '../../base/timers.ts';
import type { Endpoint, EndpointAddress, Target } from './endpoint.ts';
import { REPLACED_SOCKET_LINGER_MS } from '../limits.ts';
import type { PlannedSocket, PortPlan } from './port-plan.ts';

export interface PortGroupOptions<L> {
  readonly transport: 'tcp' | 'udp';
  readonly configuredPort: number;
  readonly portOffset: number;
  readonly bindAddress: string;
  readonly timers: Timers;
  /** Called once for each new error. `requiredBy` lists the listeners that need the socket. */
  readonly failed: (error: string, requiredBy: readonly string[]) => void;
  readonly listener: (name: string) => L | null;
  readonly createEndpoint: (address: EndpointAddress, target: Target<L>) => Endpoint<L>;
}

export class PortGroup<L> {
  readonly #options: PortGroupOptions<L>;
  /** Open sockets by host. */
  readonly #endpoints = new Map<string, Endpoint<L>>();
  readonly #hidden = new WeakSet<Endpoint<L>>();
  readonly #lingering = new Map<string, Timer>();
  /** Errors of planned sockets that could not be opened, by host. */
  #errors = new Map<string, string>();
  #plan: PortPlan | null = null;

  constructor(options: PortGroupOptions<L>) {
    this.#options = options;
  }

  get hasErrors(): boolean {
    return this.#errors.size > 0;
  }

  get isEmpty(): boolean {
    return !this.hasErrors && ![...this.#endpoints.values()].some(({ isOpen }) => isOpen);
  }

  /** Whether a socket on a hidden port has closed since the last `reconcile`, because its last session has ended. */
  get hasLostHiddenPort(): boolean {
    return this.#endpoints.values().some((endpoint) => !endpoint.isOpen && this.#hidden.has(endpoint));
  }

  *ports(): Generator<ThreadPorts> {
    const { transport, configuredPort: port, bindAddress } = this.#options;
    for (const [host, endpoint] of this.#endpoints) {
      if (!endpoint.isOpen) continue;
      const hiddenPort = this.#hidden.has(endpoint) ? endpoint.boundPort : 0;
      const ips = host === '::' && bindAddress === '::' ? ['0.0.0.0', host] : [host];
      for (const ip of ips) yield { transport, ip, port, lastPort: port, hiddenPort };
    }
  }

  /** Whether all sockets of this plan are already open. */
  fulfills(plan: PortPlan): boolean {
    return plan === this.#plan && !this.hasErrors && !this.hasLostHiddenPort;
  }

  /** Directs the open sockets to the plan's listeners, without opening or closing any. */
  retarget(plan: PortPlan): void {
    for (const [host, endpoint] of this.#endpoints) endpoint.target = this.#target(plan, host);
  }

  /** Resolves with an error for each listener that lacks a socket. Calls must not overlap. */
  async reconcile(plan: PortPlan): Promise<Map<string, string>> {
    for (const [host, endpoint] of this.#endpoints) {
      const isUnreachable = this.#hidden.has(endpoint) && !plan.reachesHiddenPorts;
      if (isUnreachable) endpoint.close();
      if (isUnreachable || !endpoint.isOpen) this.#endpoints.delete(host);
    }
    const kept = [...this.#endpoints.keys()].filter((host) => plan.isWorthKeeping(host));
    const planned = plan.sockets(kept);
    const wanted = new Set([...kept, ...planned.map(({ host }) => host)]);
    const existing = [...this.#endpoints];
    this.retarget(plan);
    for (const [host, endpoint] of existing) if (wanted.has(host)) this.#cancelClose(host, endpoint);
    const errors = await Promise.all(planned.map((socket) => this.#open(plan, socket)));
    this.#errors = new Map(planned.flatMap(({ host }, index) => (errors[index] ? [[host, errors[index]]] : [])));
    // Close old sockets only after opening the new ones, so that every address always has a socket.
    for (const [host, endpoint] of existing) if (!wanted.has(host)) this.#retire(host, endpoint, plan);
    this.#plan = plan;
    return new Map(
      planned.flatMap(({ requiredBy }, index) =>
        requiredBy.flatMap((name) => (errors[index] ? [[name, errors[index]]] : [])),
      ),
    );
  }

  acceptQueued(): void {
    for (const endpoint of this.#endpoints.values()) endpoint.acceptQueued?.();
  }

  close(): void {
    for (const timer of this.#lingering.values()) timer.cancel();
    for (const endpoint of this.#endpoints.values()) endpoint.close();
  }

  #target(plan: PortPlan, host: string): Target<L> {
    const find = (ip: string): L | null => {
      const name = plan.listenerAt(ip);
      return name === null ? null : this.#options.listener(name);
    };
    return plan.isShared(host) ? find : find(host);
  }

  async #open(plan: PortPlan, { host, requiredBy }: PlannedSocket): Promise<string> {
    if (this.#endpoints.has(host)) return '';
    const { configuredPort, portOffset, bindAddress, createEndpoint, failed } = this.#options;
    const isHidden = plan.isHidden(host);
    const port = isHidden ? 0 : configuredPort + portOffset;
    const address = { host, port, configuredPort, isBindAddress: host === bindAddress && !isHidden };
    const endpoint = createEndpoint(address, this.#target(plan, host));
    this.#endpoints.set(host, endpoint);
    if (isHidden) this.#hidden.add(endpoint);
    const error = await endpoint.open();
    if (error !== '' && error !== this.#errors.get(host)) failed(error, requiredBy);
    return error;
  }

  #cancelClose(host: string, endpoint: Endpoint<L>): void {
    this.#lingering.get(host)?.cancel();
    this.#lingering.delete(host);
    endpoint.cancelClose();
  }

  #retire(host: string, endpoint: Endpoint<L>, plan: PortPlan): void {
    if (!plan.isShared(host) || !plan.servesThrough(host)) {
      this.#cancelClose(host, endpoint);
      endpoint.close();
    } else if (!this.#lingering.has(host)) {
      const close = (): void => {
        this.#lingering.delete(host);
        endpoint.close();
      };
      this.#lingering.set(host, this.#options.timers.after(REPLACED_SOCKET_LINGER_MS, close));
    }
  }
}
