/**
 * Starts real proxy threads for tests. The test acts as both the supervisor and the control thread.
 *
 * Loading the data plane into a new worker costs more than most tests, so the worker of a stopped thread runs the next.
 */
import { randomUUID } from 'node:crypto';
import { MessageChannel, Worker } from 'node:worker_threads';
import type { MessagePort, ResourceLimits } from 'node:worker_threads';
import { allocateResources, releaseResources } from '@flotilla/native';
import { allocateClientCounts, BACKEND_SLOTS_MAX, UDP_SOCKET_SLOTS_COUNT } from '@flotilla/shared';
import type {
  ControlToProxy,
  ProxyIo,
  ProxyStats,
  ProxyToControl,
  RoutingSnapshot,
  SharedMemory,
} from '@flotilla/shared';
import { NodeLog, waitFor } from '@flotilla/shared/testing';
import type { ShedThresholds } from '../thread/overload.ts';
import { assertIo, TEST_IO } from './io.ts';
import type { Stall, ThreadStart } from './proxy-thread-main.ts';

const INT32_BYTES = 4;
const ENTRY = new URL('proxy-thread-main.ts', import.meta.url);

const idleWorkers: Worker[] = [];
const resourcesOf = new WeakMap<Worker, SharedArrayBuffer>();

function startWorker(resourceLimits: ResourceLimits): Worker {
  const worker = new Worker(ENTRY, { resourceLimits });
  const resources = allocateResources();
  resourcesOf.set(worker, resources);
  return worker.once('exit', () => releaseResources(resources));
}

export class TestProxyThread {
  readonly worker: Worker;
  readonly received: ProxyToControl[] = [];
  #port: MessagePort;
  #collectId = 0;
  readonly #supervisor: MessagePort;
  readonly #stalls: MessagePort;
  readonly #gate = new Int32Array(new SharedArrayBuffer(INT32_BYTES));
  readonly #stopped: Promise<void>;

  constructor(worker: Worker, supervisor: MessagePort, stalls: MessagePort) {
    this.worker = worker;
    this.#supervisor = supervisor;
    this.#stalls = stalls;
    // A port reports that it is closed only after its messages have been read.
    this.#stopped = new Promise((resolve) => void supervisor.on('message', () => {}).once('close', resolve));
    this.#port = this.connectControl();
    const log = new NodeLog('proxy thread');
    stalls.on('message', (line: string) => log.append(line)).unref();
  }

  /** Simulates a restart of the control thread by attaching a new message port. */
  connectControl(): MessagePort {
    const { port1, port2 } = new MessageChannel();
    port1.on('message', (message: ProxyToControl) => this.received.push(message));
    port1.unref();
    this.#supervisor.postMessage({ type: 'control-port', port: port2 }, [port2]);
    this.#port = port1;
    return port1;
  }

  /** Stops the thread as the supervisor would. Connections that remain at the deadline are destroyed. */
  stop(deadlineMs: number): Promise<void> {
    this.#supervisor.postMessage({ type: 'stop', deadlineMs });
    return this.#stopped;
  }

  /** Blocks the thread's event loop repeatedly to simulate overload. */
  stall(stall: Stall): void {
    this.#stalls.postMessage(stall);
  }

