/**
 * Runs in the main thread: starts and connects the other threads, restarts crashed ones, and stops them in order. While
 * the control thread is down, the proxy threads keep serving from their last snapshot.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { MessageChannel, Worker } from 'node:worker_threads';
import type { MessagePort } from 'node:worker_threads';
import { allocateResources, releaseResources } from '@flotilla/native';
import { EXIT, errorText, FEATURE_LEVEL } from '@flotilla/shared';
import type {
  BufferSettings,
  ControlToSupervisor,
  NodeCondition,
  ProxyThreadData,
  ProxyToSupervisor,
  SharedMemory,
} from '@flotilla/shared';
import { readMemory, writeLogLines } from '@flotilla/shared/runtime';
import type { Logger } from '@flotilla/shared/runtime';
import {
  ACCESS_CLOSE_MAX_MS,
  ACCESS_DROPS_WARN_MS,
  CONTROL_CLOSE_MS,
  CONTROL_YOUNG_MAX_MB,
  KUBERNETES_YOUNG_MAX_MB,
  STOP_GRACE_MS,
  TERMINATE_MAX_MS,
  WITHDRAW_MAX_MS,
  WITNESS_YOUNG_MAX_MB,
} from '../limits.ts';
import type { NodeSettings } from '../settings/index.ts';
import { controlHeap, proxyHeap } from '../sizing.ts';
import type { ControlThreadData, Inspection, ToControlThread } from '../threads/index.ts';
import { AccessFile } from './access-file.ts';
import { CodeLocation } from './code-location.ts';
import { SupervisedThread } from './supervised-thread.ts';
import { allocateMemory, forgetThread } from './memory.ts';
import { SpanExport } from './span-export.ts';

export interface SupervisorEvents {
  /** Called when the control thread has started, and again after each restart. */
  readonly onStarted: (apiUrl: string) => void;
  /** Called when a shutdown is requested through the API. */
  readonly onStop: () => void;
  /** Called with the time that routers or resolvers need before the node's connections can be closed. */
  readonly onWithdrawing: (waitMs: number) => void;
  /** Called with the control thread's response to a liveness probe. */
  readonly onCondition: (condition: NodeCondition) => void;
  readonly readSettings: (options: { readonly reload: boolean }) => Promise<Inspection>;
  /** Called when the node must stop and exit with this code. */
  readonly onFatal: (exitCode: number, message: string) => void;
}

export class Supervisor {
  #settings: NodeSettings;
  readonly #log: Logger;
  readonly #events: SupervisorEvents;
  readonly #memory: SharedMemory;
  readonly #buffers: BufferSettings;
  readonly #code = new CodeLocation();
  readonly #proxies: SupervisedThread[];
  readonly #control: SupervisedThread;
  readonly #spans: SpanExport | null;
  readonly #accessFile: AccessFile | null;
  /** The number of access log batches dropped since the last warning. */
  #droppedAccess = 0;
  /** Whether the control thread has ever started. A crash before that is fatal; a later one causes a restart. */
  #wasUp = false;
  #withdrawn: () => void = () => undefined;
  /** Limits the wait for the withdrawal, in case the control thread hangs. */
  #withdrawLimit: NodeJS.Timeout | undefined;
  #ending = false;
  #stopped = false;

