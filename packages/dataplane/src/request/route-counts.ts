/** Decides what a request adds to the counts of its route, by which guards judge a change. */
import { STALLED_AFTER_MS } from '@flotilla/shared';
import { isGrpcServerError } from '../http2/grpc.ts';
import type { RouteCounters } from '../metrics/route-counters.ts';
import type { Exchange } from './exchange.ts';

export function countRequest(exchange: Exchange, counters: RouteCounters, pool: string, durationMs: number): void {
  const { status, grpcStatus } = exchange;
  endWait(exchange);
  counters.request(pool, status, durationMs);
  const failure = failureOf(exchange);
  if (failure !== null) counters.note(failure);
  else if (grpcStatus > 0 && status === 200) counters.note('rejected');
  if (failure !== null || (status >= 500 && exchange.reason !== 'no-socket')) counters.blame(pool);
  if (exchange.filters?.hasReplied === true) counters.note('filtered');
}

/** Returns the kind of a failure that the HTTP status does not show. */
function failureOf({ status, grpcStatus, reason, requestDone }: Exchange): 'unanswered' | 'broken' | 'failed' | null {
  // A canceled upload is no evidence of a backend that hangs.
  if (status === 0 && requestDone) return 'unanswered';
  if (reason !== '' && status >= 200 && status < 500 && isBackendFailure(reason)) return 'broken';
  return grpcStatus > 0 && status === 200 && isGrpcServerError(grpcStatus) ? 'failed' : null;
}

const isBackendFailure = (reason: string): boolean => reason.startsWith('upstream-') || reason === 'response-too-large';

/** Counts an open request as stalled if it began in the given period and still waits for a response head. */
export function countIfStalled(exchange: Exchange, afterMs: number, untilMs: number): void {
  const { client, route, startedMs, hasWaited } = exchange;
  if (hasWaited || route === null || startedMs <= afterMs || startedMs > untilMs || !isResponseDue(exchange)) return;
  client.stats.route(route).note('stalled');
}

/**
 * Ends the wait for a response head. A single long poll looks like a backend that hangs, so long waits are counted at
 * all times, and tell a guard how many of them are normal for the route.
 */
export function endWait(exchange: Exchange): void {
  if (exchange.hasWaited) return;
  exchange.hasWaited = true;
  const { client, engine, route, startedMs, startedCoarseMs } = exchange;
  // The coarse clock spares ordinary requests a reading of the exact one.
  if (engine.context.timers.nowMs - startedCoarseMs < STALLED_AFTER_MS / 2) return;
  const isLate = engine.context.nowMs() - startedMs >= STALLED_AFTER_MS;
  if (isLate && route !== null && isResponseDue(exchange)) client.stats.route(route).note('late');
}

/** Many servers send the head of an event stream only with its first event. */
function isResponseDue({ requestDone, head }: Exchange): boolean {
  return requestDone && head.field('accept')?.toLowerCase() !== 'text/event-stream';
}
