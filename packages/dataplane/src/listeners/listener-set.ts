/**
 * Reconciles the listeners of one proxy thread with the routing table. Unchanged listeners keep their sockets, new ones
 * are bound, and removed ones stop accepting and drain. One that returns while it drains keeps its connections.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  type BlocksUpdate,
  canonicalIp,
  commonPortCount,
  type ListenerSpec,
  rangeSocketCount,
  type ThreadPorts,
} from '@flotilla/shared';
import { canBindNatively, canBindTransparently, rangeFilesError } from '@flotilla/shared/runtime';
import { Blocks } from '../base/blocks.ts';
import type { Timer } from '../base/timers.ts';
import type { ListenerTable, RoutingTable } from '../routing/table.ts';
import {
  BIND_ERRORS_LOGGED_MAX_COUNT,
  DRAIN_CLOSE_IDLE_RATIO,
  PORTS_PER_TURN_COUNT,
  REMOVED_LISTENER_DEADLINE_MS,
} from './limits.ts';
import { PortGroup } from './ports/port-group.ts';
import { type PlannedPort, PortPlanner } from './ports/port-planner.ts';
import type { BlockedConnection } from './tcp/eviction.ts';
import type { ListenerEnvironment } from './listener-environment.ts';
import { StreamListener } from './tcp/stream-listener.ts';
import { TcpDiversion } from './tcp/tcp-diversion.ts';
import { TcpEndpoint } from './tcp/tcp-endpoint.ts';
import { joinRanges } from './ports/thread-ports.ts';
import { UdpEndpoint } from './udp/udp-endpoint.ts';
import { UdpListener } from './udp/udp-listener.ts';

type Listener = StreamListener | UdpListener;

export interface ListenerState {
  readonly name: string;
  /** For a range, the first port that could not be bound, or else its first port. */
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

/** The first port of a listener that could not be bound, and the number of such ports. */
interface Failure {
  readonly port: number;
  readonly error: string;
  readonly count: number;
}

/** Whether a listener keeps its connections, which it does as long as it keeps one of its ports. */
function continues(current: ListenerSpec, next: ListenerSpec | undefined): boolean {
  if (next === undefined || next.engine === 'kernel') return false;
  return (next.protocol === 'udp') === (current.protocol === 'udp') && commonPortCount(current, next) > 0;
}

/** Whether a listener keeps all of its addresses and ports. */
function staysInPlace(current: ListenerSpec, next: ListenerSpec | undefined): boolean {
  if (next === undefined || !continues(current, next)) return false;
  return (
    current.port === next.port &&
    current.lastPort === next.lastPort &&
    String(current.addresses) === String(next.addresses)
  );
}

export class ListenerSet {
  readonly #environment: ListenerEnvironment;
  readonly #binding: Binding;
  readonly #report: (state: ListenerState) => void;
  readonly #active = new Map<string, Listener>();
  /** Keyed by {@link PlannedPort.key}. */
  readonly #ports = new Map<number, PortGroup<StreamListener> | PortGroup<UdpListener>>();
  readonly #states = new Map<string, ListenerState>();
  /** Removed listeners that still have connections, with the timers that will end those. */
  readonly #draining = new Map<Listener, readonly Timer[]>();
  readonly #diversion: TcpDiversion;
  #planner: PortPlanner;
  #isDiverting = false;
  /** Stays true, because a UDP socket keeps its hidden port when its address is no longer virtual. */
  #hasVirtualAddresses = false;
  #loggedCount = 0;
  #isStopped = false;

  constructor(
    environment: ListenerEnvironment,
    { bindAddress, portOffset }: Binding,
    report: (state: ListenerState) => void,
  ) {
    this.#environment = environment;
    this.#binding = { bindAddress: canonicalIp(bindAddress) ?? bindAddress, portOffset };
    this.#planner = this.#createPlanner();
    this.#diversion = new TcpDiversion(this.#finder(StreamListener), environment.context.log);
    this.#report = report;
  }