  constructor(settings: NodeSettings, log: Logger, events: SupervisorEvents) {
    this.#settings = settings;
    this.#log = log;
    this.#events = events;
    this.#memory = allocateMemory(settings.proxyThreads);
    const usedBytes = new Float64Array(new SharedArrayBuffer(settings.proxyThreads * Float64Array.BYTES_PER_ELEMENT));
    this.#buffers = { directory: settings.bufferDir, maxBytes: settings.bufferMaxBytes, usedBytes };
    const { otlpEndpoint: url, otlpHeaders: headers, clusterName, nodeId } = settings;
    this.#spans = url === null ? null : new SpanExport({ url, headers, clusterName, nodeId, log });
    this.#accessFile = settings.accessLog ? new AccessFile(settings.accessLog, log) : null;
    this.#proxies = Array.from({ length: settings.proxyThreads }, (_, threadId) => this.#proxyThread(threadId));
    this.#control = new SupervisedThread({
      name: 'control',
      log,
      spawn: () => this.#spawnControl(),
      onCrash: (error) => {
        if (!this.#wasUp) events.onFatal(EXIT.internal, `the control thread did not start: ${errorText(error)}`);
        return this.#wasUp;
      },
    });
  }

  /** The settings in use, including reloaded credentials. */
  get settings(): NodeSettings {
    return this.#settings;
  }

  start(): void {
    this.reopenAccessLog();
    for (const proxy of this.#proxies) proxy.start();
    this.#control.start();
  }

  /** Stops all threads gracefully and restarts them with the code that is then on disk. */
  async restart(deadlineMs: number): Promise<void> {
    if (this.#ending) return;
    this.#ending = true;
    this.#log.info('restarting in place');
    await this.#withdraw(undefined);
    await this.#stopThreads(deadlineMs);
    if (this.#stopped) return;
    const error = this.#code.renew();
    if (error === null) this.#log.info({ code: this.#code.root }, 'starting the threads again');
    else this.#log.error({ code: this.#code.root }, `restarting with the previous code: ${error}`);
    this.#ending = false;
    for (const threadId of this.#proxies.keys()) forgetThread(this.#memory, threadId);
    this.start();
  }

  /**
   * Gives open requests `deadlineMs` to finish, transfers leadership, and stops all threads. Resolves with false if a
   * thread or the access log hangs.
   */
  async stop(deadlineMs: number, shouldLeave = false): Promise<boolean> {
    this.#stopped = true;
    this.#ending = true;
    await this.#withdraw(shouldLeave ? deadlineMs : undefined);
    const limitMs = deadlineMs + CONTROL_CLOSE_MS + STOP_GRACE_MS + TERMINATE_MAX_MS;
    const haveExited = await endsWithin(this.#stopThreads(deadlineMs), limitMs);
    const [isWritten] = await Promise.all([
      endsWithin(this.#accessFile?.close(), ACCESS_CLOSE_MAX_MS),
      this.#spans?.close(),
    ]);
    return haveExited && isWritten;
  }

  reopenAccessLog(): void {
    this.#accessFile?.reopen();
  }

  /** Probes all threads. Returns false if any has not responded to the previous probe. */
  probe(): boolean {
    return [...this.#proxies, this.#control].map((thread) => thread.probe()).every(Boolean);
  }

  /** Applies reloaded credentials to the running control thread and to any that start later. */
  renew(settings: NodeSettings): void {
    this.#settings = settings;
    const message: ToControlThread = { type: 'renew', settings: this.#settings };
    this.#control.worker?.postMessage(message);
  }

  /** For debugging: makes the control thread throw an uncaught exception. */
  crashControl(): void {
    this.#control.worker?.postMessage({ type: 'debug-crash' });
  }

  /** For debugging: makes this node's state diverge from its peers. */
  divergeControl(): void {
    this.#control.worker?.postMessage({ type: 'debug-diverge' });
  }

  /** Counts a dropped batch. Warnings are rate-limited, because standard output is already overloaded. */
  #accessDropped(): void {
    if (this.#droppedAccess++ > 0) return;
    setTimeout(() => {
      this.#log.warn({ batches: this.#droppedAccess }, 'standard output is too slow; access log lines were dropped');
      this.#droppedAccess = 0;
    }, ACCESS_DROPS_WARN_MS).unref();
  }

  async #stopThreads(deadlineMs: number): Promise<void> {
    const proxies = this.#proxies.map((thread) => thread.stop(deadlineMs));
    // The control thread waits for the proxy threads before it closes, so it needs time beyond their deadline.
    await Promise.all([...proxies, this.#control.stop(deadlineMs, CONTROL_CLOSE_MS)]);
  }

  /** Steers new clients to other nodes before any connection is closed. */
  async #withdraw(leaveDrainMs: number | undefined): Promise<void> {
    const control = this.#control.worker;
    if (control === null || !this.#wasUp) return;
    const done = new Promise<void>((settle) => {
      this.#withdrawn = settle;
      control.once('exit', () => settle());
    });
    this.#limitWithdrawal(0);
    control.postMessage({ type: 'withdraw', leaveDrainMs });
    await done;
  }

  #limitWithdrawal(waitMs: number): void {
    clearTimeout(this.#withdrawLimit);
    this.#withdrawLimit = setTimeout(this.#withdrawn, WITHDRAW_MAX_MS + waitMs).unref();
  }

  #proxyThread(threadId: number): SupervisedThread {
    const thread: SupervisedThread = new SupervisedThread({
      name: `proxy-${threadId}`,
      log: this.#log,
      spawn: () => this.#spawnProxy(threadId),
      onCrash: () => {
        forgetThread(this.#memory, threadId);
        return true;
      },
    });
    return thread;
  }

  #spawnProxy(threadId: number): Worker {
    const { nodeId, bindAddress, portOffset, logLevel, zone, pluginDir, proxyIo } = this.#settings;
    const io = { wanted: proxyIo, resources: allocateResources() };
    const { fileRoots, socketDirs } = this.#settings;
    const location = { bindAddress, portOffset, fileRoots, socketDirs, ...(zone === null ? {} : { zone }) };
    const own = { nodeId, threadId, logLevel, io, buffers: this.#buffers, spans: this.#spans !== null, ...location };
    const data: ProxyThreadData = { ...own, ...(pluginDir === null ? {} : { pluginDir }), memory: this.#memory };
    const worker = new Worker(this.#code.thread('proxy-thread'), {
      ...this.#code.threadOptions(),
      name: `proxy-${threadId}`,
      workerData: data,
      resourceLimits: proxyHeap(readMemory().limitBytes, this.#settings.proxyThreads),
    });
    worker.once('exit', () => releaseResources(io.resources));
    worker.on('message', (message: ProxyToSupervisor) => {
      if (message.type === 'alive') this.#proxies[threadId]?.onProbeResponse();
      else if (message.type === 'spans') this.#spans?.add(message.text);
      else if (message.type === 'combined-log' && this.#accessFile !== null) this.#accessFile.add(message.text);
      else if (!writeLogLines(message.text)) this.#accessDropped();
    });
    const control = this.#control?.worker;
    if (control) {
      const port = connect(worker);
      control.postMessage({ type: 'proxy-port', threadId, port }, [port]);
    }
    return worker;
  }

  #spawnControl(): Worker {
    const proxyPorts = this.#proxies.flatMap(({ worker }, threadId) =>
      worker === null ? [] : [{ threadId, port: connect(worker) }],
    );
    const resources = allocateResources();
    const data: ControlThreadData = {
      settings: this.#settings,
      memory: this.#memory,
      proxyPorts,
      resources,
      supervisorLevel: FEATURE_LEVEL,
    };
    const worker = new Worker(this.#code.thread('control-thread'), {
      ...this.#code.threadOptions(),
      name: 'control',
      workerData: data,
      transferList: proxyPorts.map(({ port }) => port),
      resourceLimits: controlHeap(readMemory().limitBytes, controlYoungMaxMb(this.#settings)),
    });
    worker.once('exit', () => releaseResources(resources));
    worker.on('message', (message: ControlToSupervisor) => this.#onControl(message, worker));
    return worker;
  }

  #onControl(message: ControlToSupervisor, worker: Worker): void {
    switch (message.type) {
      case 'started':
        this.#wasUp = true;
        return this.#events.onStarted(message.apiUrl);
      case 'alive':
        this.#control.onProbeResponse();
        return this.#events.onCondition(message.condition);
      case 'fatal':
        return this.#events.onFatal(message.exitCode, message.message);
      case 'stopped':
        return undefined;
      case 'withdrawing':
        this.#limitWithdrawal(message.waitMs);
        return this.#events.onWithdrawing(message.waitMs);
      case 'withdrawn':
        return this.#withdrawn();
      case 'stop':
        return this.#events.onStop();
      case 'restart':
        return void this.restart(this.#settings.drainMs);
      case 'read-settings':
        return void this.#events
          .readSettings(message)
          .then((inspection) =>
            worker.postMessage({ type: 'settings', id: message.id, inspection } satisfies ToControlThread),
          );
      case 'again':
        return void this.#restartControl();
    }
  }

  /** Restarts only the control thread. The proxy threads keep serving from their last snapshot. */
  async #restartControl(): Promise<void> {
    if (this.#ending) return;
    await this.#control.stop(CONTROL_CLOSE_MS);
    if (!this.#ending) this.#control.start();
  }
}

function endsWithin(work: Promise<unknown> | undefined, limitMs: number): Promise<boolean> {
  return Promise.race([Promise.resolve(work).then(() => true), sleep(limitMs, false, { ref: false })]);
}

/** Sends one port of a new channel to a proxy thread, and returns the other. */
function connect(proxy: Worker): MessagePort {
  const { port1, port2 } = new MessageChannel();
  proxy.postMessage({ type: 'control-port', port: port1 }, [port1]);
  return port2;
}

function controlYoungMaxMb({ witness, kubernetes }: NodeSettings): number {
  if (witness) return WITNESS_YOUNG_MAX_MB;
  return kubernetes ? KUBERNETES_YOUNG_MAX_MB : CONTROL_YOUNG_MAX_MB;
}
