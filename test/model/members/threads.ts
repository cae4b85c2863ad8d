/**
 * Simulated machines and threads. `simulateThreads` replaces the clocks, timers, randomness and workers of Node.js for
 * good, so that unchanged product code runs in virtual time. A callback belongs to the thread that registered it.
 */
import crypto from 'node:crypto';
import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import timers from 'node:timers/promises';
import workers from 'node:worker_threads';
import { syncBuiltinESMExports } from 'node:module';
import { drained, NodeLoop, type SimRandom, type World } from '@flotilla/simulator';

/** Not a number, so that the product cannot change the priority of a real thread. */
const TASK = 'simulated';

export interface Machine {
  readonly world: World;
  readonly random: SimRandom;
  readonly address: string;
  readonly threads: Thread[];
  /** The machines whose packets do not arrive here. */
  readonly drops: Set<Machine>;
  /** Added to the latency of the packets that the machine sends. */
  sendDelayMs: number;
  /** True if blocked threads are waiting for a CPU, rather than for something that may never happen. */
  isStarved: boolean;
}

export let current: Thread;

export class Thread {
  readonly machine: Machine;
  readonly loop: NodeLoop;

  constructor(machine: Machine) {
    const { world, random } = (this.machine = machine);
    const onUncaught = (error: unknown): never => {
      throw error;
    };
    this.loop = new NodeLoop({ world, rate: 1, wallOffsetMs: 0, latencyMs: () => random.exponential(0.2), onUncaught });
    machine.threads.push(this);
  }

  /** Runs code at once, even if the thread is blocked. */
  enter<T>(run: () => T): T {
    // oxlint-disable-next-line typescript/no-this-alias -- the replaced functions need to know which thread calls them
    current = this;
    return run();
  }

  post(run: () => unknown): void {
    this.loop.io(() => void this.enter(run));
  }
}

class Timer {
  cancel: () => void = () => undefined;

  constructor(run: () => void, delayMs: number, repeats: boolean) {
    const thread = current;
    const arm = (): void => {
      const handle = thread.loop.setTimer(thread.loop.nowMs() + Math.max(1, delayMs), () => {
        if (repeats) arm();
        thread.enter(run);
      });
      this.cancel = () => handle.cancel();
    };
    arm();
  }

  unref(): this {
    return this;
  }
}

let workersCount = 0;

/** Evaluates a new instance of the entry module. `main.ts` gives each instance its own `parentPort` and `workerData`. */
class Worker extends EventEmitter {
  readonly #thread = new Thread(current.machine);
  readonly #port = new EventEmitter();

  constructor(url: URL, { workerData }: { readonly workerData: unknown }) {
    super();
    const parent = current;
    const postMessage = (message: unknown): void => {
      const copy = structuredClone(message);
      parent.post(() => this.emit('message', copy));
    };
    // Virtual time stands still while the module is loaded.
    parent.machine.world.after(0, async () => {
      Object.assign(globalThis, {
        startingWorker: { workerData, parentPort: Object.assign(this.#port, { postMessage }) },
      });
      await this.#thread.enter(() => import(`${url.href}?worker=${++workersCount}`));
      await drained();
    });
  }

  postMessage(message: unknown): void {
    const copy = structuredClone(message);
    this.#thread.post(() => this.#port.emit('message', copy));
  }
}

export function simulateThreads(): void {
  const cancel = (timer: unknown): void => (timer instanceof Timer ? timer.cancel() : undefined);
  performance.now = () => current.loop.nowMs();
  process.hrtime.bigint = () => BigInt(Math.round(current.loop.nowMs() * 1e6));
  Date.now = () => current.loop.wallMs();
  Math.random = () => current.machine.random.fraction();
  Object.assign(globalThis, {
    setTimeout: (run: () => void, delayMs = 0) => new Timer(run, delayMs, false),
    setInterval: (run: () => void, everyMs: number) => new Timer(run, everyMs, true),
    setImmediate(run: () => void) {
      const thread = current;
      thread.loop.immediate(() => thread.enter(run));
    },
    clearTimeout: cancel,
    clearInterval: cancel,
  });
  Object.assign(timers, {
    setTimeout: (delayMs: number) => new Promise((resolve) => void setTimeout(resolve, delayMs)),
    setImmediate: () => new Promise((resolve) => void setImmediate(resolve)),
  });
  Object.assign(crypto, {
    randomBytes: (lengthBytes: number) => Buffer.from(current.machine.random.bytes(lengthBytes)),
    randomInt: (min: number, max: number) => min + current.machine.random.integer(max - min),
  });
  const { readFileSync, readlinkSync } = fs;
  const stat = (): string => `1 (node) ${current.machine.isStarved ? 'R' : 'S'}${' 0'.repeat(49)}`;
  Object.assign(fs, {
    readlinkSync: (path: string) => (path === '/proc/thread-self' ? TASK : readlinkSync(path)),
    readFileSync: (...args: Parameters<typeof readFileSync>) =>
      args[0] === `/proc/${TASK}/stat` ? stat() : readFileSync(...args),
  });
  Object.assign(workers, { Worker });
  syncBuiltinESMExports();
}
