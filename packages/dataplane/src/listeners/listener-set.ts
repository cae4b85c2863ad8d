/**
 * Reconciles the listeners of one proxy thread with the routing table. Unchanged listeners keep their sockets, new ones
 * are bound, and removed ones stop accepting and drain.
 */
import { canonicalIp, type ListenerSpec } from '@flotilla/shared';
import type { ListenerTable, RoutingTable } from '../routing/table.ts';
import { hasPktinfo } from '../wire/pktinfo-socket.ts';
import { DRAIN_CLOSE_IDLE_RATIO, REMOVED_LISTENER_DEADLINE_MS } from './limits.ts';
import { PortGroup } from './port-group.ts';
import { PortPlan } from './port-plan.ts';
import { StreamListener } from './stream-listener.ts';
import type { ListenerEnvironment } from './stream-listener.ts';
import { TcpEndpoint } from './tcp-endpoint.ts';
import { UdpEndpoint } from './udp-endpoint.ts';
import { UdpListener } from './udp-listener.ts';

type Listener = StreamListener | UdpListener;

export interface ListenerState {
  readonly name: string;
  readonly port: number;
  readonly bound: boolean;
  /** Empty if there is no error. If `bound` is true, it describes new settings that could not be applied. */
  readonly error: string;
}

/** The node's settings for all listeners. */
interface Binding {
  readonly bindAddress: string;
  readonly portOffset: number;
}

const portKey = ({ protocol, port }: ListenerSpec): string => `${protocol === 'udp' ? 'udp' : 'tcp'}/${port}`;

export class ListenerSet {
  readonly #environment: ListenerEnvironment;
  readonly #binding: Binding;
  readonly #report: (state: ListenerState) => void;
  readonly #active = new Map<string, Listener>();
  /** Keyed by {@link portKey}. */
  readonly #ports = new Map<string, PortGroup<StreamListener> | PortGroup<UdpListener>>();
  readonly #states = new Map<string, ListenerState>();
  /** Removed listeners that still have connections. */
  readonly #draining = new Set<Listener>();

  constructor(
    environment: ListenerEnvironment,
    { bindAddress, portOffset }: Binding,
    report: (state: ListenerState) => void,
  ) {
    this.#environment = environment;
    this.#binding = { bindAddress: canonicalIp(bindAddress) ?? bindAddress, portOffset };
    this.#report = report;
  }

