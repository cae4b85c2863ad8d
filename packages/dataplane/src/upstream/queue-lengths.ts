/** Counts the waiting requests of a thread when its statistics are collected. Only queues that were used are visited. */
import type { ProxyStats } from '@flotilla/shared';
import { countersOf } from '../metrics/route-counters.ts';
import type { Backend, ListenerTable, Pool, RouteTable } from '../routing/table.ts';

/** Where a request came from and where it is going. The subrequests of filters lack these, and are not counted. */
export interface RequestPath {
  readonly listener?: ListenerTable;
  readonly route?: RouteTable | null;
  readonly pool?: Pool | null;
  readonly backend?: Backend | null;
  readonly selector?: { readonly waitsForOneBackend: boolean };
}

export interface CountedQueue {
  /** False for the queue of a pool. */
  readonly isForOneBackend: boolean;
  paths(): Iterable<RequestPath>;
}

const usedQueues = new Set<CountedQueue>();

/** Must be called whenever a request joins a queue. */
export function trackQueue(queue: CountedQueue): void {
  usedQueues.add(queue);
}

export function queueLengths(): NonNullable<ProxyStats['queued']> {
  const rows: [listener: string, route: string, pool: string, backend: string, count: number][] = [];
  for (const queue of usedQueues) {
    const byRoute = new Map<RouteTable, Map<string, (typeof rows)[number]>>();
    for (const { listener, route, pool, backend, selector } of queue.paths()) {
      if (!listener || !route || !pool || !backend) continue;
      const awaited = queue.isForOneBackend || selector?.waitsForOneBackend === true ? backend.id : '';
      const byBackend = byRoute.getOrInsertComputed(route, () => new Map());
      let row = byBackend.get(awaited);
      if (row === undefined) {
        row = [listener.spec.name, countersOf(route).id, pool.spec.name, awaited, 0];
        byBackend.set(awaited, row);
        rows.push(row);
      }
      row[4]++;
    }
    if (byRoute.size === 0) usedQueues.delete(queue);
  }
  return rows;
}
