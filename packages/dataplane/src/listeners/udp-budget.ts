/**
 * The resources that all UDP listeners of a proxy thread share for their sockets to backends. Each socket takes a file
 * descriptor and an ephemeral port, so clients that use a new source port for each datagram would exhaust both.
 */
import dns from 'node:dns';
import { openFilesLimit } from '@flotilla/shared/runtime';
import type { Timers } from '../base/timers.ts';
import {
  UDP_EVICTABLE_FILES_RATIO,
  UDP_EVICTABLE_MAX_COUNT,
  UDP_LOOKUP_CACHE_MS,
  UDP_SOCKETS_FILES_RATIO,
} from './limits.ts';
import type { ListenerEnvironment } from './stream-listener.ts';

export interface Evictable {
  /** Closes the socket and releases it from the budget. */
  evict(): void;
}

const budgets = new WeakMap<ListenerEnvironment, UdpBudget>();

export function budgetOf(environment: ListenerEnvironment): UdpBudget {
  const budget = budgets.get(environment) ?? new UdpBudget(environment);
  budgets.set(environment, budget);
  return budget;
}

const lookUp = (host: string, family: 4 | 6): Promise<string | null> =>
  new Promise((resolve) => {
    dns.lookup(host, family, (error, address) => resolve(error === null ? address : null));
  });

export class UdpBudget {
  /** The memory of the datagrams that wait for their sockets to connect. */
  waitingBytes = 0;
  readonly #timers: Timers;
  readonly #maxCount: number;
  readonly #evictableMaxCount: number;
  /** The least recently used comes first. */
  readonly #evictable = new Set<Evictable>();
  readonly #lookups = new Map<string, Promise<string | null>>();
  #count = 0;

  constructor({ admission, context }: ListenerEnvironment) {
    const files = openFilesLimit();
    this.#timers = context.timers;
    this.#maxCount = admission.share(files * UDP_SOCKETS_FILES_RATIO);
    this.#evictableMaxCount = admission.share(Math.min(files * UDP_EVICTABLE_FILES_RATIO, UDP_EVICTABLE_MAX_COUNT));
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
  }

  markUsed(socket: Evictable, isEvictable: boolean): void {
    this.#evictable.delete(socket);
    if (isEvictable) this.#evictable.add(socket);
  }

  release(socket: Evictable): void {
    this.#evictable.delete(socket);
    this.#count--;
  }

  /** Resolves with an address of the host, preferably IPv4, or with null. */
  resolve(host: string): Promise<string | null> {
    const lookup = this.#lookups.get(host) ?? this.#lookUp(host);
    this.#lookups.set(host, lookup);
    return lookup;
  }

  async #lookUp(host: string): Promise<string | null> {
    const address = (await lookUp(host, 4)) ?? (await lookUp(host, 6));
    this.#timers.after(UDP_LOOKUP_CACHE_MS, () => this.#lookups.delete(host));
    return address;
  }
}
