/** How the probe of an app differs from the request of a visitor: its routes, its filters and its backend. */
import { type ConditionsConfig, type FilterConfig, routeId, routeSplit } from '@flotilla/shared';
import { type Probe, UNROUTED } from '../base/probe.ts';
import { ERROR } from '../message/errors.ts';
import { errorReply, type Reply } from '../message/reply.ts';
import type { Pool, RouteTable } from '../routing/table.ts';
import type { Exchange } from './exchange.ts';

/** A probe uses up nobody's limit, and its secret goes to no other pool. */
const SKIPPED_FILTERS = new Set<FilterConfig['type']>(['rate-limit', 'concurrency-limit', 'mirror']);

/** Refuses a probe unless a route of its app has matched. Call it before the filters, which may send the request on. */
export function confineProbe(exchange: Exchange, probe: Probe): Reply | null {
  const { route } = exchange;
  const id = route === null ? '' : routeId(route.spec);
  if (route === null || !probe.routes.includes(id)) {
    probe.report = () => ({ ...UNROUTED, reason: exchange.reason });
    return errorReply(ERROR.noRoute);
  }
  const isElsewhere = isForOneBackend(probe) && destinationPool(exchange, route, probe) === null;
  probe.report = () => ({ route: id, isElsewhere, pool: exchange.pool?.spec.name ?? '', reason: exchange.reason });
  return isElsewhere ? errorReply(ERROR.noRoute) : null;
}

export const isForOneBackend = (probe: Probe | null): boolean => (probe?.destination?.backend ?? null) !== null;

/** Returns null unless the probe's destination applies to the route. */
export function destinationPool({ engine }: Exchange, route: RouteTable, { destination }: Probe): Pool | null {
  if (destination === null || !routeSplit(route.spec).some(({ pool }) => pool === destination.routedPool)) return null;
  return engine.context.table().pools.get(destination.pool) ?? null;
}

export function appliesToProbe(probe: Probe, { type, when = {} }: FilterConfig): boolean {
  // A site is often closed while it is deployed.
  if (type === 'maintenance') return !isForOneBackend(probe);
  return type === 'deny' ? !readsAddress(when) : !SKIPPED_FILTERS.has(type);
}

const readsAddress = ({ clientIp, not = [] }: ConditionsConfig): boolean =>
  clientIp !== undefined || not.some(readsAddress);
