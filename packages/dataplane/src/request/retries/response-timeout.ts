/** The time that an attempt may wait for a response head. */
import type { UpstreamHandle } from '../../upstream/user.ts';
import type { Exchange } from '../exchange.ts';
import { STATE } from '../states.ts';

/**
 * Returns `upstream.responseTimeoutMs`, or null if the attempt needs no timer. The timeout does not cover the upload. A
 * route's own `requestMs` is included, because connections check their timeouts only as often as the listener's require.
 */
export function responseTimeoutMs(exchange: Exchange): number | null {
  const { pool, route, requestDone } = exchange;
  const poolMs = pool?.spec.upstream.responseTimeoutMs ?? 0;
  if ((poolMs === 0 && route?.spec.timeouts?.requestMs === undefined) || !requestDone) return null;
  return Math.max(0, Math.min(poolMs || Infinity, routeTimeLeftMs(exchange)));
}

export function routeTimeLeftMs({ route, requestDoneMs, engine }: Exchange): number {
  const requestMs = route?.spec.timeouts?.requestMs;
  return requestMs === undefined ? Infinity : requestMs - (engine.context.timers.nowMs - requestDoneMs);
}

/** Restarts the request timeout if the backend has read more of the body, of which the kernel can hold megabytes. */
export function hasUploadProgressed(exchange: Exchange, connection: UpstreamHandle | null): boolean {
  // Each idle tunnel would otherwise cost a system call per second.
  if (exchange.state === STATE.tunneling && connection?.out.isCongested !== true) return false;
  if (exchange.bytesIn === exchange.head.sizeBytes || connection?.out.pollProgress?.() !== true) return false;
  exchange.noteUploadProgress();
  return true;
}
