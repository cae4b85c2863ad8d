/**
 * Runs the HTTP engine in the current thread with a given routing table, so that tests can inspect its state and
 * profiles show only the engine.
 */
import { allocateQuotas, BACKEND_SLOTS_MAX, ClientCounts, openQuotas } from '@flotilla/shared';
import type { AccessRecord, BackendEvent, ConditionTable, LimitUsage, Quotas, RoutingSnapshot } from '@flotilla/shared';
import { createLogger } from '@flotilla/shared/runtime';
import { waitFor } from '@flotilla/shared/testing';
import { NO_EXTENSIONS } from '../base/connection.ts';
import type { ClientConnection, ListenerHandle } from '../base/connection.ts';
import { Busiest } from '../base/busiest/busiest.ts';
import type { DataplaneContext } from '../base/context.ts';
import { LimitCounters } from '../base/limit-counters.ts';
import { MemoryBudget } from '../base/memory-budget.ts';
import { Timers } from '../base/timers.ts';
import { Traces } from '../base/traces.ts';
import { acceptHttp } from '../downstream/detect.ts';
import { StreamProxy } from '../listeners/tcp/stream-proxy.ts';
import { StatsRecorder } from '../metrics/stats-recorder.ts';
import { engineOf, type HttpEngine } from '../request/engine.ts';
import { buildTable } from '../routing/build-table.ts';
import type { LiveTable } from '../routing/build-table.ts';
import { removedListeners } from '../routing/removed-listeners.ts';
import { privateCounts, RuntimeRegistry } from '../routing/runtime-registry.ts';
import type { Backend, ListenerTable, Pool } from '../routing/table.ts';
import { retireUpstream } from '../upstream/pool-factory.ts';
import type { WireServer } from '../wire/wire-server.ts';
import type { Wire } from '../wire/wire.ts';
import { runningClock } from './running-clock.ts';
import { listenOnLoopback } from './wire-server.ts';

export class InProcessProxy {
  /** The proxy's monotonic clock. By default, it falls behind `performance.now` when the event loop stalls. */
  readonly nowMs: () => number;
  /** Offset added to the timers' clock, so that tests can skip ahead instead of waiting. */
  aheadMs = 0;
  readonly timers: Timers;
  readonly busiest: Busiest;
  readonly stats = new StatsRecorder();
  readonly accessLines: Record<string, unknown>[] = [];
  readonly failures: AccessRecord[] = [];
  readonly traced: { readonly trace: string; readonly line: object; readonly skipped: number }[] = [];
  readonly traces: Traces;
  /** Spans of sampled requests, or null if tracing is off. */
  spans: Record<string, unknown>[] | null = null;
  readonly limitUsage: LimitUsage[] = [];
  readonly outliers: Backend[] = [];
  readonly backendEvents: BackendEvent[] = [];
  /** A test that sets the table plays the part of the control thread. */
  readonly conditions: { table: ConditionTable | null } = { table: null };
  readonly connections = new Set<ClientConnection>();
  #quotas: Quotas | null = null;
  readonly quotas = (): Quotas => (this.#quotas ??= openQuotas(allocateQuotas()));
  readonly #registry = new RuntimeRegistry(
    { ...privateCounts(BACKEND_SLOTS_MAX), quotas: this.quotas, conditions: this.conditions },
    retireUpstream,
  );
  readonly #listenerName: string;
  /** As in a node, the connections of a removed listener keep its last table. */
  #lastListener: ListenerTable | undefined;
  #table: LiveTable;
  #server: WireServer | null = null;
  #engine: HttpEngine | null = null;
  /** Replaces parts of the context. Must be set before `listen`. */
  overrides: Partial<DataplaneContext> = {};
  isDraining = false;
  shedRatio = 0;

  constructor(snapshot: RoutingSnapshot, nowMs = runningClock()) {
    const aheadNowMs = (): number => nowMs() + this.aheadMs;
    this.nowMs = nowMs;
    this.timers = new Timers(aheadNowMs);
    this.busiest = new Busiest(this.timers);
    this.traces = new Traces(aheadNowMs, (trace, line, skipped) => this.traced.push({ trace, line, skipped }));
    this.#table = this.#build(snapshot);
    this.#listenerName = snapshot.listeners[0]?.name ?? '';
  }

