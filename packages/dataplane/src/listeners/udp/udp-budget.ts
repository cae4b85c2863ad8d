/**
 * The resources that all UDP listeners of a proxy thread share for their sockets to backends. Each socket takes a file
 * descriptor and an ephemeral port, so clients that use a new source port for each datagram would exhaust both.
 */
import { openFilesLimit } from '@flotilla/native';
import type { MemoryBudget } from '../../base/memory-budget.ts';
import { fileBudget } from '../../wire/file-budget.ts';
import {
  UDP_EVICTABLE_FILES_RATIO,
  UDP_EVICTABLE_MAX_COUNT,
  UDP_SOCKETS_FILES_RATIO,
  UDP_WAITING_MAX_BYTES,
} from '../limits.ts';
import type { ListenerEnvironment } from '../listener-environment.ts';
import { UdpResolver } from './udp-resolver.ts';

export interface Evictable {
  /** Closes the socket and releases it from the budget. */
  evict(): void;
}

const budgets = new WeakMap<ListenerEnvironment, UdpBudget>();

export function budgetOf(environment: ListenerEnvironment): UdpBudget {
  return budgets.getOrInsertComputed(environment, () => new UdpBudget(environment));
}

export class UdpBudget {
  /** The memory of the datagrams that wait for their sockets to connect. */
  waitingBytes = 0;
  readonly resolver: UdpResolver;
  readonly #memory: MemoryBudget;
  readonly #maxCount: number;
  readonly #evictableMaxCount: number;
  /** The least recently used comes first. */
  readonly #evictable = new Set<Evictable>();
  #count = 0;

  constructor({ admission, context }: ListenerEnvironment) {
    const files = openFilesLimit();
    this.#memory = context.memory;
    this.resolver = new UdpResolver(context.timers);
    this.#maxCount = admission.share(files * UDP_SOCKETS_FILES_RATIO);
    this.#evictableMaxCount = admission.share(Math.min(files * UDP_EVICTABLE_FILES_RATIO, UDP_EVICTABLE_MAX_COUNT));
  }

  get mayWait(): boolean {
    return this.waitingBytes < this.#memory.fit(UDP_WAITING_MAX_BYTES);
  }

  get isFull(): boolean {
    return this.#count >= this.#maxCount;
  }

  /** Evicts a socket if necessary, and returns whether another one may be opened. */
  makeRoom(): boolean {
    if (this.isFull || this.#evictable.size >= this.#evictableMaxCount) this.evictOldest();
    return !this.isFull;
  }

  /** Returns false if there is nothing to evict, or only `requester` and newer sockets. */
  evictOldest(requester?: Evictable): boolean {
    const [oldest] = this.#evictable;
    if (oldest === undefined || oldest === requester) return false;
    oldest.evict();
    return true;
  }

  acquire(): void {
    this.#count++;
    fileBudget.open.others++;
  }

  markUsed(socket: Evictable, isEvictable: boolean): void {
    this.#evictable.delete(socket);
    if (isEvictable) this.#evictable.add(socket);
  }

  release(socket: Evictable): void {
    this.#evictable.delete(socket);
    this.#count--;
    fileBudget.open.others--;
  }
}
