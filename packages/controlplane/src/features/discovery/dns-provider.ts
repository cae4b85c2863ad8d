/**
 * The DNS provider: resolves the name of each pool when its last answer expires. Lookups run in the background. If one
 * fails, the provider reports the error instead of backends.
 */
import { EventEmitter, on } from 'node:events';
import type { DiscoverConfig } from '@flotilla/shared/schema';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { backendKey, type PoolRow, TEXT_MAX_CHARS } from '../../state-machine/index.ts';
import { readDiscover } from '../configuration/state/index.ts';
import type { Provider, Update } from '../providers/index.ts';
import { type DnsResult, storedResult } from './dns-store.ts';
import type { FailureReport } from './failure-reports.ts';
import { KnownBackends } from './known-backends.ts';
import {
  FAILURE_LOOKUP_PAUSE_MS,
  LOOKUP_OVERDUE_MS,
  LOOKUPS_CONCURRENT_MAX,
  NAME_ERROR_AFTER_MS,
  DOCKER_LOOKUP_PAUSE_MS,
} from './limits.ts';
import { type Answer, lookUp, NoAddressesError } from './lookup.ts';
import { failingAddresses, isReusable, isUp } from './reuse.ts';
import { discoverySource, hasDiscovered } from './state/discovery.ts';

/** The lookup state of one pool. It is discarded when the term or the pool's DNS query changes. */
interface TrackedPool {
  readonly pool: string;
  readonly source: string;
  readonly known: KnownBackends;
  /** The stored pool and its parsed `discover` setting. */
  row: PoolRow;
  discover: DiscoverConfig;
  dueMs: number;
  isBusy: boolean;
  /** True if the last addresses were those of Docker's containers. */
  isDocker?: boolean;
  /** True if an address has failed since the last lookup began. */
  hasFailure: boolean;
  /** When such failures have last caused a lookup. */
  hurriedMs: number;
  /** When the current series of failed or partial lookups began, or null if the last lookup succeeded in full. */
  failingSinceMs: number | null;
}

export class DnsProvider implements Provider<DnsResult> {
  readonly #host: Pick<ClusterHost, 'state'>;
  readonly #updates = new EventEmitter();
  readonly #tracked = new Map<string, TrackedPool>();
  /** The pools whose lookup is due, most overdue first. */
  #queue: TrackedPool[] = [];
  #lookups = 0;
  /** The configuration revision at which the pools were last scanned for DNS discovery. */
  #revision = -1;
  #poolsDigest = '';
  #signal = AbortSignal.abort();

  constructor(host: Pick<ClusterHost, 'state'>) {
    this.#host = host;
  }

