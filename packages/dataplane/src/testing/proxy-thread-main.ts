/**
 * Entry point of a worker that runs proxy threads for tests, one after another. Adds fixed DNS entries and a way to
 * stall the event loop.
 */
import { flushCompileCache } from 'node:module';
import { parentPort } from 'node:worker_threads';
import type { MessagePort } from 'node:worker_threads';
import type { ProxyThreadData } from '@flotilla/shared';
import { forgetNames, resolveName } from '@flotilla/shared/testing';
import type { ShedThresholds } from '../thread/overload.ts';
import { runProxyThread } from '../thread/proxy-thread.ts';

/** Blocks each of the next `turns` event loop iterations for at least `ms`. */
export interface Stall {
  readonly turns: number;
  readonly ms: number;
}

/** The message that starts a proxy thread in the worker. */
export interface ThreadStart {
  readonly data: ProxyThreadData;
  readonly supervisor: MessagePort;
  readonly stalls: MessagePort;
  readonly shed: ShedThresholds | undefined;
  readonly names: Readonly<Record<string, readonly string[]>>;
  /** Whether the worker waits for the next start after this thread has stopped. Otherwise it exits. */
  readonly isReused: boolean;
}

const sleepCell = new Int32Array(new SharedArrayBuffer(4));

/** Blocks once per iteration, after socket I/O and before the timers of the next iteration. */
function stall({ turns, ms }: Stall): void {
  if (turns === 0) return;
  setImmediate(() => {
    Atomics.wait(sleepCell, 0, 0, ms);
    stall({ turns: turns - 1, ms });
  });
}

function block(gate: Int32Array): void {
  Atomics.store(gate, 0, 1);
  Atomics.wait(gate, 0, 1);
}

function start({ data, supervisor, stalls, shed, names, isReused }: ThreadStart): void {
  forgetNames();
  process.removeAllListeners('uncaughtException');
  for (const [name, addresses] of Object.entries(names)) resolveName(name, addresses);
  runProxyThread(data, supervisor, shed);
  // The thread logs uncaught errors and continues, but its logger is silent in tests, so report them to the test.
  process.on('uncaughtException', ({ stack }) =>
    stalls.postMessage(`unexpected error in the request path: ${stack}\n`),
  );
  stalls.on('message', (message: Stall | Int32Array) => ('turns' in message ? stall(message) : block(message))).unref();
  if (isReused) parentPort?.once('message', start);
}

// An idle worker is killed with its process, and would never save the code that it has compiled.
flushCompileCache();
parentPort?.once('message', start);
