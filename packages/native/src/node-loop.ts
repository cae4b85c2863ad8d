/**
 * Lets a callback wait in place of the event loop of Node.js, and tells it when that loop has work of its own.
 *
 * If Node.js waited for our epoll instance, each wake-up would take three system calls instead of one, and a call into
 * JavaScript. So the roles are swapped, as libuv's manual describes for embedding: our instance watches the loop's
 * descriptor. Node.js itself never blocks, because an eventfd is readable whenever it has control.
 */
import { requireFunctions } from './libc.ts';
import { type ReadableWatch, watchReadable } from './readable-watch.ts';
import { ADDRESS, Region } from './region.ts';
import { checked, libc } from './tcp-socket.ts';

const NONBLOCK_CLOEXEC = 0o2004000;
const COUNTER_BYTES = 8;

/** A thread can have only one, since two would keep waking each other. It lives as long as its thread. */
export class NodeLoop {
  readonly #uv = requireFunctions({
    eventfd: { arguments: ['uint32', 'int32'], return: 'int32' },
    uv_backend_fd: { arguments: [ADDRESS], return: 'int32' },
    uv_backend_timeout: { arguments: [ADDRESS], return: 'int32' },
    uv_update_time: { arguments: [ADDRESS] },
  });
  readonly #loop = process.getBuiltinModule('node:ffi').getCurrentEventLoop();
  readonly #runTicks = (process as unknown as { _tickCallback: () => void })._tickCallback;
  readonly #counter = new Region(COUNTER_BYTES);
  /** Readable if the loop has I/O events. */
  readonly fd = this.#uv.uv_backend_fd(this.#loop);
  readonly watch: ReadableWatch;

  /** `wait` is called in each iteration of the loop. It must return once `fd` is readable or its timeout has passed. */
  constructor(wait: () => void) {
    const counter = this.#counter.at(0, COUNTER_BYTES);
    this.watch = watchReadable(checked(this.#uv.eventfd(1, NONBLOCK_CLOEXEC), 'eventfd'), () => {
      // This reads the value 1, which is written back afterwards.
      libc().read(this.watch.fd, counter, BigInt(COUNTER_BYTES));
      try {
        wait();
      } finally {
        libc().write(this.watch.fd, counter, BigInt(COUNTER_BYTES));
      }
    });
  }

  /** Runs pending promise callbacks and those of `process.nextTick`, as Node.js does after each event. */
  runTicks(): void {
    this.#runTicks();
  }

  /** Returns the time until the loop's next timer, -1 if it has none, and 0 if it has work now or wants to end. */
  timeoutMs(): number {
    this.#uv.uv_update_time(this.#loop);
    return this.#uv.uv_backend_timeout(this.#loop);
  }
}
