/** Decides which layers the end of a request speaks for. See `evidence.ts` in the shared package. */
import { ANY_REQUEST, clientKind, type OutcomeName, OUTCOMES, poolKind, requestKind } from '@flotilla/shared';
import type { Served } from '../../base/connection.ts';
import type { RouteCounters } from '../../metrics/route-counters.ts';
import { clientNetwork } from '../../routing/address.ts';
import type { RouteTable } from '../../routing/table.ts';
import type { Exchange } from '../exchange.ts';
import { attemptOutcome } from './outcomes.ts';

const kindOf = ({ head, upgradeRequested }: Exchange): string =>
  requestKind(head.method, head.target, upgradeRequested);
const clientOf = ({ clientIp, client }: Exchange): string => clientNetwork(clientIp || client.remoteAddress);
const poolOf = ({ pool }: Exchange): string => pool?.spec.name ?? '';
const isSuccess = (outcome: OutcomeName): boolean => outcome === 'success' || outcome === 'redirect';

export function countEvidence(exchange: Exchange, route: RouteTable, counters: RouteCounters, outcome: OutcomeName) {
  const { backend, cache, client, filters } = exchange;
  const { evidence } = client.stats;
  const isFailure = outcome !== 'success' && OUTCOMES[outcome].isFailure;
  if (!isFailure && cache?.hidesFailure === true) {
    const hasAttempt = exchange.attemptBackend !== null || exchange.interruption !== null;
    return countFetch(exchange, route)(hasAttempt ? attemptOutcome(exchange) : 'no-backend');
  }
  const pool = poolOf(exchange);
  const hasReachedEnd = backend !== null || !counters.hasPool;
  if (isFailure || hasReachedEnd) counters.tested(pool);
  if (isFailure) return evidence.failed(route, { outcome, client: clientOf(exchange), pool, kind: kindOf(exchange) });
  const awaited = evidence.awaits(route);
  if (awaited === undefined) return;
  // A rollback may remove the page that has failed. A 404 shows nothing about any other page.
  if (exchange.attemptStatus === 404 && awaited.includes(kindOf(exchange)))
    evidence.worked(counters.id, [kindOf(exchange)]);
  if (client.tls !== null) evidence.worked(counters.id, [clientKind(clientOf(exchange))]);
  if (hasReachedEnd && isSuccess(outcome) && filters?.hasReplied !== true)
    evidence.worked(counters.id, [ANY_REQUEST, poolKind(pool), kindOf(exchange)]);
}

/**
 * Returns a function for the outcome of a fetch by the cache, which the client does not see. The function does not use the
 * exchange, which may have ended by then.
 */
export function countFetch(exchange: Exchange, route: RouteTable, pool = poolOf(exchange)) {
  const { stats } = exchange.client;
  const [client, kind] = [clientOf(exchange), kindOf(exchange)];
  return (outcome: OutcomeName): void => {
    const counters = stats.route(route);
    counters.tested(pool);
    if (isSuccess(outcome)) stats.evidence.worked(counters.id, [ANY_REQUEST, poolKind(pool), kind]);
    if (!OUTCOMES[outcome].isFailure) return;
    counters.note('failed');
    counters.blame(pool);
    stats.evidence.failed(route, { outcome, client, pool, kind, isHidden: true });
  };
}

/** Returns null unless the response of a backend has begun without an error. */
export function openResponse(exchange: Exchange): Served | null {
  const { route, backend, status, reason, startedMs, cache } = exchange;
  if (route === null || backend === null || status === 0 || status >= 400 || reason !== '') return null;
  if (cache?.hidesFailure === true) return null;
  return { route, startedMs, kinds: () => [ANY_REQUEST, poolKind(backend.pool), kindOf(exchange)] };
}
