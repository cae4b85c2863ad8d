/** Phase 6, log: updates the counters, and writes the access log for sampled requests. */
import { type AccessRecord, type CacheEvent, type OutcomeName, OUTCOMES } from '@flotilla/shared';
import type { DataplaneContext } from '../../base/context.ts';
import type { RequestHead } from '../../message/head.ts';
import type { Backend } from '../../routing/table.ts';
import { outcomeOf, outcomeOfStatus } from '../../upstream/ending.ts';
import { countBusiest, countMalformed } from './busiest-counts.ts';
import type { ClientSide } from '../client.ts';
import { combinedLine } from './combined-line.ts';
import { countEvidence } from './evidence.ts';
import type { Exchange } from '../exchange.ts';
import { attemptOutcome, forgetAttempt, isPlain, requestOutcome } from './outcomes.ts';
import { identify, responseRequestId } from '../headers/request-id.ts';
import { countRequest } from './route-counts.ts';
import { spanOf } from './span.ts';
import { traceId } from '../headers/trace-context.ts';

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

/** Brings back the times of an earlier attempt that is resumed. */
export function restoreTiming(exchange: Exchange, timing: Exchange['timing']): void {
  exchange.timing = timing;
}

/** A probe is in no count, log or trace. */
export function log(exchange: Exchange, bytesOut: number): void {
  if (exchange.client.probe !== null) return;
  const { client, engine, route, pool, backend, attemptBackend, status, reason } = exchange;
  const { context } = engine;
  const durationMs = context.nowMs() - exchange.startedMs;
  const { stats } = client;
  const poolName = pool === null ? '' : pool.spec.name;
  const counts = stats.request(
    poolName,
    backend === null || reason === 'no-socket' ? '' : backend.id,
    status,
    durationMs,
  );
  const isShared = isPlain(exchange);
  const outcome = isShared ? outcomeOfStatus(status) : requestOutcome(exchange);
  if (isShared) counts.attempt(outcome);
  else if (attemptBackend !== null)
    stats.backend(attemptBackend.pool, attemptBackend.id).attempt(attemptOutcome(exchange));
  exchange.sample?.end(poolOutcome(exchange, outcome));
  const isFailure = outcome !== 'success' && OUTCOMES[outcome].isFailure;
  if (isFailure) counts.failed(outcome);
  if (route !== null) {
    const counters = stats.route(route);
    countRequest(exchange, counters, outcome, durationMs);
    countEvidence(exchange, route, counters, outcome);
  }
  if (exchange.cache !== null) countCacheEvent(exchange, exchange.cache.event);
  countBusiest(exchange, outcome, isFailure, durationMs);
  stats.bytesIn += exchange.bytesIn;
  stats.bytesOut += bytesOut;
  if (reason !== '') stats.error(reason);
  if (exchange.timing?.isLogged === true || isFailure || context.traces.isActive)
    writeLine(exchange, outcome, durationMs, bytesOut);
  if (exchange.span !== null) context.spans?.add(spanOf(exchange, exchange.span, durationMs, isFailure));
  if (context.arrivals !== undefined) noteArrival(exchange);
}

/** Returns how the request has ended at its pool, whatever the cache or a filter has made of that. */
function poolOutcome(exchange: Exchange, outcome: OutcomeName): OutcomeName {
  if (exchange.attemptBackend !== null || exchange.interruption !== null) return attemptOutcome(exchange);
  return exchange.cache?.hidesFailure === true ? 'no-backend' : outcome;
}

function countCacheEvent({ client: { stats } }: Exchange, event: CacheEvent | null): void {
  if (event === null) return;
  let events = stats.filters.get('cache');
  if (events === undefined) stats.filters.set('cache', (events = new Map()));
  events.set(event, (events.get(event) ?? 0) + 1);
}

function noteArrival({ client, engine }: Exchange): void {
  const { sourceAddress, destinationAddress, destinationPort } = client.addresses();
  engine.context.arrivals?.note(sourceAddress, destinationAddress, destinationPort, false);
}

/** Ends the current attempt, if there is one, because another follows. The access log has lines only for requests. */
export function logRetried(exchange: Exchange): void {
  if (exchange.attemptBackend !== null && exchange.client.probe === null)
    countRetried(exchange, exchange.attemptBackend);
  forgetAttempt(exchange);
}

