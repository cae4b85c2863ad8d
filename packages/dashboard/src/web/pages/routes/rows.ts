/** Turns the topology and the reports of nodes and providers into rows for the tables of the Routes page. */
import type { MemberStatus, ProviderStatus, TopologyListener, TopologyRoute } from '@flotilla/shared/api';
import { abbreviated } from '../../ui/format.ts';

export interface RouteRow extends TopologyRoute {
  readonly listener: string;
  /** Counted from 1 in each listener, as on the Explain page. */
  readonly position: number;
  /** The host and the path as in a URL, so that a search for `example.com/api` finds the route. */
  readonly match: string;
}

export const routeRows = (listeners: readonly TopologyListener[]): RouteRow[] =>
  listeners.flatMap(({ name, routes }) =>
    routes.map((route, index) => ({
      ...route,
      listener: name,
      position: (route.position ?? index) + 1,
      match: matchText(route),
    })),
  );

function matchText({ host, path }: TopologyRoute): string {
  const parts = [host, path].filter((part) => part !== null);
  return parts.join(parts.some(isPattern) ? ' ' : '');
}

const isPattern = (text: string): boolean => text.startsWith('~ ');

export const targetText = ({ action, response, pools }: TopologyRoute): string =>
  response === '' ? pools.map(({ pool }) => pool).join(' ') : `${action} ${response}`;

/** Returns the filters of the Failed requests page that come closest to a route. It cannot filter by patterns. */
export function failureFilters({
  host,
  path,
  pools,
}: Pick<TopologyRoute, 'host' | 'path' | 'pools'>): Record<string, string | undefined> {
  return {
    host: host === null || isPattern(host) || host.startsWith('*') ? undefined : host,
    path: path === null || isPattern(path) ? undefined : path.replace(/\*$/, ''),
    pool: pools.length === 1 ? pools[0]?.pool : undefined,
  };
}

/** Nodes report these errors only as text. */
const BIND_ERROR = /^listener (\S+) (cannot open .*)$/s;

/** Returns the bind errors of each listener that has any. Nodes with the same error share a line. */
export function bindErrors(nodes: readonly Pick<MemberStatus, 'id' | 'reasons'>[]): Map<string, string[]> {
  const reports = nodes.flatMap(({ id, reasons }) => reasons.map((reason) => ({ id, reason })));
  const errors = new Map<string, string[]>();
  for (const [reason, group] of Map.groupBy(reports, (report) => report.reason)) {
    const [, listener, text] = BIND_ERROR.exec(reason) ?? [];
    if (listener === undefined) continue;
    const ids = [...new Set(group.map(({ id }) => id))];
    errors.set(listener, [...(errors.get(listener) ?? []), `${abbreviated(ids)} ${text}`]);
  }
  return errors;
}

export interface RejectionRow {
  readonly key: string;
  readonly owner: { readonly provider: string; readonly object: string };
  readonly reason: string;
}

/** Lists each reason once per object, although nodes that share a Docker engine all report it. */
export function rejectionRows(providers: readonly Pick<ProviderStatus, 'name' | 'rejected'>[]): RejectionRow[] {
  const rows = providers.flatMap(({ name: provider, rejected }) =>
    rejected.map(({ object, reason }) => ({
      key: `${provider} ${object}: ${reason}`,
      owner: { provider, object },
      reason,
    })),
  );
  return [...new Map(rows.map((row) => [row.key, row])).values()];
}
