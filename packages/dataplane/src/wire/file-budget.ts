/**
 * Divides the process's limit of open files. A reserve is left to the API, the log, Raft and health checks. Each proxy
 * thread gets an equal share of the rest, in which every client also holds room for one connection to a backend.
 * Idle connections to backends are closed before anything is refused.
 */
import { openFilesLimit } from '@flotilla/native';

const RESERVE_RATIO = 1 / 8;
const RESERVE_MIN_COUNT = 64;
/** What a node has open without traffic: the log's files, and the event loops and pipes of its threads. */
const IDLE_COUNT = { process: 48, proxyThread: 8 };
/** An operator can change the limit of a running process with prlimit(1). */
const LIMIT_CACHE_MS = 1_000;

/** Closes one idle connection of a pool and returns its wire, or returns undefined if the pool has none. */
export type IdleCloser = () => object | undefined;

export class FileBudget {
  threadCount = 1;
  /** The open descriptors of this thread. `others` are listening sockets, and UDP sockets to backends. */
  readonly open = { clients: 0, backends: 0, others: 0 };
  /** Has an entry for each pool that may have idle connections. */
  readonly idleClosers = new Set<IdleCloser>();
  readonly #backendWires = new WeakSet<object>();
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
    const { open } = this;
    const usable = this.#usableCount();
    const room = this.#shareOf(usable) - open.others - open.clients - 2;
    // Closing connections cannot help if the clients alone fill the share.
    if (open.clients > room) return false;
    if (descriptor >= usable && !this.#closeIdle()) return false;
    return this.#reduceBackendsTo(room);
  }

  admitsBackend(): boolean {
    const { clients, others } = this.open;
    return this.#reduceBackendsTo(Math.ceil(this.#shareOf(this.#usableCount())) - others - clients - 1);
  }

  backendOpened(wire: object): void {
    this.#backendWires.add(wire);
    this.open.backends++;
  }

  /** Stops counting the descriptor of a closed backend connection. It may be called twice for one connection. */
  backendClosed(wire: object): void {
    if (this.#backendWires.delete(wire)) this.open.backends--;
  }

  /** Returns false if too few connections are idle. */
  #reduceBackendsTo(maxCount: number): boolean {
    while (this.open.backends > maxCount) if (!this.#closeIdle()) return false;
    return true;
  }

  #closeIdle(): boolean {
    for (const close of this.idleClosers) {
      const wire = close();
      if (wire === undefined) continue;
      // The wire emits `close` only later, but its room is needed now.
      this.backendClosed(wire);
      return true;
    }
    return false;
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