  /** Resolves once the thread is blocked, which it stays until `unblock`. */
  async block(): Promise<void> {
    this.#stalls.postMessage(this.#gate);
    await waitFor('the thread to block', () => Atomics.load(this.#gate, 0) === 1);
  }

  unblock(): void {
    Atomics.store(this.#gate, 0, 0);
    Atomics.notify(this.#gate, 0);
  }

  disconnectControl(): void {
    this.#port.close();
  }

  send(message: ControlToProxy): void {
    this.#port.postMessage(message);
  }

  /** Sends a delta, which applies to every request that starts after this call. The thread must have sent `hello`. */
  delta(delta: Omit<Extract<ControlToProxy, { type: 'delta' }>, 'type'>): void {
    const posted = this.of('hello').at(-1)?.posted;
    if (posted === undefined) throw new Error('the thread has not sent hello yet');
    this.send({ type: 'delta', ...delta });
    Atomics.add(new Int32Array(posted), 0, 1);
  }

  /** Sends a snapshot and waits until the thread has applied it. */
  async apply(snapshot: RoutingSnapshot): Promise<void> {
    this.send({ type: 'snapshot', snapshot });
    await this.active(snapshot.index);
  }

  async active(index: number): Promise<void> {
    await waitFor(`active ${index}`, () => this.of('active').some((message) => message.index >= index));
  }

  of<T extends ProxyToControl['type']>(type: T): Extract<ProxyToControl, { type: T }>[] {
    return this.received.filter((message): message is Extract<ProxyToControl, { type: T }> => message.type === type);
  }

  /** Returns a live array of the access log entries that the thread emits from now on. */
  collectAccessLog(): Record<string, unknown>[] {
    const entries: Record<string, unknown>[] = [];
    this.#supervisor.on('message', ({ type, text }: { type: string; text: string }) => {
      if (type !== 'access-log') return;
      for (const line of text.trimEnd().split('\n'))
        entries.push((JSON.parse(line) as { access: Record<string, unknown> }).access);
    });
    return entries;
  }

  async stats(): Promise<ProxyStats> {
    const id = ++this.#collectId;
    this.send({ type: 'collect', id });
    const reply = await waitFor('stats', () => this.of('stats').find((message) => message.id === id));
    return reply.stats;
  }
}

export interface TestProxyThreads {
  readonly memory: SharedMemory;
  readonly threads: readonly TestProxyThread[];
  apply(snapshot: RoutingSnapshot): Promise<void>;
  close(): Promise<void>;
}

export function startProxyThreads(
  options: {
    readonly count?: number;
    readonly bindAddress?: string;
    /** If set, the threads get new workers with these limits, which end with them. */
    readonly ownWorkers?: ResourceLimits;
    /** Host names that the threads can resolve, with their addresses. */
    readonly names?: Readonly<Record<string, readonly string[]>>;
    readonly shed?: ShedThresholds;
    readonly io?: ProxyIo;
    readonly socketDirs?: readonly string[];
  } = {},
): TestProxyThreads {
  const count = options.count ?? 1;
  const memory: SharedMemory = {
    inFlight: new SharedArrayBuffer(BACKEND_SLOTS_MAX * INT32_BYTES),
    inFlightByThread: new SharedArrayBuffer(count * BACKEND_SLOTS_MAX * INT32_BYTES),
    connections: new SharedArrayBuffer(count * INT32_BYTES),
    clientCounts: allocateClientCounts(count),
    udpSockets: new SharedArrayBuffer(count * UDP_SOCKET_SLOTS_COUNT),
  };
  const { bindAddress = '127.0.0.1', ownWorkers, shed, names = {}, io: wanted = TEST_IO } = options;
  const isReused = ownWorkers === undefined;
  const threads = Array.from({ length: count }, (_, threadId) => {
    const worker = (isReused ? idleWorkers.pop() : null) ?? startWorker(ownWorkers ?? {});
    const io = { wanted, resources: resourcesOf.get(worker) as SharedArrayBuffer };
    const [supervisor, stalls] = [new MessageChannel(), new MessageChannel()];
    const data = { nodeId: 'n1', threadId, bindAddress, portOffset: 0, memory, io, logLevel: 'silent' } as const;
    const start: ThreadStart = {
      data: { ...data, socketDirs: options.socketDirs ?? [] },
      supervisor: supervisor.port2,
      stalls: stalls.port2,
      shed,
      names,
      isReused,
    };
    worker.postMessage(start, [start.supervisor, start.stalls]);
    return new TestProxyThread(worker, supervisor.port1, stalls.port1);
  });
  const secrets = [{ secret: randomUUID(), createdMs: Date.now() }];
  for (const thread of threads) thread.send({ type: 'ticket-secrets', secrets });
  const release = async (thread: TestProxyThread): Promise<void> => {
    if (!isReused) return void (await thread.worker.terminate());
    await thread.stop(0);
    thread.worker.unref();
    idleWorkers.push(thread.worker);
  };
  let closed: Promise<unknown> | undefined;
  return {
    memory,
    threads,
    async apply(snapshot) {
      await Promise.all(threads.map((thread) => thread.apply(snapshot)));
      for (const thread of threads) assertIo(wanted, thread.of('hello').at(-1)?.io);
    },
    async close() {
      await (closed ??= Promise.all(threads.map(release)));
    },
  };
}
