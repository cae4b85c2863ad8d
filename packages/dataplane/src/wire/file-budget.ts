/**
 * Divides the process's limit of open files. A reserve is left to the API, the log, Raft and health checks. Each proxy
 * thread gets an equal share of the rest, in which every client also holds room for one connection to a backend.
 */
import { openFilesLimit } from '@flotilla/native';

const RESERVE_RATIO = 1 / 8;
const RESERVE_MIN_COUNT = 64;
/** What a node has open without traffic: the log's files, and the event loops and pipes of its threads. */
const IDLE_COUNT = { process: 48, proxyThread: 8 };
/** An operator can change the limit of a running process with prlimit(1). */
const LIMIT_CACHE_MS = 1_000;

export class FileBudget {
  threadCount = 1;
  /** The open descriptors of this thread. `others` are listening sockets, and UDP sockets to backends. */
  readonly open = { clients: 0, backends: 0, others: 0 };
  readonly #readLimit: () => number;
  #limit = Infinity;
  #readMs = -Infinity;

  constructor(readLimit = openFilesLimit) {
    this.#readLimit = readLimit;
  }

  get limit(): number {
    const nowMs = performance.now();
    if (nowMs - this.#readMs < LIMIT_CACHE_MS) return this.#limit;
    this.#readMs = nowMs;
    const limit = this.#readLimit();
    // Reading the limit needs a descriptor, and returns Infinity without one.
    if (limit !== Infinity) this.#limit = limit;
    return this.#limit;
  }

  /**
   * Whether a client that was accepted with this descriptor may stay. The kernel assigns the lowest free number, so a
   * high one reveals the descriptors that are not counted here, such as those of static files.
   */
  admitsClient(descriptor: number): boolean {
    const { clients, backends, others } = this.open;
    const usable = this.#usableCount();
    return descriptor < usable && others + clients + Math.max(clients, backends) + 2 <= this.#shareOf(usable);
  }

  admitsBackend(): boolean {
    const { clients, backends, others } = this.open;
    return others + clients + backends < this.#shareOf(this.#usableCount());
  }

  #usableCount(): number {
    const { limit } = this;
    return Math.min(limit * (1 - RESERVE_RATIO), limit - RESERVE_MIN_COUNT);
  }

  #shareOf(usableCount: number): number {
    return (usableCount - IDLE_COUNT.process) / this.threadCount - IDLE_COUNT.proxyThread;
  }
}

/** The budget of this thread. */
export const fileBudget = new FileBudget();
