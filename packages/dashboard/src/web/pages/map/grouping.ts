/** Groups the routes of a listener by host, domain or owner. */
import { ownerKind } from '../../cluster/owners.ts';
import type { Part } from './graph.ts';
import type { Item } from './ranking.ts';

/** Returns the name of a route's group, or null if it belongs to none. */
type Level = (route: Part) => string | null;

export interface RouteItem extends Item {
  /** Null for a single route. */
  readonly name: string | null;
  /** The levels by which the members of the group are divided further. */
  readonly levels: readonly Level[];
}

const hostOf: Level = ({ subject }) => (subject.kind === 'route' ? subject.route.host : null) ?? 'Any host';

/** The last two labels, or three below a registry such as `co.uk`. The public suffix list is too large to include. */
const DOMAIN = /[^.]+\.(?:(?:ac|co|com|edu|gov|net|org)\.[a-z]{2}|[a-z][^.]*)$/;

const domainOf: Level = (route) => {
  const host = hostOf(route) ?? '';
  return host.startsWith('~') ? 'Host patterns' : (DOMAIN.exec(host)?.[0] ?? host);
};

const providerOf: Level = ({ owner }) => ownerKind(owner).replace(/^./, (letter) => letter.toUpperCase());

export const GROUPINGS = {
  none: [],
  host: [hostOf],
  domain: [domainOf, hostOf],
  owner: [providerOf, ({ owner }) => owner?.object ?? null],
} as const satisfies Record<string, readonly Level[]>;

export type Grouping = keyof typeof GROUPINGS;

export const isGrouping = (text: string): text is Grouping => Object.hasOwn(GROUPINGS, text);

const single = (route: Part): RouteItem => ({ id: route.id, parts: [route], name: null, levels: [] });

/**
 * Divides routes by the first level, in the order of their first routes. If all fall into one group, that level is
 * skipped unless `keepsOnlyGroup` is set.
 */
export function groupRoutes(
  parentId: string,
  routes: readonly Part[],
  [level, ...levels]: readonly Level[],
  keepsOnlyGroup = false,
): RouteItem[] {
  if (level === undefined) return routes.map(single);
  const groups = Map.groupBy(routes, (route) => level(route) ?? route);
  if (groups.size === 1 && !keepsOnlyGroup) return groupRoutes(parentId, routes, levels);
  return Array.from(groups, ([name, parts]) => {
    if (typeof name !== 'string') return single(name);
    const [first] = parts;
    return first !== undefined && parts.length === 1
      ? single(first)
      : { id: `${parentId}>${name}`, parts, name, levels };
  });
}
