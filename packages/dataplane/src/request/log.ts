/** Phase 6, log: updates the counters, and writes the access log for sampled requests. */
import type { AccessRecord } from '@flotilla/shared';
import type { DataplaneContext } from '../base/context.ts';
import type { RequestHead } from '../message/head.ts';
import type { ClientSide } from './client.ts';
import { combinedLine } from './combined-line.ts';
import type { Exchange } from './exchange.ts';
import { identify } from './request-id.ts';
import { countRequest } from './route-counts.ts';
import { spanOf } from './span.ts';
import { traceId } from './trace-context.ts';

/** Decides, at the start of a request, whether it is logged and whether its phases are timed. */
export function sample(exchange: Exchange): void {
  const { context } = exchange.engine;
  const { sampleRatio, format } = exchange.listener.spec.accessLog;
  const isLogged = sampleRatio > 0 ? sampleRatio >= 1 || context.random() < sampleRatio : format === 'combined';
  if (isLogged || context.traces.isActive || context.spans !== undefined)
    exchange.timing = { isLogged, assignedMs: 0, sentMs: 0, responseHeadMs: 0 };
}

export function noteAssigned({ timing, engine }: Exchange): void {
  if (timing !== null) timing.assignedMs = engine.context.nowMs();
}

export function noteSent({ timing, engine }: Exchange): void {
  if (timing !== null) timing.sentMs = engine.context.nowMs();
}

export function noteResponseHead({ timing, engine }: Exchange): void {
  if (timing !== null) timing.responseHeadMs = engine.context.nowMs();
}

export function log(exchange: Exchange, bytesOut: number): void {
  const { client, engine, route, pool, backend, status, reason } = exchange;
  const { context } = engine;
  const durationMs = context.nowMs() - exchange.startedMs;
  const { stats } = client;
  const poolName = pool === null ? '' : pool.spec.name;
  stats.request(poolName, backend === null || reason === 'no-socket' ? '' : backend.id, status, durationMs);
  if (route !== null) countRequest(exchange, stats.route(route), poolName, durationMs);
  stats.bytesIn += exchange.bytesIn;
  stats.bytesOut += bytesOut;
  if (reason !== '') stats.error(reason);
  if (exchange.timing?.isLogged === true || status >= 500 || context.traces.isActive)
    writeLine(exchange, durationMs, bytesOut);
  if (exchange.span !== null) context.spans?.add(spanOf(exchange, exchange.span, durationMs));
}

function writeLine(exchange: Exchange, durationMs: number, bytesOut: number): void {
  const { engine, path, status, reason } = exchange;
  const { context } = engine;
  const isCombined = exchange.listener.spec.accessLog.format === 'combined';
  if (isCombined && exchange.timing?.isLogged === true) writeCombined(exchange, bytesOut);
  const isLogged = exchange.timing?.isLogged === true && !isCombined;
  if (!isLogged && status < 500 && !context.traces.isActive) return;
  identify(exchange);
  const ids = [exchange.requestId, exchange.clientRequestId];
  const line = (): AccessRecord => accessLine(exchange, durationMs, bytesOut);
  const isTraced = context.traces.isActive && context.traces.report({ client: clientOf(exchange), path, ids }, line);
  const isProxyError = status >= 500 && reason !== '';
  if (isLogged || isTraced || (isProxyError && engine.errorLines.take())) context.accessLog(line());
  if (status >= 500 && engine.failureReports.take()) context.reportFailure(line());
}

function writeCombined(exchange: Exchange, bytesOut: number): void {
  const { engine, head, status } = exchange;
  const bodyBytes = status === 101 ? Math.max(0, bytesOut - exchange.switchingHeadBytes) : exchange.responseBytes;
  engine.context.combinedLog?.(combinedLine({ address: clientOf(exchange), head, status, bodyBytes }));
}

/** Logs a malformed request if it is sampled or matches a trace. */
export function logRefused(
  client: ClientSide,
  context: DataplaneContext,
  refusal: { readonly requestId: string; readonly status: number; readonly reason: string },
  message: { readonly head: RequestHead | string | null; readonly bodyBytes: number },
): void {
  const { spec } = client.listener();
  const { sampleRatio, format } = spec.accessLog;
  const { traces } = context;
  const line = (): AccessRecord => ({ listener: spec.name, client: client.remoteAddress, ...refusal });
  const request = { client: client.remoteAddress, path: '', ids: [refusal.requestId] };
  const isTraced = traces.isActive && traces.report(request, line);
  const isCombined = format === 'combined';
  const isLogged = sampleRatio > 0 ? context.random() < sampleRatio : isCombined;
  if (isLogged && isCombined)
    context.combinedLog?.(combinedLine({ ...message, address: client.remoteAddress, status: refusal.status }));
  if (isTraced || (isLogged && !isCombined)) context.accessLog(line());
}

/** Logs the cause of a failed request. These lines are rate-limited. */
export function warn({ engine, listener }: Exchange, error: unknown, message: string): void {
  if (engine.errorLines.take()) engine.context.log.warn({ listener: listener.spec.name, err: error }, message);
}

const clientOf = ({ clientIp, client }: Exchange): string => (clientIp === '' ? client.remoteAddress : clientIp);

/** Records the time to the response head, if the pool's algorithm uses latency. */
export function observeLatency(exchange: Exchange): void {
  if (exchange.pool?.kind.usesLatency !== true) return;
  // The time that another backend took to fail must not count against the one that took over.
  if (exchange.selector.tried.length > 0) return;
  const nowMs = exchange.engine.context.nowMs();
  exchange.backend?.runtime.observeLatency(nowMs - exchange.startedMs, nowMs);
}

const UNTIMED = { assignedMs: 0, sentMs: 0, responseHeadMs: 0 };

function accessLine(exchange: Exchange, durationMs: number, bytesOut: number): AccessRecord {
  const { head, client, listener, pool, backend, startedMs, timing } = exchange;
  const { assignedMs, sentMs, responseHeadMs } = timing ?? UNTIMED;
  return {
    listener: listener.spec.name,
    client: clientOf(exchange),
    method: head.method,
    host: head.host,
    target: head.target,
    protocol: client.out.framesBodies ? 'HTTP/2' : `HTTP/1.${head.minorVersion}`,
    status: exchange.status,
    reason: exchange.reason,
    pool: pool?.spec.name ?? '',
    backend: backend?.id ?? '',
    attempts: exchange.selector.retriesCount,
    requestId: exchange.requestId,
    ...(exchange.clientRequestId === '' ? {} : { clientRequestId: exchange.clientRequestId }),
    traceId: traceId(exchange),
    durationMs: rounded(durationMs),
    queueMs: phase(startedMs, assignedMs),
    connectMs: phase(assignedMs, sentMs),
    headMs: phase(sentMs, responseHeadMs),
    bodyMs: phase(responseHeadMs, startedMs + durationMs),
    bytesIn: exchange.bytesIn,
    bytesOut,
  };
}

/** Returns the duration of a phase in the last attempt, or null if the phase was not completed. */
function phase(fromMs: number, toMs: number): number | null {
  return fromMs === 0 || toMs === 0 || toMs < fromMs ? null : rounded(toMs - fromMs);
}

function rounded(ms: number): number {
  return Math.round(ms * 1000) / 1000;
}