function countRetried(exchange: Exchange, { pool, id: backend }: Backend): void {
  const { client, engine, attemptStatus: status, interruption, startedMs } = exchange;
  const outcome = attemptOutcome(exchange);
  const counts = client.stats.backend(pool, backend);
  counts.attempt(outcome);
  exchange.sample?.retried(outcome);
  if (!OUTCOMES[outcome].isFailure) return;
  counts.retried(outcome);
  engine.retriedAttempts.report(() => {
    identify(exchange);
    const line = accessLine(exchange, outcome, engine.context.nowMs() - startedMs, 0);
    return { ...line, pool, backend, status, reason: interruption?.reason ?? '', retried: true };
  });
}

function writeLine(exchange: Exchange, outcome: OutcomeName, durationMs: number, bytesOut: number): void {
  const { engine, path } = exchange;
  const { context } = engine;
  const { isFailure } = OUTCOMES[outcome];
  const isCombined = exchange.listener.spec.accessLog.format === 'combined';
  if (isCombined && exchange.timing?.isLogged === true) writeCombined(exchange, bytesOut);
  const isLogged = exchange.timing?.isLogged === true && !isCombined;
  if (!isLogged && !isFailure && !context.traces.isActive) return;
  identify(exchange);
  const line = (): AccessRecord => accessLine(exchange, outcome, durationMs, bytesOut);
  const ids = [exchange.requestId, exchange.clientRequestId, responseRequestId(exchange)];
  const isTraced =
    context.traces.isActive &&
    context.traces.report({ client: clientOf(exchange), host: exchange.host, path, ids }, line);
  // A query can hold a secret, so it is written only to an access log that the user has turned on.
  if (isLogged) context.accessLog({ ...line(), target: exchange.head.target });
  else if (isTraced) context.accessLog(line());
  else if (isFailure) engine.failedRequests.log(outcome, line);
  if (isFailure) engine.failedRequests.report(line);
}

function writeCombined(exchange: Exchange, bytesOut: number): void {
  const { engine, head, status } = exchange;
  const bodyBytes = status === 101 ? Math.max(0, bytesOut - exchange.switchingHeadBytes) : exchange.responseBytes;
  engine.context.combinedLog?.(combinedLine({ address: clientOf(exchange), head, status, bodyBytes }));
}

/** Counts a malformed request for its client, and logs it if it is sampled or matches a trace. */
export function logRefused(
  client: ClientSide,
  context: DataplaneContext,
  refusal: { readonly requestId: string; readonly status: number; readonly reason: string },
  message: { readonly head: RequestHead | string | null; readonly bodyBytes: number },
): void {
  const { spec } = client.listener();
  const { sampleRatio, format } = spec.accessLog;
  const { traces } = context;
  const outcome = outcomeOf({ phase: 'request', ...refusal });
  countMalformed(client, context, outcome);
  const line = (): AccessRecord => ({ listener: spec.name, client: client.remoteAddress, ...refusal, outcome });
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
  if (exchange.pool?.kind.usesLatency !== true || exchange.client.probe !== null) return;
  // The time that another backend took to fail must not count against the one that took over.
  if (exchange.selector.tried.length > 0 || exchange.selector.detourBackends !== null) return;
  const nowMs = exchange.engine.context.nowMs();
  exchange.backend?.runtime.observeLatency(nowMs - exchange.startedMs, nowMs);
}

const UNTIMED = { assignedMs: 0, sentMs: 0, responseHeadMs: 0 };

function accessLine(exchange: Exchange, outcome: OutcomeName, durationMs: number, bytesOut: number): AccessRecord {
  const { head, client, listener, pool, backend, startedMs, timing } = exchange;
  const { assignedMs, sentMs, responseHeadMs } = timing ?? UNTIMED;
  const responseId = responseRequestId(exchange);
  const { queueReason } = exchange.selector;
  return {
    listener: listener.spec.name,
    client: clientOf(exchange),
    method: head.method,
    host: head.host,
    target: head.path,
    protocol: client.out.framesBodies ? 'HTTP/2' : `HTTP/1.${head.minorVersion}`,
    status: exchange.status,
    reason: exchange.reason,
    outcome,
    pool: pool?.spec.name ?? '',
    backend: backend?.id ?? '',
    attempts: exchange.selector.retriesCount,
    ...(exchange.cache?.event ? { cache: exchange.cache.event } : {}),
    requestId: exchange.requestId,
    ...(exchange.clientRequestId === '' ? {} : { clientRequestId: exchange.clientRequestId }),
    ...(responseId === '' ? {} : { responseRequestId: responseId }),
    traceId: traceId(exchange),
    durationMs: rounded(durationMs),
    queueMs: phase(startedMs, assignedMs),
    ...(queueReason === null ? {} : { queueReason }),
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