  async *watch(signal: AbortSignal): AsyncIterable<Update<DnsResult>> {
    const updates = on(this.#updates, 'update', { signal });
    this.#signal = signal;
    // Another leader may have changed the discovered backends in the meantime.
    this.#tracked.clear();
    this.#revision = -1;
    // The configuration decides which pools exist, so an empty list removes no backends.
    this.#emit({ type: 'complete', resources: [] });
    this.poll();
    for await (const [update] of updates) yield update as Update<DnsResult>;
  }

  /** Starts the lookups that are due. Call it periodically, and when the configuration has changed. */
  poll(nowMs = performance.now()): void {
    if (this.#signal.aborted) return;
    const { state } = this.#host;
    if (state.meta.revision !== this.#revision) {
      for (const name of this.#tracked.keys()) if (!state.pools.has(name)) this.#forget(name);
      // If the pools are the same, none can have gained a `discover`.
      const digest = `${state.pools.lo}.${state.pools.hi}`;
      const isSame = digest === this.#poolsDigest && this.#revision >= 0;
      for (const name of (isSame ? this.#tracked : state.pools).keys())
        this.#track(state.pools.get(name) as PoolRow, nowMs);
      this.#poolsDigest = digest;
    }
    this.#revision = state.meta.revision;
    for (const tracked of this.#tracked.values()) {
      if (tracked.hasFailure && !tracked.isBusy && nowMs - tracked.hurriedMs >= FAILURE_LOOKUP_PAUSE_MS) {
        tracked.hurriedMs = nowMs;
        tracked.dueMs = Math.min(tracked.dueMs, nowMs);
      }
      if (nowMs - tracked.dueMs > LOOKUP_OVERDUE_MS) this.#reportOverdue(tracked);
    }
    this.#queue = [...this.#tracked.values()]
      .filter(({ isBusy, dueMs }) => !isBusy && dueMs <= nowMs)
      .toSorted((a, b) => a.dueMs - b.dueMs);
    this.#startNext();
  }

  /** Takes a single failed connection or check of any node. The backend may have lost its address, so a lookup follows. */
  noteFailure({ pool, id, isRefused }: FailureReport): void {
    const tracked = this.#tracked.get(pool);
    const address = this.#host.state.backends.get(backendKey(pool, id))?.config.address;
    if (tracked === undefined || address === undefined) return;
    if (isRefused) tracked.known.noteRefused(address, performance.now());
    if (tracked.hasFailure) return;
    tracked.hasFailure = true;
    this.poll();
  }

  #track(row: PoolRow, nowMs: number): void {
    const { name } = row;
    const previous = this.#tracked.get(name);
    if (previous?.row === row) return;
    const discover = readDiscover(row);
    if (discover === null) {
      this.#forget(name);
      return;
    }
    const source = discoverySource(discover);
    if (previous?.source === source) {
      Object.assign(previous, { row, discover, dueMs: Math.min(previous.dueMs, nowMs) });
      return;
    }
    const { items, absenceMs } = storedResult(this.#host.state, name, source);
    const known = new KnownBackends(items, absenceMs, (address) => isUp(this.#host.state, name, address));
    const fresh = { pool: name, source, known, row, discover, dueMs: nowMs, isBusy: false, failingSinceMs: null };
    this.#tracked.set(name, { ...fresh, hasFailure: false, hurriedMs: -Infinity });
  }

  #forget(pool: string): void {
    if (this.#tracked.delete(pool))
      this.#emit({ type: 'changed', resources: [], removed: [{ kind: 'endpoints', name: pool }] });
  }

  #startNext(): void {
    while (this.#lookups < LOOKUPS_CONCURRENT_MAX && !this.#signal.aborted) {
      const tracked = this.#queue.shift();
      if (tracked === undefined) return;
      if (tracked.isBusy) continue;
      tracked.isBusy = true;
      this.#lookups++;
      void this.#refresh(tracked).finally(() => {
        tracked.isBusy = false;
        this.#lookups--;
        this.#startNext();
      });
    }
  }

  async #refresh(tracked: TrackedPool): Promise<void> {
    const { pool, discover, row, known } = tracked;
    tracked.hasFailure = false;
    const answer = await lookUp(discover).catch((error: unknown) => error as Error);
    // Discard the result if the term or the pool has changed. The pool is then looked up again.
    if (this.#tracked.get(pool) !== tracked || tracked.row !== row) return;
    const failing = failingAddresses(this.#host.state, pool);
    for (const [address, isDown] of failing) known.noteFailedCheck(address, isDown);
    if (answer instanceof Error) this.#reportFailure(tracked, answer);
    else this.#reportAnswer(tracked, answer);
    const hasAnswer = !(answer instanceof Error);
    const isTrusted =
      hasAnswer && !known.hasMissing && failing.size === 0 && !answer.items.some(({ address }) => isReusable(address));
    const pauseMs = Math.min(Math.max(isTrusted ? answer.ttlMs : 0, discover.refreshMinMs), discover.refreshMaxMs);
    // Docker can pass an address on within a second, in which no connection may fail. Its server is on this machine.
    const isUrgent = hasAnswer && answer.isDocker === true;
    tracked.dueMs = performance.now() + (isUrgent ? DOCKER_LOOKUP_PAUSE_MS : pauseMs);
    // The next regular poll may be a second away.
    if (isUrgent) setTimeout(() => this.poll(), DOCKER_LOOKUP_PAUSE_MS + 1).unref();
  }

  #reportAnswer(tracked: TrackedPool, answer: Answer): void {
    const { name, type, maxBackends, refreshMaxMs } = tracked.discover;
    if (answer.items.length > 0) tracked.isDocker = answer.isDocker === true;
    const limits = { maxBackends, removeAfterMs: tracked.isDocker ? 0 : tracked.discover.removeAfterMs };
    // The TTL of SRV records is unknown.
    const ttlMs = type === 'srv' ? refreshMaxMs : answer.ttlMs;
    const { items, ignoredCount } = tracked.known.applyAnswer({ ...answer, ttlMs }, performance.now(), limits);
    const errors: string[] = [];
    if (answer.problem === '') tracked.failingSinceMs = null;
    else if (this.#noteLookupFailure(tracked)) errors.push(`${name} resolves only in part: ${answer.problem}`);
    if (ignoredCount > 0)
      errors.push(`${name} has ${ignoredCount} more addresses than maxBackends allows, which is ${maxBackends}`);
    if (tracked.known.overdueCount > 0)
      errors.push(`addresses that ${name} has dropped stay in use, because fewer than half of its current ones are up`);
    this.#report(tracked, items, errors.join('; '));
  }

  #reportFailure(tracked: TrackedPool, error: Error): void {
    const { pool, source, known } = tracked;
    const { state } = this.#host;
    if (error instanceof NoAddressesError)
      known.dropUnlisted(tracked.isDocker === true, tracked.discover.removeAfterMs);
    else known.dropStopped();
    // The backends of a previous name stay until the new one resolves.
    const isChanged = state.discoveries.get(pool)?.source === source && !hasDiscovered(state, pool, known.items);
    const items = isChanged ? known.items : null;
    if (this.#noteLookupFailure(tracked) || isChanged)
      this.#report(tracked, items, `${tracked.discover.name} has no answer: ${error.message}`);
  }

  /** Timeouts add up if there are many targets or pools. A stored error is more specific, so it is not replaced. */
  #reportOverdue(tracked: TrackedPool): void {
    if (this.#host.state.discoveries.get(tracked.pool)?.fault) return;
    const reason = `the lookup takes more than ${LOOKUP_OVERDUE_MS / 1_000} s`;
    this.#report(tracked, null, `${tracked.discover.name} has no answer: ${reason}`);
  }

  /**
   * Returns whether to report a failure. If the pool is up to date, the failure must persist first, so that one lost
   * datagram causes no log entry.
   */
  #noteLookupFailure(tracked: TrackedPool): boolean {
    const nowMs = performance.now();
    tracked.failingSinceMs ??= nowMs;
    const stored = this.#host.state.discoveries.get(tracked.pool);
    const isUpToDate = stored?.source === tracked.source && stored.fault === '';
    return !isUpToDate || nowMs - tracked.failingSinceMs >= NAME_ERROR_AFTER_MS;
  }

  #report({ pool, source, known }: TrackedPool, items: DnsResult['items'], text: string): void {
    const error = text.slice(0, TEXT_MAX_CHARS);
    const result = { kind: 'endpoints', name: pool, source, items, absenceMs: known.absenceMs, error } as const;
    this.#emit({ type: 'changed', resources: [result], removed: [] });
  }

  #emit(update: Update<DnsResult>): void {
    this.#updates.emit('update', update);
  }
}
