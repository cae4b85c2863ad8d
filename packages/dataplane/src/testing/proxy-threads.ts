/** Starts real proxy threads for tests. The test acts as both the supervisor and the control thread. */
import { MessageChannel, Worker } from 'node:worker_threads';
import type { MessagePort, ResourceLimits } from 'node:worker_threads';
import { BACKEND_SLOTS_MAX } from '@flotilla/shared';
import type { ControlToProxy, ProxyStats, ProxyToControl, RoutingSnapshot, SharedMemory } from '@flotilla/shared';
import { NodeLog, waitFor } from '@flotilla/shared/testing';
import type { ShedThresholds } from '../thread/overload.ts';
import type { Stall } from './proxy-thread-main.ts';

const INT32_BYTES = 4;

export class TestProxyThread {
  readonly worker: Worker;
  readonly received: ProxyToControl[] = [];
  #port: MessagePort;
  #collectId = 0;
  readonly #stalls: MessagePort;

  constructor(worker: Worker, stalls: MessagePort) {
    this.worker = worker;
    this.#stalls = stalls;
    this.#port = this.connectControl();
    const log = new NodeLog('proxy thread');
    stalls.on('message', (line: string) => log.append(line)).unref();
  }

  /** Simulates a restart of the control thread by attaching a new message port. */
  connectControl(): MessagePort {
    const { port1, port2 } = new MessageChannel();
    port1.on('message', (message: ProxyToControl) => this.received.push(message));
    port1.unref();
    this.worker.postMessage({ type: 'control-port', port: port2 }, [port2]);
    this.#port = port1;
    return port1;
  }

  /** Blocks the thread's event loop repeatedly to simulate overload. */
  stall(stall: Stall): void {
    this.#stalls.postMessage(stall);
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
    this.worker.on('message', ({ type, text }: { type: string; text: string }) => {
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
    readonly resourceLimits?: ResourceLimits;
    /** Host names that the threads can resolve, with their addresses. */
    readonly names?: Readonly<Record<string, readonly string[]>>;
    readonly shed?: ShedThresholds;
  } = {},
): TestProxyThreads {
  const count = options.count ?? 1;
  const memory: SharedMemory = {
    inFlight: new SharedArrayBuffer(BACKEND_SLOTS_MAX * INT32_BYTES),
    inFlightByThread: new SharedArrayBuffer(count * BACKEND_SLOTS_MAX * INT32_BYTES),
    connections: new SharedArrayBuffer(count * INT32_BYTES),
  };
  const threads = Array.from({ length: count }, (_, threadId) => {
    const { port1, port2 } = new MessageChannel();
    const workerData = {
      nodeId: 'n1',
      threadId,
      bindAddress: options.bindAddress ?? '127.0.0.1',
      portOffset: 0,
      memory,
      logLevel: 'silent',
      stalls: port2,
      shed: options.shed,
      names: options.names ?? {},
    };
    const { resourceLimits = {} } = options;
    const entry = new URL('proxy-thread-main.ts', import.meta.url);
    return new TestProxyThread(new Worker(entry, { workerData, resourceLimits, transferList: [port2] }), port1);
  });
  return {
    memory,
    threads,
    async apply(snapshot) {
      await Promise.all(threads.map((thread) => thread.apply(snapshot)));
    },
    async close() {
      await Promise.all(threads.map((thread) => thread.worker.terminate()));
    },
  };
}
