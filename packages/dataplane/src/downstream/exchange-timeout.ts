/**
 * Evaluates the timeouts of a request. While a body is in transit, only idle timeouts apply, so uploads, downloads
 * and event streams can run as long as they make progress. The request timeout applies from the end of the request to
 * the response head.
 */
import type { ListenerSpec } from '@flotilla/shared';
import { ERROR, type HttpError } from '../message/errors.ts';
import type { RequestPipeline } from '../request/pipeline.ts';

export interface ExchangeWait {
  readonly nowMs: number;
  /** When the client last sent or read data. */
  readonly clientSinceMs: number;
  /** True if more of the request body is expected and reading is not paused. */
  readonly readsBody: boolean;
}

export function exchangeTimeout(pipeline: RequestPipeline, wait: ExchangeWait): HttpError | null {
  const backendSinceMs = pipeline.pollBackendActivityMs();
  const { exchange } = pipeline;
  const { timeouts } = exchange.listener.spec;
  const {
    idleMs = timeouts.idleMs,
    requestMs = timeouts.requestMs,
    uploadMs = timeouts.uploadMs ?? idleMs,
  } = exchange.route?.spec.timeouts ?? {};
  const { nowMs, clientSinceMs, readsBody } = wait;
  const inactiveMs = nowMs - Math.max(clientSinceMs, backendSinceMs);
  if (exchange.responseSent) return inactiveMs >= idleMs ? ERROR.upstreamTimeout : null;
  if (exchange.requestDone || exchange.awaitsContinue)
    return nowMs - exchange.requestDoneMs >= requestMs ? ERROR.upstreamTimeout : null;
  if (inactiveMs < (readsBody ? uploadMs : idleMs)) return null;
  return readsBody ? ERROR.timeout : ERROR.upstreamTimeout;
}

/** The maximum interval between timeout checks. There is one timer per connection and none per request. */
export const WATCH_MAX_MS = 1_000;

export function watchMs({
  headerMs,
  idleMs,
  requestMs,
  tunnelMs,
  uploadMs = idleMs,
}: ListenerSpec['timeouts']): number {
  return Math.min(WATCH_MAX_MS, headerMs, idleMs, requestMs, tunnelMs, uploadMs);
}
