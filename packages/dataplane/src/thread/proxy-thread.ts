/**
 * The lifecycle of a proxy thread: applies updates from the control thread, serves traffic, and exits when the
 * supervisor stops it.
 *
 * It has no dependency on Raft. Without a control thread it keeps serving the last table. Invalid messages are logged
 * and ignored.
 */
// The global of the same name is a getter, which each request would call.
import { performance } from 'node:perf_hooks';
import { createSecureContext } from 'node:tls';
import type { MessagePort } from 'node:worker_threads';
import {
  allocateQuotas,
  ClientCounts,
  isQuotaMemory,
  ConditionTable,
  LoadTable,
  openQuotas,
  sharedClockMs,
} from '@flotilla/shared';
import type {
  ControlToProxy,
  ProxyIo,
  ProxyThreadData,
  ProxyToSupervisor,
  Quotas,
  RoutingUpdate,
  SupervisorToProxy,
} from '@flotilla/shared';
import { createLogger } from '@flotilla/shared/runtime';
import { SharedPinTable } from '../affinity/shared-pin-table.ts';
import { Busiest } from '../base/busiest/busiest.ts';
import type { DataplaneContext } from '../base/context.ts';
import { LimitCounters } from '../base/limit-counters.ts';
import { SpoolDisk } from '../base/spool-disk.ts';
import { Timers } from '../base/timers.ts';
import { Traces } from '../base/traces.ts';
import { Admission } from '../listeners/admission.ts';
import { REBIND_MS } from '../listeners/limits.ts';
import { ListenerSet } from '../listeners/listener-set.ts';
import { ProbePorts } from '../listeners/probe-ports.ts';
import { SessionTickets } from '../listeners/tls/tls-tickets.ts';
import { UdpSocketUse } from '../listeners/udp/udp-socket-use.ts';
import { StatsRecorder } from '../metrics/stats-recorder.ts';
import { engineOf, type HttpEngine } from '../request/engine.ts';
import { CurrentTable } from '../routing/current-table.ts';
import { LogClock } from '../routing/log-clock.ts';
import { RuntimeRegistry, sharedCounts } from '../routing/runtime-registry.ts';
import { retireUpstream } from '../upstream/pool-factory.ts';
import { fileBudget } from '../wire/file-budget.ts';
import { selectIo } from '../wire/io-loop.ts';
import { AccessLog } from './access-log.ts';
import { ClientEvidence } from './client-evidence.ts';
import { ControlLink } from './control-link.ts';
import { Drain } from './drain.ts';
import { ListenerReconciler } from './listener-reconciler.ts';
import { LoginRequests } from './login-requests.ts';
import { MemoryWatch } from './memory-watch.ts';
import { outlierReports } from './outlier-reports.ts';
import { Overload, type ShedThresholds } from './overload.ts';
import { protocols } from './protocol-table.ts';
import { SpanLog } from './span-log.ts';
import { StallCheck } from './stall-check.ts';
import { StatsReporter } from './stats-reporter.ts';
import { runInSteps } from './steps.ts';

export function runProxyThread(data: ProxyThreadData, supervisorPort: MessagePort, shed?: ShedThresholds): void {
  new ProxyThread(data, supervisorPort, shed).start();
}

