/** Conditions that cannot work: a `when` that contradicts its route, and an address that every client can forge. */
import type { ErrorDetail } from '../../errors.ts';
import type { FilterConfig } from '../filters/index.ts';
import type { ListenerConfig } from '../listeners/listener.ts';
import type { RouteConfig } from '../routes/route.ts';
import { shareUrls } from './urls.ts';

type Conditions = RouteConfig['match'] | NonNullable<FilterConfig['when']>;

const methodsOf = ({ method, methods }: Conditions): string[] | undefined =>
  (method ? [method] : methods)?.map((name) => name.toUpperCase());

function canApply({ when }: FilterConfig, { match }: RouteConfig): boolean {
  if (when === undefined) return true;
  const [wanted, matched] = [methodsOf(when), methodsOf(match)];
  return shareUrls(when, match) && (!wanted || !matched || wanted.some((name) => matched.includes(name)));
}

/** Apps and YAML anchors give many routes the same filters, so a filter counts only if none of its copies can apply. */
export function* unmetConditions(
  listeners: readonly ListenerConfig[],
  includes: (name: string) => boolean,
): Generator<ErrorDetail> {
  const unmet = new Map<string, string>();
  for (const [at, { name, routes }] of listeners.entries())
    for (const [position, route] of includes(name) ? routes.entries() : [])
      for (const [index, filter] of (route.filters ?? []).entries())
        if (!canApply(filter, route))
          unmet.getOrInsert(JSON.stringify(filter), `listeners[${at}].routes[${position}].filters[${index}].when`);
  for (const route of unmet.size === 0 ? [] : listeners.flatMap(({ routes }) => routes))
    for (const filter of route.filters ?? []) if (canApply(filter, route)) unmet.delete(JSON.stringify(filter));
  for (const path of unmet.values())
    yield {
      path,
      message:
        'matches no request of its route, so the filter never applies; write the host, path and method as the client sends them, or move the filter',
    };
}

const testsAddress = (conditions: Conditions | undefined): boolean =>
  conditions !== undefined && [conditions, ...(conditions.not ?? [])].some(({ clientIp }) => clientIp !== undefined);

export function* forgeableAddresses(listener: ListenerConfig, path: string): Generator<ErrorDetail> {
  const at = listener.trustedProxies.findIndex((network) => network.endsWith('/0'));
  if (at === -1) return;
  const filters = [listener, ...listener.routes].flatMap((owner) => owner.filters ?? []);
  if (listener.routes.some(({ match }) => testsAddress(match)) || filters.some(({ when }) => testsAddress(when)))
    yield {
      path: `${path}.trustedProxies[${at}]`,
      message:
        'lets every client choose its address with X-Forwarded-For, which defeats the clientIp conditions; list only the networks of your proxies',
    };
}