  /** Resolves when every listener in the table is bound or has reported an error. Calls must not overlap. */
  async reconcile(table: RoutingTable): Promise<void> {
    for (const [name, listener] of this.#active) {
      const next = table.listeners.get(name)?.spec;
      const continues =
        next !== undefined && next.engine !== 'kernel' && portKey(next) === portKey(listener.table().spec);
      if (!continues) this.#remove(name, listener);
    }
    for (const name of this.#states.keys()) if (!table.listeners.has(name)) this.#states.delete(name);
    const byPort = Map.groupBy(table.listeners.values(), ({ spec }) => portKey(spec));
    const keys = new Set([...this.#ports.keys(), ...byPort.keys()]);
    await Promise.all([...keys].map((key) => this.#reconcilePort(key, byPort.get(key) ?? [], table)));
  }

  /** Whether a socket could not be bound. The caller retries, because the other process may release the port. */
  anyUnbound(): boolean {
    return this.states().some((state) => !state.bound) || [...this.#ports.values()].some((port) => port.hasErrors);
  }

  /** Returns the state of every listener, to be resent after the control thread restarts. */
  states(): readonly ListenerState[] {
    return [...this.#states.values()];
  }

  connectionCount(): number {
    return this.#all().reduce((sum, listener) => sum + listener.connectionCount, 0);
  }

  stopAccepting(): void {
    for (const listener of this.#active.values()) listener.stopAccepting();
    for (const port of this.#ports.values()) port.close();
  }

  closeConnections(): void {
    for (const listener of this.#all()) listener.closeConnections();
  }

  /** Destroys the remaining connections and returns their number. */
  destroyConnections(): number {
    return this.#all().reduce((sum, listener) => sum + listener.destroyConnections(), 0);
  }

  #all(): Listener[] {
    return [...this.#active.values(), ...this.#draining];
  }

  async #reconcilePort(
    key: string,
    tables: readonly ListenerTable[],
    { virtualAddresses }: RoutingTable,
  ): Promise<void> {
    const [name, number] = key.split('/');
    const transport = name === 'udp' ? 'udp' : 'tcp';
    const { bindAddress, portOffset } = this.#binding;
    const port = Number(number) + portOffset;
    const updates = tables.map((table) => ({ spec: table.spec, error: this.#update(table) }));
    const plan = new PortPlan({
      listeners: tables.map(({ spec }) => ({ ...spec, isProxied: this.#active.has(spec.name) })),
      virtualAddresses,
      bindAddress,
      transport,
      seesLocalAddress: transport === 'tcp' || hasPktinfo(bindAddress),
    });
    const group = this.#ports.get(key) ?? this.#createGroup(transport, port);
    this.#ports.set(key, group);
    const bindErrors = await group.reconcile(plan);
    if (group.isEmpty) this.#ports.delete(key);
    for (const { spec, error } of updates) {
      const bindError = bindErrors.get(spec.name);
      // The packets of the kernel engine never reach a process of this node.
      const bound = spec.engine === 'kernel' || (this.#active.has(spec.name) && bindError === undefined);
      this.#setState({ name: spec.name, port, bound, error: bindError ?? error });
    }
  }

  /**
   * Creates or updates a listener. Returns '' or the error in its TLS settings, which keeps a new one from starting.
   */
  #update(table: ListenerTable): string {
    const { name, engine, protocol } = table.spec;
    if (engine === 'kernel') return '';
    const existing = this.#active.get(name);
    if (existing !== undefined) return existing.update(table);
    const listener = new (protocol === 'udp' ? UdpListener : StreamListener)(table, this.#environment);
    const error = listener.update(table);
    if (error === '') this.#active.set(name, listener);
    else this.#environment.context.log.error({ listener: name }, error);
    return error;
  }

  #createGroup(transport: 'tcp' | 'udp', port: number): PortGroup<StreamListener> | PortGroup<UdpListener> {
    const { timers, log } = this.#environment.context;
    const common = { port, bindAddress: this.#binding.bindAddress, timers, log };
    const finder =
      <L>(kind: new (...parameters: never[]) => L) =>
      (name: string): L | null => {
        const listener = this.#active.get(name);
        return listener instanceof kind ? listener : null;
      };
    return transport === 'udp'
      ? new PortGroup<UdpListener>({
          ...common,
          listener: finder(UdpListener),
          createEndpoint: (address, target) => new UdpEndpoint(address, target, log),
        })
      : new PortGroup<StreamListener>({
          ...common,
          listener: finder(StreamListener),
          createEndpoint: (address, target) => new TcpEndpoint(address, target, log),
        });
  }

  #setState(state: ListenerState): void {
    const previous = this.#states.get(state.name);
    this.#states.set(state.name, state);
    const { port, bound, error } = state;
    if (previous === undefined || previous.port !== port || previous.bound !== bound || previous.error !== error)
      this.#report(state);
  }

  #remove(name: string, listener: Listener): void {
    this.#active.delete(name);
    this.#states.delete(name);
    listener.stopAccepting();
    if (listener.connectionCount === 0) return;
    this.#draining.add(listener);
    const { timers } = this.#environment.context;
    timers.after(REMOVED_LISTENER_DEADLINE_MS * DRAIN_CLOSE_IDLE_RATIO, () => listener.closeConnections());
    timers.after(REMOVED_LISTENER_DEADLINE_MS, () => {
      listener.destroyConnections();
      this.#draining.delete(listener);
    });
  }
}
