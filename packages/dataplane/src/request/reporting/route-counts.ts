/** Decides what a request adds to the counts of its route, by which guards judge a change. */
import { type OutcomeName, OUTCOMES, STALLED_AFTER_MS } from '@flotilla/shared';
import type { RouteCounters } from '../../metrics/route-counters.ts';
import type { Exchange } from '../exchange.ts';

export function countRequest(
  exchange: Exchange,
  counters: RouteCounters,
  outcome: OutcomeName,
  durationMs: number,
): void {
  const pool = exchange.pool?.spec.name ?? '';
  endWait(exchange);
  counters.request(exchange.status, durationMs);
  if (exchange.filters?.hasReplied === true) counters.note('filtered');
  if (exchange.reason !== '' && isBroken(exchange)) counters.note('broken');
  if (outcome === 'success') return;
  if (outcome === 'grpc-client-error') counters.note('rejected');
  else if (OUTCOMES[outcome].isFailure) countFailure(exchange, counters, outcome, pool);
  else if (outcome === 'client-abort' && exchange.status === 0 && exchange.requestDone) {
    // One such client has changed its mind, but a rise shows a backend that hangs for clients with a short timeout.
    counters.note('incomplete');
    counters.blame(pool);
  }
}

/** This defines a released metric, so it depends on the reason rather than on the outcome. */
function isBroken({ status, reason }: Exchange): boolean {
  return status >= 200 && status < 500 && (reason.startsWith('upstream-') || reason === 'response-too-large');
}

function countFailure({ status, reason }: Exchange, counters: RouteCounters, outcome: OutcomeName, pool: string): void {
  counters.note('failures');
  // The drain of a node says nothing about a change of the route.
  if (outcome === 'drain-deadline') return;
  if (outcome !== 'no-socket') counters.blame(pool);
  // A 5xx status has already been counted as an error.
  if (status < 500) counters.note(status > 0 && reason === '' ? 'failed' : 'incomplete');
}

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
  const { nowMs } = engine.context.timers;
  // V8 would allocate memory for a fraction.
  exchange.waitEndedMs = Math.floor(nowMs);
  // The coarse clock spares ordinary requests a reading of the exact one.
  if (nowMs - startedCoarseMs < STALLED_AFTER_MS / 2) return;
  const isLate = engine.context.nowMs() - startedMs >= STALLED_AFTER_MS;
  if (isLate && route !== null && isResponseDue(exchange)) client.stats.route(route).note('late');
}

/** Many servers send the head of an event stream only with its first event. */
export function isResponseDue({ requestDone, head }: Exchange): boolean {
  return requestDone && !wantsEvents(head);
}

export const wantsEvents = (head: Exchange['head']): boolean =>
  head.field('accept')?.toLowerCase() === 'text/event-stream';