class ProxyThread {
  readonly #data: ProxyThreadData;
  readonly #supervisor: MessagePort;
  readonly #io: ProxyIo;
  readonly #overload: Overload;
  readonly #memory: MemoryWatch;
  readonly #timers = new Timers(undefined, (delayMs) => {
    this.#overload.recordDelay(delayMs);
    this.#memory.check();
  });
  readonly #stats = new StatsRecorder();
  readonly #reporter = new StatsReporter(
    this.#stats,
    (message) => this.#link.send(message),
    () => this.#routing.table().revision,
  );
  readonly #log;
  readonly #stalls = new StallCheck();
  readonly #evidence = new ClientEvidence(this.#timers, (message) => this.#link.send(message));
  readonly #link: ControlLink;
  readonly #logins: LoginRequests;
  readonly #traces = new Traces(
    () => performance.now(),
    (trace, line, skipped) => this.#link.send({ type: 'traced', trace, line, skipped }),
  );
  readonly #accessLog: AccessLog;
  readonly #spans: SpanLog | null;
  readonly #routing: CurrentTable;
  readonly #listeners: ListenerSet;
  readonly #probes: ProbePorts;
  readonly #tickets = new SessionTickets();
  readonly #drain: Drain;
  readonly #clientCounts: ClientCounts;
  readonly #engine: HttpEngine;
  readonly #pins: SharedPinTable;
  #quotas: Quotas | null = null;
  #load: LoadTable | null = null;
  readonly #conditions: { table: ConditionTable | null } = { table: null };
  readonly #reconciler: ListenerReconciler;

  constructor(data: ProxyThreadData, supervisor: MessagePort, shed?: ShedThresholds) {
    this.#data = data;
    // After an upgrade in place, the supervisor is too old to close the descriptors of a thread that crashes.
    this.#io = selectIo(data.io?.wanted ?? 'node', data.io?.resources);
    this.#overload = new Overload(shed);
    this.#memory = new MemoryWatch(data.memory, data.threadId);
    this.#supervisor = supervisor;
    this.#log = createLogger({ level: data.logLevel, nodeId: data.nodeId, thread: `proxy-${data.threadId}` });
    this.#link = new ControlLink((message) => this.#guarded(() => this.#fromControl(message)));
    this.#logins = new LoginRequests(this.#link);
    const logFields = { node: data.nodeId, thread: `proxy-${data.threadId}` };
    const send = (message: ProxyToSupervisor): void => supervisor.postMessage(message);
    this.#accessLog = new AccessLog(logFields, this.#timers, send);
    this.#spans = data.spans === true ? new SpanLog(this.#timers, send) : null;
    const clock = new LogClock(() => performance.now());
    this.#routing = this.#createRouting(clock);
    this.#pins = new SharedPinTable({
      pool: (name) => this.#routing.table().pools.get(name),
      logNowMs: () => clock.nowMs(),
      propose: (words, skipped) => this.#link.send({ type: 'pin-proposals', words, skipped }),
    });
    this.#clientCounts = new ClientCounts(data.threadId, data.memory.clientCounts);
    const context = this.#context();
    this.#engine = engineOf(context);
    const admission = new Admission(data.memory.connections, data.threadId, this.#clientCounts);
    fileBudget.threadCount = admission.threadCount;
    const udpSockets = new UdpSocketUse(data.memory.udpSockets, data.threadId, this.#timers);
    this.#listeners = new ListenerSet(
      { context, admission, udpSockets, protocols, tickets: this.#tickets },
      data,
      (state) => this.#link.send({ type: 'listener', ...state }),
    );
    this.#probes = new ProbePorts(this.#listeners, this.#timers, (reply) => this.#link.send(reply));
    this.#memory.blockedConnections = () => this.#listeners.blockedConnections();
    this.#drain = new Drain(this.#listeners, context, (cutCount) =>
      this.#link.send({ type: 'drained', connections: cutCount }),
    );
    this.#reconciler = new ListenerReconciler({
      listeners: this.#listeners,
      routing: this.#routing,
      link: this.#link,
      drain: this.#drain,
      log: this.#log,
    });
  }

  start(): void {
    // A bug should break only the connection that triggered it, not every connection on the thread.
    process.on('uncaughtException', (error) => this.#log.error({ err: error }, 'unexpected error in the request path'));
    // The first context initializes OpenSSL. Do it now, or adding the first https listener would stall traffic.
    createSecureContext();
    this.#timers.start();
    this.#supervisor.on(
      'message',
      (message: SupervisorToProxy) => void this.#guarded(() => this.#fromSupervisor(message)),
    );
    const retry = this.#timers.after(REBIND_MS, () => {
      if (this.#listeners.anyUnbound()) this.#reconciler.reconcile();
      this.#timers.restart(retry, REBIND_MS);
    });
  }

  #createRouting(clock: LogClock): CurrentTable {
    const data = this.#data;
    const sharedNowMs = (): number => sharedClockMs(performance.now());
    const load = { changed: (slot: number) => this.#load?.changed(slot) };
    const inputs = {
      nowMs: () => this.#timers.nowMs,
      logNowMs: () => clock.nowMs(),
      random: Math.random,
      zone: data.zone ?? '',
      remoteLoad: () => this.#load?.current(sharedNowMs) ?? null,
    };
    const registry = new RuntimeRegistry(
      {
        ...sharedCounts(data.memory, data.threadId),
        load,
        conditions: this.#conditions,
        quotas: () => this.#openQuotas(),
      },
      retireUpstream,
    );
    return new CurrentTable(registry, inputs, clock);
  }

  #context(): DataplaneContext {
    return {
      table: () => {
        this.#link.catchUp();
        return this.#routing.table();
      },
      stats: this.#stats,
      arrivals: undefined,
      busiest: new Busiest(this.#timers),
      draining: () => this.#drain.active,
      random: Math.random,
      shedRatio: () => (this.#memory.budget.pressure === 'refusing' ? 1 : this.#overload.shedRatio),
      memory: this.#memory.budget,
      nowMs: () => performance.now(),
      timers: this.#timers,
      pins: this.#pins,
      viaName: () => this.#routing.table().settings.viaName,
      affinityKey: () => this.#routing.table().settings.affinityKey,
      quotas: () => this.#openQuotas(),
      limitCounters: new LimitCounters(this.#timers, (limits, periodMs) =>
        this.#link.send({ type: 'limit-usage', limits, periodMs }),
      ),
      clientCounts: this.#clientCounts,
      logins: (request) => this.#logins.send(request),
      log: this.#log,
      traces: this.#traces,
      spoolDisk: new SpoolDisk(this.#data.buffers, this.#data.threadId, this.#memory.budget),
      ...(this.#spans === null ? {} : { spans: this.#spans }),
      fileRoots: this.#data.fileRoots ?? [],
      socketDirs: this.#data.socketDirs ?? [],
      ...(this.#data.pluginDir === undefined ? {} : { pluginDir: this.#data.pluginDir }),
      accessLog: (access) => this.#accessLog.write(access),
      combinedLog: (line) => this.#accessLog.writeCombined(line),
      reportFailure: (line) => this.#link.send({ type: 'failed', line }),
      reportUnderscoreHeader: (listener, header) => this.#link.send({ type: 'underscore-header', listener, header }),
      reportHandshake: (describe) => this.#evidence.reportHandshake(describe),
      reportOutlier: outlierReports(this.#link),
      conditions: this.#conditions,
      reportBackend: (event) => this.#link.send({ type: 'backend-event', ...event }),
    };
  }

  #replaceCache(memory: SharedArrayBuffer | null): void {
    if (this.#engine.cache !== null) this.#memory.freeSharedMemory();
    this.#engine.useCache(memory);
  }

  #openQuotas(): Quotas {
    const { quotas } = this.#data.memory;
    return (this.#quotas ??= openQuotas(isQuotaMemory(quotas) ? quotas : allocateQuotas()));
  }

  /** Runs a message handler and logs its errors, so that a bad message cannot crash the thread. */
  #guarded(handle: () => Promise<void> | void): Promise<void> | undefined {
    const report = (error: unknown): void => this.#log.error({ err: error }, 'ignored an invalid message');
    try {
      return handle()?.catch(report);
    } catch (error) {
      report(error);
      return undefined;
    }
  }

  #fromSupervisor(message: SupervisorToProxy): void {
    switch (message.type) {
      case 'control-port':
        this.#attach(message.port);
        return;
      case 'ping':
        this.#supervisor.postMessage({ type: 'alive' } satisfies ProxyToSupervisor);
        return;
      case 'stop':
        this.#listeners.stopAccepting();
        this.#reconciler.reportPorts();
        this.#drain.begin(message.deadlineMs, (cutCount) => this.#exit(cutCount));
        return;
      default:
        this.#log.warn({ message }, 'unknown message from the supervisor');
    }
  }

  #attach(port: MessagePort): void {
    this.#link.attach(port);
    const { index, revision } = this.#routing.table();
    const { threadId } = this.#data;
    this.#link.send({ type: 'hello', threadId, index, revision, posted: this.#link.posted, io: this.#io });
    this.#reconciler.reportAll();
  }

  #fromControl(message: ControlToProxy): Promise<void> | void {
    switch (message.type) {
      case 'snapshot':
        return runInSteps(this.#update(message));
      case 'delta': {
        const { revision } = this.#routing.table();
        this.#routing.change(message, message.backends);
        // Later deltas must not wait for the report.
        if (this.#routing.table().revision !== revision) void runInSteps(this.#reporter.reportRoutes());
        return;
      }
      case 'drain':
        if (message.draining) this.#drain.begin(message.deadlineMs, null);
        else this.#drain.undo();
        return;
      case 'overlay':
        this.#routing.overlay(message);
        return;
      case 'blocks':
        return this.#listeners.applyBlocks(message, this.#data.threadId);
      case 'pins':
        this.#pins.attach(message.memory);
        return;
      case 'pending-pins':
        return this.#pins.attachPending(message.view);
      case 'quotas':
        this.#quotas = openQuotas(message.memory);
        return;
      case 'load':
        this.#load = new LoadTable(message.memory);
        return;
      case 'conditions':
        this.#conditions.table = new ConditionTable(message.memory);
        return;
      case 'ticket-secrets':
        this.#tickets.replace(message.secrets);
        return;
      case 'diversion':
        return this.#reconciler.setDiversion(message.isEnabled);
      case 'moved':
        return this.#listeners.endKeepAlive(new Set(message.ips));
      case 'cache':
        return this.#replaceCache(message.memory);
      case 'memory-reports':
        this.#memory.reports = message.reports;
        return;
      case 'traces':
        this.#traces.replace(message.traces);
        return;
      case 'login-reply':
        this.#logins.receive(message.id, message.reply);
        return;
      case 'collect-busiest': {
        const report = this.#engine.context.busiest.report(message.host, message.limit);
        return this.#link.send({ type: 'busiest', id: message.id, report });
      }
      case 'collect-routes':
        this.#stalls.run(this.#listeners, performance.now());
        return runInSteps(this.#reporter.reportRoutes());
      case 'await-kinds':
        return this.#evidence.awaitKinds(message.routes, this.#engine.context.stats, this.#listeners);
      case 'watch-arrivals':
        this.#engine.context.arrivals = this.#evidence.arrivalsAt(message.ips);
        return;
      case 'open-probe':
      case 'close-probe':
        return this.#probes.receive(message);
      case 'collect':
        this.#reporter.prune((pool, backend) => this.#isRouted(pool, backend), performance.now());
        return this.#reporter.collect(message.id);
      default:
        this.#log.warn({ message }, 'unknown message from the control thread');
    }
  }

  #isRouted(name: string, backend: string): boolean {
    const pool = this.#routing.table().pools.get(name);
    return pool !== undefined && (backend === '' || pool.backend(backend) !== null);
  }

  /** Applies a snapshot in steps. Each `yield` lets the thread serve traffic. */
  *#update(update: RoutingUpdate): Generator<void> {
    const steps = this.#routing.update(update);
    for (;;) {
      const previous = this.#routing.table();
      const { done } = steps.next();
      if (this.#routing.table().listeners !== previous.listeners) this.#reconciler.reconcile();
      // The new table already serves requests during the remaining steps.
      if (this.#routing.table() !== previous) yield* this.#reporter.reportRoutes();
      if (done === true) return;
      yield;
    }
  }

  #exit(cutCount: number): void {
    this.#log.info({ cutCount }, 'proxy thread stopped');
    this.#accessLog.flush();
    this.#spans?.flush();
    this.#probes.close();
    this.#link.close();
    this.#engine.filters.close();
    this.#routing.close();
    this.#timers.close();
    this.#pins.close();
    this.#supervisor.close();
  }
}
