/**
 * The main thread's work: start the threads, connect them, start crashed ones again, stop them in order. It knows nothing
 * of requests or of Raft; while the control thread is down, proxy threads go on with the last snapshot they were given.
 */
import { MessageChannel, Worker } from 'node:worker_threads';
import type { MessagePort } from 'node:worker_threads';
import { EXIT, errorText } from '@flotilla/shared';
import type {
  ControlToSupervisor,
  NodeCondition,
  ProxyThreadData,
  ProxyToSupervisor,
  SharedMemory,
} from '@flotilla/shared';
import { writeLogLines } from '@flotilla/shared/runtime';
import type { Logger } from '@flotilla/shared/runtime';
import {
  ACCESS_DROPS_TOLD_MS,
  CONTROL_CLOSE_MS,
  CONTROL_HEAP_MAX_MB,
  CONTROL_YOUNG_MAX_MB,
  PROXY_HEAP_MAX_MB,
  PROXY_YOUNG_MAX_MB,
  WITHDRAW_MAX_MS,
  WITNESS_YOUNG_MAX_MB,
} from '../limits.ts';
import type { NodeSettings, RenewableSettings } from '../settings/types.ts';
import type { ControlThreadData, ToControlThread } from '../threads/control-thread-data.ts';
import { Code } from './code.ts';
import { KeptThread } from './kept-thread.ts';
import { allocateMemory, forgetThread } from './memory.ts';
import { SpanExport } from './span-export.ts';

export interface SupervisorEvents {
  /** The control thread answers; called again after each of its restarts. */
  readonly onStarted: (apiUrl: string) => void;
  /** Somebody asked through the API that the node stop. */
  readonly onStop: () => void;
  /** Routers or resolvers need so much time before the node's connections can be closed. */
  readonly onWithdrawing: (waitMs: number) => void;
  /** What the control thread says when it is asked for a sign of life. */
  readonly onCondition: (condition: NodeCondition) => void;
  /** The node cannot go on: stop it and end the process with this code. */
  readonly onFatal: (exitCode: number, message: string) => void;
}

export class Supervisor {
  #settings: NodeSettings;
  readonly #log: Logger;
  readonly #events: SupervisorEvents;
  readonly #memory: SharedMemory;
  readonly #code = new Code();
  readonly #proxies: KeptThread[];
  readonly #control: KeptThread;
  readonly #spans: SpanExport | null;
  /** Texts of the access log that standard output did not take, since they were last told of. */
  #droppedAccess = 0;
  /** Whether the control thread ever came up: before, a crash is the end; after, it is started again. */
  #wasUp = false;
  #withdrawn: () => void = () => undefined;
  /** Ends the wait for a control thread that hangs. */
  #withdrawLimit: NodeJS.Timeout | undefined;
  #ending = false;
  #stopped = false;