  /** Sets whether the ports of virtual addresses are diverted. Returns true if `reconcile` must follow. */
  setDiversion(isEnabled: boolean): boolean {
    const isDiverting = isEnabled && canBindTransparently();
    if (isDiverting === this.#isDiverting) return false;
    this.#isDiverting = isDiverting;
    this.#planner = this.#createPlanner();
    return true;
  }

  /** The ports on which this thread accepts clients. Null without virtual addresses, whose rules alone need them. */
  ports(): ThreadPorts[] | null {
    if (!this.#hasVirtualAddresses) return null;
    return joinRanges([this.#diversion, ...this.#ports.values()].flatMap((owner) => [...owner.ports()]));
  }

  /** Resolves when every listener in the table is bound or has reported an error. Calls must not overlap. */
  async reconcile(table: RoutingTable): Promise<void> {
    // Clients in an accept queue connected before this change, after which their address may have no listener.
    if (
      this.#active.entries().some(([name, item]) => !staysInPlace(item.table().spec, table.listeners.get(name)?.spec))
    )
      for (const owner of [this.#diversion, ...this.#ports.values()]) owner.acceptQueued();
    for (const [name, listener] of this.#active)
      if (!continues(listener.table().spec, table.listeners.get(name)?.spec)) this.#remove(name, listener);
    for (const name of this.#states.keys()) if (!table.listeners.has(name)) this.#states.delete(name);
    const updates = Array.from(table.listeners.values(), (item) => ({ spec: item.spec, error: this.#update(item) }));
    const specs = updates.map(({ spec }) => spec);
    const failures = await this.#reconcilePorts(specs, table.virtualAddresses);
    if (this.#isStopped) return;
    for (const { spec, error } of updates) {
      const { name, engine } = spec;
      const failure = failures.get(name);
      // The packets of the kernel engine never reach a process of this node.
      const bound = engine === 'kernel' || (this.#active.has(name) && failure === undefined);
      const port = (failure?.port ?? spec.port) + this.#binding.portOffset;
      const more = failure === undefined || failure.count === 1 ? '' : ` (${failure.count} ports are affected)`;
      this.#setState({ name, port, bound, error: (failure?.error ?? error) + more });
    }
  }

  /** Whether a socket is missing. The caller then reconciles again, because another process may release the port. */
  anyUnbound(): boolean {
    const isIncomplete = this.#ports.values().some((port) => port.hasErrors || port.hasLostHiddenPort);
    return isIncomplete || this.states().some((state) => !state.bound);
  }

  /** Returns the state of every listener, to be resent after the control thread restarts. */
  states(): readonly ListenerState[] {
    return [...this.#states.values()];
  }

  /** Whether no connection remains. A stopping thread also waits until it may close its UDP sockets. */
  isDrained(): boolean {
    if (this.#isStopped && this.#environment.udpSockets.isWaiting) return false;
    return this.#all().every((listener) => listener.connectionCount === 0);
  }

  stopAccepting(): void {
    this.#isStopped = true;
    for (const listener of this.#active.values()) listener.stopAccepting();
    for (const port of this.#ports.values()) port.close();
    this.#diversion.close();
  }

  closeConnections(): void {
    for (const listener of this.#all()) listener.closeConnections();
  }

  applyBlocks({ memory, exempt, serial, handled }: BlocksUpdate, threadId: number): void {
    this.#environment.context.blocks = memory === null ? undefined : new Blocks(memory, exempt);
    if (memory !== null) for (const listener of this.#all()) listener.closeBlocked();
    Atomics.store(handled, threadId, serial);
  }

  endKeepAlive(localIps: ReadonlySet<string>): void {
    for (const listener of this.#all()) if (listener instanceof StreamListener) listener.endKeepAlive(localIps);
  }

  blockedConnections(): BlockedConnection[] {
    return this.#all().flatMap((listener) =>
      listener instanceof StreamListener ? listener.connections.blocked() : [],
    );
  }

  countStalled(afterMs: number, untilMs: number): void {
    for (const listener of this.#all())
      if (listener instanceof StreamListener) listener.connections.countStalled(afterMs, untilMs);
  }

  streamListener(name: string): StreamListener | undefined {
    return this.#all().find(
      (listener): listener is StreamListener => listener instanceof StreamListener && listener.name === name,
    );
  }

  /** Destroys the remaining connections and returns their number. */
  destroyConnections(): number {
    if (this.#isStopped) this.#environment.udpSockets.stopWaiting();
    return this.#all().reduce((sum, listener) => sum + listener.destroyConnections(), 0);
  }

  #createPlanner(): PortPlanner {
    const binding = this.#isDiverting ? 'diverted' : canBindNatively('0.0.0.0') ? 'direct' : 'wildcard';
    return new PortPlanner(this.#binding.bindAddress, binding);
  }

  #finder<L>(kind: new (...parameters: never[]) => L): (name: string) => L | null {
    return (name) => {
      const listener = this.#active.get(name);
      return listener instanceof kind ? listener : null;
    };
  }

  #all(): Listener[] {
    return [...this.#active.values(), ...this.#draining.keys()];
  }

  /** Returns the failures by listener name. */
  async #reconcilePorts(
    specs: readonly ListenerSpec[],
    virtualAddresses: readonly string[],
  ): Promise<Map<string, Failure>> {
    const listeners = specs.map((spec) => ({ ...spec, isProxied: this.#active.has(spec.name) }));
    const planned = this.#planner.plan(listeners, virtualAddresses);
    const changes: PlannedPort[] = [];
    this.#hasVirtualAddresses ||= virtualAddresses.length > 0;
    for (const port of planned.values())
      if (!(this.#ports.get(port.key)?.fulfills(port.plan) ?? port.plan.sockets().length === 0)) changes.push(port);
    // Ports are closed first, to free their file descriptors.
    const unused = [...this.#ports.keys()].filter((key) => !planned.has(key)).map((key) => this.#planner.unused(key));
    const work = [...unused, ...changes];
    // Opening and closing may take many turns, but no socket may lead to a removed listener in the meantime.
    for (const { key, plan } of work) this.#ports.get(key)?.retarget(plan);
    const filesError =
      changes.length === 0 ? '' : rangeFilesError(rangeSocketCount(specs), this.#environment.admission.threadCount);
    const failures = new Map<string, Failure>();
    this.#loggedCount = 0;
    for (const [name, error] of await this.#diversion.reconcile(planned)) {
      failures.set(name, { port: this.#active.get(name)?.table().spec.port ?? 0, error, count: 1 });
      if (this.#states.get(name)?.error !== error) this.#logBindError(error, [name]);
    }
    for (let start = 0; start < work.length; start += PORTS_PER_TURN_COUNT) {
      if (start > 0) await nextTurn();
      if (this.#isStopped) break;
      const batch = work.slice(start, start + PORTS_PER_TURN_COUNT);
      const results = await Promise.all(batch.map((port) => this.#reconcilePort(port, filesError)));
      for (const [at, { port }] of batch.entries())
        for (const [name, error] of results[at] ?? []) {
          const first = failures.get(name) ?? { port, error, count: 0 };
          failures.set(name, { ...first, count: first.count + 1 });
        }
    }
    return failures;
  }

  /** Resolves with an error for each listener that lacks a socket. */
  async #reconcilePort(
    { key, transport, port, plan, listeners }: PlannedPort,
    filesError: string,
  ): Promise<Map<string, string>> {
    const existing = this.#ports.get(key);
    if (existing === undefined && filesError !== '' && listeners.every(({ lastPort }) => lastPort !== undefined))
      return new Map(listeners.map(({ name }) => [name, filesError]));
    const group = existing ?? this.#createGroup(transport, port);
    this.#ports.set(key, group);
    const errors = await group.reconcile(plan);
    if (group.isEmpty) this.#ports.delete(key);
    return errors;
  }

  readonly #logBindError = (error: string, requiredBy: readonly string[]): void => {
    const { log } = this.#environment.context;
    if (this.#loggedCount++ >= BIND_ERRORS_LOGGED_MAX_COUNT) return;
    if (requiredBy.length > 0) log.error({ listener: requiredBy.join(',') }, error);
    else log.warn(`a virtual address is not served on this port: ${error}`);
  };

  /**
   * Creates or updates a listener. Returns '' or the error in its TLS settings, which keeps a new one from starting.
   */
  #update(table: ListenerTable): string {
    const { name, engine, protocol } = table.spec;
    if (engine === 'kernel') return '';
    const existing = this.#active.get(name);
    if (existing !== undefined) return existing.update(table);
    const returning = [...this.#draining.keys()].findLast(
      (item) => item.name === name && continues(item.table().spec, table.spec),
    );
    const listener = returning ?? new (protocol === 'udp' ? UdpListener : StreamListener)(table, this.#environment);
    const error = listener.update(table);
    if (error !== '') {
      this.#environment.context.log.error({ listener: name }, error);
      // Its connections now see the new routes, but nothing has checked them against the new TLS settings.
      returning?.destroyConnections();
      return error;
    }
    this.#active.set(name, listener);
    if (returning !== undefined) this.#cancelRemoval(returning);
    return '';
  }

  #createGroup(transport: 'tcp' | 'udp', configuredPort: number): PortGroup<StreamListener> | PortGroup<UdpListener> {
    const { timers, log } = this.#environment.context;
    const common = { ...this.#binding, transport, configuredPort, timers, failed: this.#logBindError };
    return transport === 'udp'
      ? new PortGroup<UdpListener>({
          ...common,
          listener: this.#finder(UdpListener),
          createEndpoint: (address, target) => new UdpEndpoint(address, target, this.#environment),
        })
      : new PortGroup<StreamListener>({
          ...common,
          listener: this.#finder(StreamListener),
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
    const { timers } = this.#environment.context;
    const idle = timers.after(REMOVED_LISTENER_DEADLINE_MS * DRAIN_CLOSE_IDLE_RATIO, () => listener.closeConnections());
    const deadline = timers.after(REMOVED_LISTENER_DEADLINE_MS, () => {
      listener.destroyConnections();
      this.#draining.delete(listener);
    });
    this.#draining.set(listener, [idle, deadline]);
  }

  #cancelRemoval(listener: Listener): void {
    for (const timer of this.#draining.get(listener) ?? []) timer.cancel();
    this.#draining.delete(listener);
    listener.resumeAccepting();
  }
}
