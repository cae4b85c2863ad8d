/** Stores the results of the DNS provider with `discovery.put`. */
import { errorText } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { readDiscover } from '../configuration/state/index.ts';
import type { Batch, ResourceStore } from '../providers/index.ts';
import { NAME_ERROR_AFTER_MS } from './limits.ts';
import type { DiscoveredItem } from './state/commands.ts';
import { discoverySource, hasDiscovered } from './state/discovery.ts';

export interface DnsResult {
  readonly kind: 'endpoints';
  /** The name of the pool. */
  readonly name: string;
  /** Identifies the DNS query; see `discoverySource`. */
  readonly source: string;
  /** Null if the lookup has failed, in which case the backends stay. */
  readonly items: readonly DiscoveredItem[] | null;
  readonly absenceMs: number;
  readonly error: string;
}

export class DnsStore implements ResourceStore<DnsResult> {
  readonly #host: Pick<ClusterHost, 'state' | 'proposeAsLeader'>;
  readonly #log: Logger;
  /** By pool, since when the state machine has been rejecting its backends. */
  readonly #rejectedSinceMs = new Map<string, number>();

  constructor(host: Pick<ClusterHost, 'state' | 'proposeAsLeader'>, log: Logger) {
    this.#host = host;
    this.#log = log;
  }

  /** There is nothing to remove: the state machine removes discovered backends together with `discover`. */
  keys(): [] {
    return [];
  }

  has(): boolean {
    return false;
  }

  pendingBytes(result: DnsResult): number {
    if (this.#needsCommit(result)) return JSON.stringify(result).length;
    this.#rejectedSinceMs.delete(result.name);
    return 0;
  }

  async commit({ put }: Batch<DnsResult>): Promise<void> {
    await Promise.all(
      put.map((result) => (result.items === null ? this.#putError(result) : this.#putBackends(result))),
    );
  }

  #needsCommit(result: DnsResult): boolean {
    const { name, source, items, error } = result;
    const { state } = this.#host;
    const pool = state.pools.get(name);
    const discover = pool === undefined ? null : readDiscover(pool);
    if (discover === null || discoverySource(discover) !== source) return false;
    const row = state.discoveries.get(name);
    if (row?.fault !== error) return true;
    if (items === null) return false;
    return (
      row.source !== source || row.absenceMs !== this.#absence(result).absenceMs || !hasDiscovered(state, name, items)
    );
  }

  #absence({ absenceMs }: DnsResult): { absenceMs?: number } {
    return absenceMs > 0 ? { absenceMs } : {};
  }

  async #putBackends(result: DnsResult): Promise<void> {
    const { name: pool, source, error: fault } = result;
    const items = result.items ?? [];
    const isSame = hasDiscovered(this.#host.state, pool, items);
    const isNewFault = fault !== '' && fault !== this.#host.state.discoveries.get(pool)?.fault;
    try {
      await this.#host.proposeAsLeader({ type: 'discovery.put', pool, source, items, fault, ...this.#absence(result) });
    } catch (error) {
      // A rejection usually means that the cluster-wide backend limit is exceeded. A retry will not fix it, so report it.
      const { code } = error as { code?: string };
      if (code !== 'CONFLICT' && code !== 'BAD_REQUEST') throw error;
      return this.#reportRejection({ ...result, items: null, error: errorText(error) });
    }
    this.#rejectedSinceMs.delete(pool);
    if (isNewFault) this.#log.warn({ pool, reason: fault }, 'cannot use all DNS records of the pool');
    if (!isSame) this.#log.info({ pool, backends: items.length }, 'the backends discovered by DNS have changed');
  }

  /** Like a failed lookup, a rejection must persist before it is reported for a pool that already has a result. */
  async #reportRejection(failure: DnsResult): Promise<void> {
    const nowMs = performance.now();
    const sinceMs = this.#rejectedSinceMs.getOrInsert(failure.name, nowMs);
    if (this.#host.state.discoveries.has(failure.name) && nowMs - sinceMs < NAME_ERROR_AFTER_MS) return;
    if (this.#needsCommit(failure)) await this.#putError(failure);
  }

  async #putError({ name: pool, source, error }: DnsResult): Promise<void> {
    await this.#host.proposeAsLeader({ type: 'discovery.put', pool, source, fault: error });
    this.#log.warn({ pool, reason: error }, 'cannot update the backends discovered by DNS; keeping the current ones');
  }
}

/** Returns what is stored for the pool, unless it came from a different DNS query. */
export function storedResult(state: ReadonlyState, pool: string, source: string) {
  const row = state.discoveries.get(pool);
  if (row?.source !== source) return { items: [], absenceMs: 0 };
  const items = row.backends.flatMap((id) => {
    const { config, discovered } = state.backends.get(backendKey(pool, id)) ?? {};
    if (config === undefined || discovered === undefined) return [];
    return [{ address: config.address, priority: discovered.priority, weight: discovered.weight }];
  });
  return { items, absenceMs: row.absenceMs ?? 0 };
}
