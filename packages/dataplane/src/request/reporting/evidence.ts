/** Records what the end of a request shows beyond the table of responses. See `evidence.ts` in the shared package. */
import {
  ANY_CLIENT,
  ANY_REQUEST,
  classOfOutcome,
  type OutcomeName,
  OUTCOMES,
  poolKind,
  routeKind,
} from '@flotilla/shared';
import type { Served } from '../../base/connection.ts';
import { countersOf, type RouteCounters } from '../../metrics/route-counters.ts';
import { clientNetwork } from '../../routing/address.ts';
import type { RouteTable } from '../../routing/table.ts';
import type { Exchange } from '../exchange.ts';
import { attemptOutcome } from './outcomes.ts';

/** These say that the node is too busy or has stalled. That affects any route, so any success shows that it is over. */
const OF_NODE: readonly OutcomeName[] = ['overload', 'files-overloaded', 'no-socket', 'client-gave-up'];

const clientOf = ({ clientIp, client }: Exchange): string => clientNetwork(clientIp || client.remoteAddress);
const poolOf = ({ pool }: Exchange): string => pool?.spec.name ?? '';

export function countEvidence(exchange: Exchange, route: RouteTable, counters: RouteCounters, outcome: OutcomeName) {
  const { backend, cache, client, filters } = exchange;
  const { evidence } = client.stats;
  const isFailure = outcome !== 'success' && OUTCOMES[outcome].isFailure;
  if (!isFailure && cache?.hidesFailure === true) {
    const hasAttempt = exchange.attemptBackend !== null || exchange.interruption !== null;
    return countFetch(exchange, route)(hasAttempt ? attemptOutcome(exchange) : 'no-backend');
  }
  const hasReachedEnd = backend !== null || !counters.hasPool;
  if (isFailure || hasReachedEnd) counters.tested(poolOf(exchange));
  if (isFailure) return countFailure(exchange, route, outcome);
  if (evidence.awaits(route) === undefined) return;
  const isOfAction = hasReachedEnd && filters?.hasReplied !== true;
  if (outcome !== 'success' && !(outcome === 'redirect' && isOfAction)) return;
  evidence.served(counters.id, clientOf(exchange));
  if (client.tls !== null) evidence.worked(counters.id, [ANY_CLIENT]);
  if (isOfAction) evidence.worked(counters.id, [ANY_REQUEST, routeKind(counters.id)]);
}

function countFailure(exchange: Exchange, route: RouteTable, outcome: OutcomeName): void {
  const counters = countersOf(route);
  counters.failedMs = performance.now();
  const isInTable = exchange.pool !== null && classOfOutcome(outcome) !== null;
  if (isInTable) return;
  const kind = OF_NODE.includes(outcome) ? ANY_REQUEST : routeKind(counters.id);
  exchange.client.stats.evidence.failed(route, { outcome, client: clientOf(exchange), kind });
}

/**
 * Returns a function for the outcome of a fetch by the cache, which the client does not see. The function does not use the
 * exchange, which may have ended by then.
 */
export function countFetch(exchange: Exchange, route: RouteTable, pool = poolOf(exchange)) {
  const { stats } = exchange.client;
  return (outcome: OutcomeName): void => {
    const counters = stats.route(route);
    counters.tested(pool);
    if (!OUTCOMES[outcome].isFailure) return;
    counters.note('failed');
    counters.blame(pool);
  };
}

/** Returns null unless the response of a backend has begun without an error. */
export function openResponse(exchange: Exchange): Served | null {
  const { route, backend, status, reason, startedMs, cache } = exchange;
  if (route === null || backend === null || status === 0 || status >= 300 || reason !== '') return null;
  if (cache?.hidesFailure === true) return null;
  const kinds = () => [ANY_REQUEST, routeKind(countersOf(route).id), poolKind(backend.pool)];
  return { route, startedMs, client: () => clientOf(exchange), kinds };
}
