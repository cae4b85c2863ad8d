/** Counts requests toward the busiest clients and paths. */
import type { OutcomeName } from '@flotilla/shared';
import { NO_HOST_HASH, SLOW_WAIT_MS } from '../../base/busiest/busiest.ts';
import type { DataplaneContext } from '../../base/context.ts';
import type { ClientSide } from '../client.ts';
import type { Exchange } from '../exchange.ts';
import { isResponseDue } from './route-counts.ts';

export function countBusiest(exchange: Exchange, outcome: OutcomeName, isFailure: boolean, durationMs: number): void {
  const { client, engine, host } = exchange;
  const { busiest } = engine.context;
  const waitMs = durationMs < SLOW_WAIT_MS ? durationMs : waitOf(exchange, isFailure);
  const weight = busiest.weigh(client.history.hostHash(host), isFailure, waitMs);
  if (weight === 0) return;
  const clientIp = exchange.clientIp || client.remoteAddress;
  busiest.addRequest({ clientIp, host, path: exchange.path }, outcome, waitMs, weight);
}

/** A long upload, download, tunnel or event stream does not make its path slow. Only the wait for a response does. */
function waitOf(exchange: Exchange, isFailure: boolean): number {
  const { hasWaited, waitEndedMs, requestDoneMs, engine } = exchange;
  if (!isFailure && !isResponseDue(exchange)) return 0;
  return Math.max(0, (hasWaited ? waitEndedMs : engine.context.timers.nowMs) - requestDoneMs);
}

/** Counts a request that could not be parsed. Behind a trusted proxy, its client is unknown. */
export function countMalformed(client: ClientSide, { busiest }: DataplaneContext, outcome: OutcomeName): void {
  const clientIp = client.remoteAddress;
  const weight = busiest.weigh(NO_HOST_HASH, false, 0);
  if (weight > 0 && !client.listener().trustsProxy(clientIp))
    busiest.addRequest({ clientIp, host: '', path: '' }, outcome, 0, weight);
}
