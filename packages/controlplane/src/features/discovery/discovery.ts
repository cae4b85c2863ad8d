/**
 * Leader task for DNS discovery: resolves the name of each pool when its last answer expires, and proposes any changes.
 * Lookups run in the background. If one fails, the backends stay unchanged and the error is committed to the log.
 */
import { errorText } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { DiscoverConfig } from '@flotilla/shared/schema';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { lookupsConcurrentMax, nameErrorAfterMs } from '../../limits.ts';
import {
  backendKey,
  clusterLevel,
  commandLevel,
  type DiscoveredItem,
  discoveredId,
  discoverySource,
  type PoolRow,
  readDiscover,
  type ReadonlyState,
} from '../../state-machine/index.ts';
import { KnownBackends } from './known-backends.ts';
import { type Answer, lookUp } from './lookup.ts';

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
  /** When the current series of failed lookups began, or null if the last lookup succeeded. */
  failingSinceMs: number | null;
}

export class Discovery {
  readonly #host: ClusterHost;
  readonly #log: Logger;
  readonly #tracked = new Map<string, TrackedPool>();
  /** The pools whose lookup is due, most overdue first. */
  #queue: TrackedPool[] = [];
  #term = 0;
  #lookups = 0;
  /** The configuration revision at which the pools were last scanned for DNS discovery. */
  #revision = -1;

  constructor(host: ClusterHost, log: Logger) {
    this.#host = host;
    this.#log = log;
  }

  /** Starts the lookups that are due. Called periodically while this node is the leader. */
  run(): void {
    const { state } = this.#host;
    if (clusterLevel(state) < commandLevel('discovery.put')) return;
    const { term } = this.#host.status();
    // Another leader may have changed the discovered backends in the meantime.
    if (term !== this.#term) this.#tracked.clear();
    if (term !== this.#term || state.meta.revision !== this.#revision) {
      for (const name of this.#tracked.keys()) if (!state.pools.has(name)) this.#tracked.delete(name);
      for (const [, row] of state.pools.entries()) this.#track(row);
    }
    this.#term = term;
    this.#revision = state.meta.revision;
    const nowMs = performance.now();
    this.#queue = [...this.#tracked.values()]
      .filter(({ isBusy, dueMs }) => !isBusy && dueMs <= nowMs)
      .toSorted((a, b) => a.dueMs - b.dueMs);
    this.#startNext();
  }

  #track(row: PoolRow): void {
    const { name } = row;
    const previous = this.#tracked.get(name);
    if (previous?.row === row) return;
    const discover = readDiscover(row);
    if (discover === null) {
      this.#tracked.delete(name);
      return;
    }
    const source = discoverySource(discover);
    if (previous?.source === source) {
      Object.assign(previous, { row, discover, dueMs: 0 });
      return;
    }
    const known = new KnownBackends(presentItems(this.#host.state, name, source));
    const fresh = { pool: name, source, known, row, discover, dueMs: 0, isBusy: false, failingSinceMs: null };
    this.#tracked.set(name, fresh);
  }

  #startNext(): void {
    while (this.#lookups < lookupsConcurrentMax) {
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
    const { pool, discover, row } = tracked;
    const { refreshMinMs, refreshMaxMs } = discover;
    const isCurrent = () => this.#tracked.get(pool) === tracked && tracked.row === row;
    let ttlMs = 0;
    try {
      const answer = await lookUp(discover).catch((error: unknown) => error as NodeJS.ErrnoException);
      // Discard the result if leadership was lost or the pool has changed. A changed pool is looked up again.
      if (!isCurrent() || this.#host.status().role !== 'leader') return;
      if (answer instanceof Error)
        await this.#reportFailure(tracked, `${discover.name} has no answer: ${lookupErrorText(answer)}`);
      else {
        ttlMs = answer.ttlMs;
        await this.#applyAnswer(tracked, answer);
      }
    } catch (error) {
      this.#log.debug({ pool, reason: errorText(error) }, 'cannot commit the backends discovered by DNS yet');
    } finally {
      if (isCurrent()) tracked.dueMs = performance.now() + Math.min(Math.max(ttlMs, refreshMinMs), refreshMaxMs);
    }
  }

  async #applyAnswer(tracked: TrackedPool, answer: Answer): Promise<void> {
    const { pool, source, discover, row } = tracked;
    const { state } = this.#host;
    const { items, ignoredCount } = tracked.known.applyAnswer(answer, performance.now(), discover);
    const wanted = items.filter(({ address }) => !row.backends.includes(discoveredId(address) ?? ''));
    const errorMessage =
      ignoredCount === 0
        ? ''
        : `${discover.name} has ${ignoredCount} more addresses than maxBackends allows, which is ${discover.maxBackends}`;
    const previous = state.discoveries.get(pool);
    const isSame = asText(presentItems(state, pool, source)) === asText(wanted);
    if (previous?.source !== source || previous.fault !== errorMessage || !isSame) {
      try {
        await this.#host.proposeOwn({ type: 'discovery.put', pool, source, items: wanted, fault: errorMessage });
      } catch (error) {
        // A conflict usually means that the cluster-wide backend limit is exceeded. A retry will not fix that, so
        // report it.
        if ((error as { code?: string }).code !== 'CONFLICT') throw error;
        return this.#reportFailure(tracked, errorText(error));
      }
      if (!isSame) this.#log.info({ pool, backends: wanted.length }, 'the backends discovered by DNS have changed');
    }
    tracked.failingSinceMs = null;
  }

  /**
   * Commits a lookup error. If the pool already has a result, the error must persist first, so that one lost datagram
   * causes no log entry.
   */
  async #reportFailure(tracked: TrackedPool, errorMessage: string): Promise<void> {
    const { pool, source } = tracked;
    const nowMs = performance.now();
    tracked.failingSinceMs ??= nowMs;
    const row = this.#host.state.discoveries.get(pool);
    if (row !== undefined && nowMs - tracked.failingSinceMs < nameErrorAfterMs) return;
    if (row?.fault === errorMessage) return;
    await this.#host.proposeOwn({ type: 'discovery.put', pool, source, fault: errorMessage });
    this.#log.warn(
      { pool, reason: errorMessage },
      'cannot update the backends discovered by DNS; keeping the current ones',
    );
  }
}

const LOOKUP_ERRORS: Readonly<Record<string, string>> = {
  ENOTFOUND: 'the name does not exist',
  ENODATA: 'the name has no addresses',
  ETIMEOUT: 'no DNS server answers',
  ECONNREFUSED: 'the DNS servers refuse connections',
  ESERVFAIL: 'the DNS server failed',
  EREFUSED: 'the DNS server refuses to answer',
};

function lookupErrorText({ code = '' }: NodeJS.ErrnoException): string {
  const text = LOOKUP_ERRORS[code] ?? 'the lookup failed';
  return code === '' ? text : `${text} (${code})`;
}

/** Returns the pool's stored backends, or an empty list if they came from a different DNS query. */
function presentItems(state: ReadonlyState, pool: string, source: string): DiscoveredItem[] {
  const row = state.discoveries.get(pool);
  if (row?.source !== source) return [];
  return row.backends.flatMap((id) => {
    const { config, discovered } = state.backends.get(backendKey(pool, id)) ?? {};
    if (config === undefined || discovered === undefined) return [];
    return [{ address: config.address, priority: discovered.priority, weight: discovered.weight }];
  });
}

function asText(items: readonly DiscoveredItem[]): string {
  return items
    .map(({ address, priority, weight }) => `${address} ${priority} ${weight}`)
    .toSorted()
    .join();
}
