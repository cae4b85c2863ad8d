/** Entry point of a proxy thread in tests. Adds fixed DNS entries and a way to stall the event loop. */
import { parentPort, workerData } from 'node:worker_threads';
import type { MessagePort } from 'node:worker_threads';
import type { ProxyThreadData } from '@flotilla/shared';
import { resolveName } from '@flotilla/shared/testing';
import type { ShedThresholds } from '../thread/overload.ts';
import { runProxyThread } from '../thread/proxy-thread.ts';

/** Blocks each of the next `turns` event loop iterations for at least `ms`. */
export interface Stall {
  readonly turns: number;
  readonly ms: number;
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

if (parentPort !== null) {
  const data = workerData as ProxyThreadData & {
    readonly stalls: MessagePort;
    readonly shed: ShedThresholds | undefined;
    readonly names: Readonly<Record<string, string[]>>;
  };
  for (const [name, addresses] of Object.entries(data.names)) resolveName(name, addresses);
  runProxyThread(data, parentPort, data.shed);
  // The thread logs uncaught errors and continues, but its logger is silent in tests, so report them to the test.
  process.on('uncaughtException', ({ stack }) =>
    data.stalls.postMessage(`unexpected error in the request path: ${stack}\n`),
  );
  data.stalls.on('message', stall);
  data.stalls.unref();
}
