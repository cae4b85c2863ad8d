/** Merges the current traffic of several nodes: sums their rates, and computes percentiles from the summed histograms. */
import type { ClusterCondition, CurrentTraffic, NodeTraffic, Usage } from '@flotilla/shared';
import { isPacked, Load } from '../../metrics/load.ts';
import { isAffectedList } from '../overload/index.ts';
import { clusterCondition } from './cluster-condition.ts';
import { forEachInSteps, mapInSteps } from './in-steps.ts';
import { rounded } from './series-view.ts';
import { parentOf } from './traffic-counts.ts';

/** Just after a node has started, a few requests in a short window must not look like a high rate. */
const WINDOW_MIN_MS = 1_000;

type Rows = NodeTraffic['routes'];

/** The sum of packed loads. The windows of the nodes differ, so each count is converted to a rate first. */
class Sum {
  readonly #load = new Load();
  #requests = 0;
  #errors = 0;
  open = 0;
  conditions: ClusterCondition['nodes'][number][] | undefined;

  add(packed: readonly number[], seconds: number): void {
    this.#load.add(packed);
    this.#requests += (packed[0] ?? 0) / seconds;
    this.#errors += (packed[1] ?? 0) / seconds;
  }

  usage(): Usage {
    const p50Ms = this.#load.percentileMs(0.5);
    const p99Ms = this.#load.percentileMs(0.99);
    return {
      requests: rounded(this.#requests),
      errors: rounded(this.#errors),
      p50Ms: p50Ms === null ? null : rounded(p50Ms),
      p99Ms: p99Ms === null ? null : rounded(p99Ms),
      queued: this.#load.connections,
      ...(this.conditions && { condition: clusterCondition(this.conditions) }),
    };
  }
}

const secondsOf = ({ windowMs }: NodeTraffic): number => Math.max(windowMs, WINDOW_MIN_MS) / 1000;
const childOf = (key: string): string => key.slice(key.indexOf('/') + 1);

export async function currentView(byNode: ReadonlyMap<string, NodeTraffic>): Promise<Omit<CurrentTraffic, 'nodes'>> {
  const nodes = [...byNode.values()];
  const sums = async (rowsOf: (node: NodeTraffic) => Rows, groupOf = (key: string) => key) => {
    const groups = new Map<string, Sum>();
    for (const node of nodes)
      await forEachInSteps(rowsOf(node), ({ key, counts }) => {
        const group = groupOf(key);
        groups.getOrInsertComputed(group, () => new Sum()).add(counts, secondsOf(node));
      });
    return groups;
  };
  const pools = await sums((node) => node.backends, parentOf);
  const backends = await sums((node) => node.backends);
  let open = 0;
  for (const node of nodes)
    await forEachInSteps(Object.entries(node.open ?? {}), ([key, count]) => {
      open += count;
      pools.getOrInsertComputed(parentOf(key), () => new Sum()).open += count;
      backends.getOrInsertComputed(key, () => new Sum()).open += count;
    });
  for (const [node, { affected = [] }] of byNode)
    for (const { pool, backend, ...condition } of affected) {
      const sum = backends.getOrInsertComputed(`${pool}/${backend}`, () => new Sum());
      (sum.conditions ??= []).push({ ...condition, node });
    }
  return {
    windowMs: Math.max(0, ...nodes.map(({ windowMs }) => windowMs)),
    open,
    listeners: await mapInSteps(await sums((node) => node.listeners), ([listener, sum]) => ({
      listener,
      ...sum.usage(),
    })),
    routes: await mapInSteps(await sums((node) => node.routes), ([key, sum]) => ({
      listener: parentOf(key),
      route: childOf(key),
      ...sum.usage(),
      filtered: rounded(nodes.reduce((rate, node) => rate + (node.filtered[key] ?? 0) / secondsOf(node), 0)),
    })),
    pools: await mapInSteps(pools, ([pool, sum]) => ({ pool, ...sum.usage(), open: sum.open })),
    backends: await mapInSteps(backends, ([key, sum]) =>
      key.endsWith('/') ? null : { pool: parentOf(key), backend: childOf(key), ...sum.usage(), open: sum.open },
    ),
    filters: filterRates(nodes),
  };
}

function filterRates(nodes: readonly NodeTraffic[]): CurrentTraffic['filters'] {
  const rates = new Map<string, number>();
  for (const node of nodes)
    for (const [key, count] of Object.entries(node.filters))
      rates.set(key, (rates.get(key) ?? 0) + count / secondsOf(node));
  return [...rates].map(([key, rate]) => {
    // Plug-ins choose the names of their events, which may contain slashes.
    const rest = childOf(key);
    return { listener: parentOf(key), filter: parentOf(rest), event: childOf(rest), rate: rounded(rate) };
  });
}

/** Validates a peer's response. An unrelated server may be listening at the peer's address. */
export function isNodeTraffic(response: unknown): response is NodeTraffic {
  const { windowMs, listeners, routes, backends, filters, filtered, open, affected } = (response ?? {}) as Record<
    keyof NodeTraffic,
    unknown
  >;
  const isRow = (row: Partial<Rows[number]> | null): boolean => typeof row?.key === 'string' && isPacked(row.counts);
  return (
    Number.isSafeInteger(windowMs) &&
    isAffectedList(affected) &&
    [listeners, routes, backends].every((rows) => Array.isArray(rows) && rows.every(isRow)) &&
    [filters, filtered, open ?? {}].every(
      (counts) => typeof counts === 'object' && counts !== null && Object.values(counts).every(Number.isSafeInteger),
    )
  );
}