  constructor(settings: NodeSettings, log: Logger, events: SupervisorEvents) {
    this.#settings = settings;
    this.#log = log;
    this.#events = events;
    this.#memory = allocateMemory(settings.proxyThreads);
    const { otlpEndpoint, clusterName, nodeId } = settings;
    this.#spans = otlpEndpoint === null ? null : new SpanExport({ url: otlpEndpoint, clusterName, nodeId, log });
    this.#proxies = Array.from({ length: settings.proxyThreads }, (_, threadId) => this.#proxyThread(threadId));
    this.#control = new KeptThread({
      name: 'control',
      log,
      spawn: () => this.#spawnControl(),
      onCrash: (error) => {
        if (!this.#wasUp) events.onFatal(EXIT.internal, `the control thread did not start: ${errorText(error)}`);
        return this.#wasUp;
      },
    });
  }

  start(): void {
    for (const proxy of this.#proxies) proxy.start();
    this.#control.start();
  }

  /** Ends all threads as `stop` does and starts them again, with the code that is on the disk by then. */
  async restart(deadlineMs: number): Promise<void> {
    if (this.#ending) return;
    this.#ending = true;
    this.#log.info('restarting in place');
    await this.#end(deadlineMs);
    if (this.#stopped) return;
    const fault = this.#code.renew();
    if (fault === null) this.#log.info({ code: this.#code.root }, 'starting the threads again');
    else this.#log.error({ code: this.#code.root }, `starting the former code again: ${fault}`);
    this.#ending = false;
    for (const threadId of this.#proxies.keys()) forgetThread(this.#memory, threadId);
    this.start();
  }

  /** Lets work under way finish until `deadlineMs` from now, hands leadership over, ends all threads. */
  async stop(deadlineMs: number): Promise<void> {
    this.#stopped = true;
    this.#ending = true;
    await this.#end(deadlineMs);
    await this.#spans?.close();
  }

  /** Asks all threads for a sign of life; false: one of them still owes the last one. */
  ask(): boolean {
    return [...this.#proxies, this.#control].map((thread) => thread.ask()).every(Boolean);
  }

  /** Also for control threads that are started later. */
  renew(settings: RenewableSettings): void {
    const { apiTokens, tls, apiTls, apiTlsCa, store: next } = settings;
    const { store: current } = this.#settings;
    // Only the credentials: another address needs a restart.
    const store =
      current?.kind === 'etcd' && next?.kind === 'etcd' ? { ...current, tls: next.tls, user: next.user } : current;
    this.#settings = { ...this.#settings, apiTokens, tls, apiTls, apiTlsCa, store };
    const message: ToControlThread = { type: 'renew', settings: this.#settings };
    this.#control.worker?.postMessage(message);
  }

  /** Debug only: the control thread throws out of its event loop, as a bug would. */
  crashControl(): void {
    this.#control.worker?.postMessage({ type: 'debug-crash' });
  }

  /** Debug only: this node's state becomes another one than that of the other nodes. */
  divergeControl(): void {
    this.#control.worker?.postMessage({ type: 'debug-diverge' });
  }

  /** Told once in a while, not once each: what cannot keep up with requests cannot keep up with complaints. */
  #accessDropped(): void {
    if (this.#droppedAccess++ > 0) return;
    setTimeout(() => {
      this.#log.warn({ batches: this.#droppedAccess }, 'standard output is too slow; access log lines were dropped');
      this.#droppedAccess = 0;
    }, ACCESS_DROPS_TOLD_MS).unref();
  }

  async #end(deadlineMs: number): Promise<void> {
    await this.#withdraw();
    await Promise.all([...this.#proxies, this.#control].map((thread) => thread.stop(deadlineMs)));
  }

  /** New clients go to other nodes before connections are touched. */
  async #withdraw(): Promise<void> {
    const control = this.#control.worker;
    if (control === null || !this.#wasUp) return;
    const done = new Promise<void>((settle) => {
      this.#withdrawn = settle;
      control.once('exit', () => settle());
    });
    this.#limitWithdrawal(0);
    control.postMessage({ type: 'withdraw' });
    await done;
  }

  #limitWithdrawal(waitMs: number): void {
    clearTimeout(this.#withdrawLimit);
    this.#withdrawLimit = setTimeout(this.#withdrawn, WITHDRAW_MAX_MS + waitMs).unref();
  }

  #proxyThread(threadId: number): KeptThread {
    const thread: KeptThread = new KeptThread({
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
    const { nodeId, bindAddress, portOffset, logLevel, zone, warmUpMs } = this.#settings;
    const place = { bindAddress, portOffset, ...(zone === null ? {} : { zone }) };
    const own = { nodeId, threadId, logLevel, spans: this.#spans !== null, ...place };
    // One that replaces a crashed thread is wanted at once.
    const data: ProxyThreadData = { ...own, memory: this.#memory, warmUpMaxMs: this.#wasUp ? 0 : warmUpMs };
    const worker = new Worker(this.#code.thread('proxy-thread'), {
      name: `proxy-${threadId}`,
      workerData: data,
      resourceLimits: { maxOldGenerationSizeMb: PROXY_HEAP_MAX_MB, maxYoungGenerationSizeMb: PROXY_YOUNG_MAX_MB },
    });
    worker.on('message', (message: ProxyToSupervisor) => {
      if (message.type === 'alive') this.#proxies[threadId]?.answered();
      else if (message.type === 'spans') this.#spans?.add(message.text);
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
    const data: ControlThreadData = { settings: this.#settings, memory: this.#memory, proxyPorts };
    const worker = new Worker(this.#code.thread('control-thread'), {
      name: 'control',
      workerData: data,
      transferList: proxyPorts.map(({ port }) => port),
      resourceLimits: {
        maxOldGenerationSizeMb: CONTROL_HEAP_MAX_MB,
        maxYoungGenerationSizeMb: this.#settings.witness ? WITNESS_YOUNG_MAX_MB : CONTROL_YOUNG_MAX_MB,
      },
    });
    worker.on('message', (message: ControlToSupervisor) => this.#onControl(message));
    return worker;
  }

  #onControl(message: ControlToSupervisor): void {
    switch (message.type) {
      case 'started':
        this.#wasUp = true;
        return this.#events.onStarted(message.apiUrl);
      case 'alive':
        this.#control.answered();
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
      case 'again':
        return void this.#startControlAgain();
    }
  }

  /** The proxy threads go on with what they have. */
  async #startControlAgain(): Promise<void> {
    if (this.#ending) return;
    await this.#control.stop(CONTROL_CLOSE_MS);
    if (!this.#ending) this.#control.start();
  }
}

/** Gives a proxy thread one end of a new channel; answers the other end. */
function connect(proxy: Worker): MessagePort {
  const { port1, port2 } = new MessageChannel();
  proxy.postMessage({ type: 'control-port', port: port1 }, [port1]);
  return port2;
}