  get port(): number {
    if (this.#server === null) throw new Error('not listening');
    return this.#server.port;
  }

  get table(): LiveTable {
    return this.#table;
  }

  pool(name: string): Pool {
    const pool = this.#table.pools.get(name);
    if (pool === undefined) throw new Error(`no pool ${name}`);
    return pool;
  }

  backend(pool: string, id: string): Backend {
    const backend = this.pool(pool).backend(id);
    if (backend === null) throw new Error(`no backend ${pool}/${id}`);
    return backend;
  }

  replace(snapshot: RoutingSnapshot): void {
    this.#lastListener = this.#table.listeners.get(this.#listenerName) ?? this.#lastListener;
    const table = this.#build(snapshot);
    this.#table = { ...table, removedListeners: removedListeners(this.#table, table) };
    const backends = this.#table.pools.entries.values().flatMap(({ built }) => built?.backends ?? []);
    this.#registry.sweep(new Set(backends.map(({ runtime }) => runtime)));
  }

  async listen(options: { readonly port?: number; readonly tls?: { cert: string; key: string } } = {}): Promise<this> {
    const context = { ...this.context(), ...this.overrides };
    this.#engine = engineOf(context);
    this.#engine.throwsOnBugs = true;
    const listener: ListenerHandle = {
      name: this.#listenerName,
      stats: this.stats.listener(this.#listenerName),
      table: () => this.#table.listeners.get(this.#listenerName) ?? (this.#lastListener as ListenerTable),
      closing: () => this.isDraining,
    };
    /** `alpn` is null for a plaintext connection. */
    const accept = (socket: Wire, alpn: string | null) => {
      const endpoints = {
        clientIp: socket.remoteAddress ?? '',
        clientPort: socket.remotePort ?? 0,
        localIp: socket.localAddress ?? '',
        localPort: socket.localPort ?? 0,
        extensions: NO_EXTENSIONS,
      };
      const identity = { serverName: '', protocol: '', cipher: '', clientSubject: '', clientFingerprint: '' };
      const tls = alpn === null ? null : { ...identity, alpn };
      const accepted = { socket, listener, endpoints, tls, context };
      const connection = listener.table().spec.protocol === 'tcp' ? new StreamProxy(accepted) : acceptHttp(accepted);
      this.connections.add(connection);
      socket.on('close', () => this.connections.delete(connection));
    };
    this.timers.start();
    const keyPair = options.tls && { certPem: options.tls.cert, keyPem: options.tls.key };
    this.#server = await listenOnLoopback({ port: options.port, keyPair }, accept);
    return this;
  }

  /** Proxies that get the same memory share their cache, like the threads of a node. Call this after `listen`. */
  useCache(memory: SharedArrayBuffer): void {
    this.#engine?.useCache(memory);
  }

  async close(): Promise<void> {
    const server = this.#server;
    this.#server = null;
    for (const connection of this.connections) connection.destroy();
    this.#engine?.filters.close();
    this.#engine?.useCache(null);
    this.timers.close();
    this.#registry.sweep(new Set());
    server?.close();
    await waitFor('the connections to close', () => this.connections.size === 0, { everyMs: 1 });
  }

  #build(snapshot: RoutingSnapshot): LiveTable {
    const inputs = { nowMs: this.nowMs, logNowMs: () => snapshot.logTimeMs, random: Math.random };
    return buildTable(snapshot, this.#registry, inputs);
  }

  context(): DataplaneContext {
    return {
      table: () => this.#table,
      stats: this.stats,
      busiest: this.busiest,
      draining: () => this.isDraining,
      random: Math.random,
      nowMs: this.nowMs,
      timers: this.timers,
      viaName: () => this.#table.settings.viaName,
      affinityKey: () => this.#table.settings.affinityKey,
      quotas: this.quotas,
      clientCounts: new ClientCounts(0),
      limitCounters: new LimitCounters(this.timers, (limits) => this.limitUsage.push(...limits)),
      log: createLogger({ level: 'silent', nodeId: 'test', thread: 'proxy-0' }),
      shedRatio: () => this.shedRatio,
      memory: new MemoryBudget(),
      traces: this.traces,
      ...(this.spans === null ? {} : { spans: { mayBegin: () => true, add: (span) => this.spans?.push({ ...span }) } }),
      accessLog: (access) => this.accessLines.push({ ...access }),
      reportFailure: (line) => this.failures.push(line),
      reportUnderscoreHeader: () => {},
      reportOutlier: (backend) => this.outliers.push(backend),
      conditions: this.conditions,
      reportBackend: (event) => this.backendEvents.push(event),
    };
  }
}
