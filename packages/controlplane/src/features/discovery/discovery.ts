/**
 * Leader's duty: asks for the names that stand for backends, each when its last answer is over, and proposes what has changed. Nobody
 * waits for an answer. Without one the backends stay as they are, and the log says why.
 */
import { errorText } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { DiscoverConfig } from '@flotilla/shared/schema';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { lookupsConcurrentMax, nameFaultAfterMs } from '../../limits.ts';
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

/** One pool whose name is followed, for as long as this node leads and the pool asks for the same. */
interface Followed {
  readonly pool: string;
  readonly source: string;
  readonly known: KnownBackends;
  /** Of the configuration, and what was read from it. */
  row: PoolRow;
  discover: DiscoverConfig;
  dueMs: number;
  isBusy: boolean;
  /** When the first of the lookups failed that had no answer since; null: the last one had one. */
  failingSinceMs: number | null;
}

export class Discovery {
  readonly #host: ClusterHost;
  readonly #log: Logger;
  readonly #followed = new Map<string, Followed>();
  /** Due, the longest first. */
  #queue: Followed[] = [];
  #term = 0;
  #lookups = 0;
  /** The configuration revision at which the pools were last scanned for DNS discovery. */
  #revision = -1;

  constructor(host: ClusterHost, log: Logger) {
    this.#host = host;
    this.#log = log;
  }

  /** Called again and again while this node leads. Starts the lookups that are due. */
  run(): void {
    const { state } = this.#host;
    if (clusterLevel(state) < commandLevel('discovery.put')) return;
    const { term } = this.#host.status();
    // Another leader may have found other backends meanwhile.
    if (term !== this.#term) this.#followed.clear();
    if (term !== this.#term || state.meta.revision !== this.#revision) {
      for (const name of this.#followed.keys()) if (!state.pools.has(name)) this.#followed.delete(name);
      for (const [, row] of state.pools.entries()) this.#follow(row);
    }
    this.#term = term;
    this.#revision = state.meta.revision;
    const nowMs = performance.now();
    this.#queue = [...this.#followed.values()]
      .filter(({ isBusy, dueMs }) => !isBusy && dueMs <= nowMs)
      .toSorted((a, b) => a.dueMs - b.dueMs);
    this.#startNext();
  }

  #follow(row: PoolRow): void {
    const { name } = row;
    const former = this.#followed.get(name);
    if (former?.row === row) return;
    const discover = readDiscover(row);
    if (discover === null) {
      this.#followed.delete(name);
      return;
    }
    const source = discoverySource(discover);
    if (former?.source === source) {
      Object.assign(former, { row, discover, dueMs: 0 });
      return;
    }
    const known = new KnownBackends(presentItems(this.#host.state, name, source));
    const fresh = { pool: name, source, known, row, discover, dueMs: 0, isBusy: false, failingSinceMs: null };
    this.#followed.set(name, fresh);
  }

  #startNext(): void {
    while (this.#lookups < lookupsConcurrentMax) {
      const followed = this.#queue.shift();
      if (followed === undefined) return;
      if (followed.isBusy) continue;
      followed.isBusy = true;
      this.#lookups++;
      void this.#refresh(followed).finally(() => {
        followed.isBusy = false;
        this.#lookups--;
        this.#startNext();
      });
    }
  }

  async #refresh(followed: Followed): Promise<void> {
    const { pool, discover, row } = followed;
    const { refreshMinMs, refreshMaxMs } = discover;
    const isCurrent = () => this.#followed.get(pool) === followed && followed.row === row;
    let ttlMs = 0;
    try {
      const answer = await lookUp(discover).catch((error: unknown) => error as NodeJS.ErrnoException);
      // Not the leader any more, or the pool was changed: it is asked anew.
      if (!isCurrent() || this.#host.status().role !== 'leader') return;
      if (answer instanceof Error) await this.#failed(followed, `${discover.name} has no answer: ${faultText(answer)}`);
      else {
        ttlMs = answer.ttlMs;
        await this.#answered(followed, answer);
      }
    } catch (error) {
      this.#log.debug({ pool, reason: errorText(error) }, 'cannot store the backends of a DNS name yet');
    } finally {
      if (isCurrent()) followed.dueMs = performance.now() + Math.min(Math.max(ttlMs, refreshMinMs), refreshMaxMs);
    }
  }

  async #answered(followed: Followed, answer: Answer): Promise<void> {
    const { pool, source, discover, row } = followed;
    const { state } = this.#host;
    const { items, ignoredCount } = followed.known.take(answer, performance.now(), discover);
    const wanted = items.filter(({ address }) => !row.backends.includes(discoveredId(address) ?? ''));
    const fault =
      ignoredCount === 0
        ? ''
        : `${discover.name} has ${ignoredCount} more addresses than maxBackends allows, which is ${discover.maxBackends}`;
    const former = state.discoveries.get(pool);
    const isSame = asText(presentItems(state, pool, source)) === asText(wanted);
    if (former?.source !== source || former.fault !== fault || !isSame) {
      try {
        await this.#host.proposeOwn({ type: 'discovery.put', pool, source, items: wanted, fault });
      } catch (error) {
        // There are too many: that does not pass by itself.
        if ((error as { code?: string }).code !== 'CONFLICT') throw error;
        return this.#failed(followed, errorText(error));
      }
      if (!isSame) this.#log.info({ pool, backends: wanted.length }, 'backends found by DNS have changed');
    }
    followed.failingSinceMs = null;
  }

  /** One lost datagram is not worth an entry of the log. */
  async #failed(followed: Followed, fault: string): Promise<void> {
    const { pool, source } = followed;
    const nowMs = performance.now();
    followed.failingSinceMs ??= nowMs;
    const row = this.#host.state.discoveries.get(pool);
    if (row !== undefined && nowMs - followed.failingSinceMs < nameFaultAfterMs) return;
    if (row?.fault === fault) return;
    await this.#host.proposeOwn({ type: 'discovery.put', pool, source, fault });
    this.#log.warn({ pool, reason: fault }, 'cannot update the backends found by DNS; the last ones stay');
  }
}

const FAULTS: Readonly<Record<string, string>> = {
  ENOTFOUND: 'the name does not exist',
  ENODATA: 'the name has no addresses',
  ETIMEOUT: 'no DNS server answers',
  ECONNREFUSED: 'the DNS servers refuse connections',
  ESERVFAIL: 'the DNS server failed',
  EREFUSED: 'the DNS server refuses to answer',
};

function faultText({ code = '' }: NodeJS.ErrnoException): string {
  const text = FAULTS[code] ?? 'the lookup failed';
  return code === '' ? text : `${text} (${code})`;
}

/** What the state has; nothing where it is from another question. */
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
