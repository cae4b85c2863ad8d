/** The topology of the cluster and the current traffic on its parts, for the map and the tables. */
import type { ClusterCondition, CurrentTraffic, Topology, Usage } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { LOCAL } from '../api/client.ts';
import { type Polled, usePoll } from '../api/poll.ts';
import { href } from '../shell/location.ts';
import { amountColumn } from '../ui/amounts.tsx';
import { figure, latency, percent } from '../ui/format.ts';
import type { Column } from '../ui/table.tsx';
import { backendKey } from './health.ts';
import { withAppOwners } from './owners.ts';
import { selectedApp } from './selected-app.tsx';

export function useTopology(enabled = true): Polled<Topology> {
  const { data, error } = usePoll('GET /v1/topology', { query: { ...LOCAL, ...selectedApp() }, enabled });
  return { data: useMemo(() => data && withAppOwners(data), [data]), error };
}

/** Only routes have `filtered`. */
export type PartUsage = Usage & { readonly filtered?: number };

/** Looks up the traffic of a part. The result is undefined while the traffic has not loaded. */
export interface TrafficIndex extends Polled<CurrentTraffic> {
  listener(name: string): Usage | undefined;
  route(listener: string, key: string): PartUsage | undefined;
  pool(name: string): Usage | undefined;
  backend(pool: string, id: string): Usage | undefined;
}

const IDLE: Usage = { requests: 0, errors: 0, p50Ms: null, p99Ms: null, queued: 0 };

export function useTraffic(): TrafficIndex {
  const { data, error } = usePoll('GET /v1/traffic', { query: selectedApp() });
  return useMemo(() => {
    const index = <T extends Usage>(items: readonly T[] | undefined, keyOf: (item: T) => string) => {
      const byKey = new Map(items?.map((item) => [keyOf(item), item]));
      return (key: string) => (items === undefined ? undefined : (byKey.get(key) ?? IDLE));
    };
    const routes = index(data?.routes, ({ listener, route }) => `${listener}/${route}`);
    const backends = index(data?.backends, ({ pool, backend }) => backendKey(pool, backend));
    return {
      data,
      error,
      listener: index(data?.listeners, ({ listener }) => listener),
      route: (listener, key) => routes(`${listener}/${key}`),
      pool: index(data?.pools, ({ pool }) => pool),
      backend: (pool, id) => backends(backendKey(pool, id)),
    };
  }, [data, error]);
}

/** Returns the avoided and overloaded backends by their keys. The result keeps its identity while their reasons stay. */
export function useConditions(): ReadonlyMap<string, ClusterCondition> {
  const { data } = usePoll('GET /v1/traffic', { query: selectedApp() });
  const entries = (data?.backends ?? []).flatMap(({ pool, backend, condition }) =>
    condition === undefined ? [] : [[backendKey(pool, backend), condition] as const],
  );
  return useMemo(() => new Map(entries), [entries.map(([key, { reason }]) => `${key} ${reason}`).join()]);
}

/**
 * Returns the columns for request rate, errors, latency and queue length. If `failuresOf` is given, errors link to the
 * failed requests with those filters.
 */
export function usageColumns<Row>(
  usageOf: (row: Row) => Usage | undefined,
  failuresOf: ((row: Row) => Record<string, string | undefined>) | null = null,
): Column<Row>[] {
  const field = (name: Exclude<keyof Usage, 'condition'>) => (row: Row) => usageOf(row)?.[name] ?? null;
  const showErrors = (value: number, row: Row) => {
    const errors = (
      <span class="bad">
        {figure(value)} <small>({percent(value / Math.max(usageOf(row)?.requests ?? 0, value))})</small>
      </span>
    );
    if (failuresOf === null) return errors;
    return (
      <a class="bad" href={href('failures', { ...selectedApp(), ...failuresOf(row) })} title="Show the failed requests">
        {errors}
      </a>
    );
  };
  return [
    amountColumn('rate', 'Requests/s', field('requests'), { help: 'On all nodes together' }),
    amountColumn('errors', 'Errors/s', field('errors'), { help: 'Failed requests, and their share', show: showErrors }),
    amountColumn('p50', 'p50', field('p50Ms'), { help: 'Median latency', show: latency }),
    amountColumn('p99', 'p99', field('p99Ms'), { help: '99th percentile of the latency', show: latency }),
    amountColumn('queued', 'Queue', field('queued'), {
      help: 'Requests that wait for a backend',
      show: (value) => <span class="warn">{figure(value)}</span>,
    }),
  ];
}
