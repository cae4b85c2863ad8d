/**
 * Follows the attempts of an HTTP request, and describes how they and the request ended to `upstream/ending.ts`. An
 * attempt begins when it gets a connection or fails to get one. It ends at a retry, or with the request.
 */
import { type OutcomeName, type OutcomePhase, OUTCOMES } from '@flotilla/shared';
import { grpcDeadlineMs, isGrpcServerError } from '../../http2/grpc.ts';
import { GAVE_UP_AFTER_MS } from '../../limits.ts';
import { ERROR, type HttpError } from '../../message/errors.ts';
import type { ResponseHead } from '../../message/head.ts';
import type { Backend } from '../../routing/table.ts';
import { outcomeOf, outcomeOfStatus } from '../../upstream/ending.ts';
import { recordOutcome } from '../../upstream/outcome.ts';
import type { Exchange } from '../exchange.ts';
import { isResponseDue, wantsEvents } from './route-counts.ts';
import { STATE } from '../states.ts';

const QUEUE_ERRORS: readonly HttpError[] = [ERROR.noBackend, ERROR.queueFull, ERROR.queueTimeout];
/** A caller's deadline began before its request arrived, so the proxy sees a shorter wait. */
const DEADLINE_SEEN_RATIO = 0.5;

/** Returns the backend for which the attempt counts. A probe with a wrong path must not get a backend ejected. */
export const judgedBackend = ({ client, backend }: Exchange): Backend | null =>
  client.probe === null ? backend : null;

// ---- events of an attempt ----

export function beginAttempt(exchange: Exchange): void {
  const { backend } = exchange;
  const { context } = exchange.engine;
  exchange.attemptBackend = backend;
  // V8 would allocate memory for a fraction.
  exchange.attemptStartedMs = Math.floor(context.timers.nowMs);
}

/** Balancing learns of a response at its head, because its body may last for hours. */
export function recordHead(exchange: Exchange, head: ResponseHead): void {
  const { status } = head;
  exchange.attemptStatus = status;
  exchange.sample?.responded(head);
  recordOutcome(exchange.engine.context, judgedBackend(exchange), outcomeOfStatus(status));
  exchange.selector.steering?.responded(status);
}

/** Notes why the attempt, or the wait for one, ends early. */
export function interruptAttempt(exchange: Exchange, reason: string): void {
  exchange.interruption ??= { reason, phase: attemptPhase(exchange) };
}

export function noteConnectFailure(exchange: Exchange, error: HttpError): void {
  if (!QUEUE_ERRORS.includes(error)) beginAttempt(exchange);
  interruptAttempt(exchange, error.reason);
}

/** Records that the wait for a response head ended with a timeout or the client's disconnect. */
export function recordNoResponse(exchange: Exchange, outcome: 'upstream-timeout' | 'client-abort'): void {
  const { engine, route, requestDone, responded } = exchange;
  const backend = judgedBackend(exchange);
  // An adaptive pool judges a client that leaves by how long it has waited.
  if (!requestDone || responded || (outcome === 'client-abort' && exchange.selector.steering !== null)) return;
  recordOutcome(engine.context, backend, outcome, { mayBeProvoked: route?.spec.timeouts?.requestMs !== undefined });
}

/** A healthy backend also closes the connection if a client stalls or sends too much. */
export function recordBrokenResponse(exchange: Exchange, wasCongested: boolean): void {
  const { engine, requestDone, responded, status } = exchange;
  const backend = judgedBackend(exchange);
  const details = { afterStatus: responded ? status : 0, mayBeProvoked: !requestDone || wasCongested };
  const outcome = attemptOutcome(exchange);
  recordOutcome(engine.context, backend, outcome, details);
  const isFault = OUTCOMES[outcome].fault === 'backend' && OUTCOMES[outcome].isFailure && !details.mayBeProvoked;
  if (isFault && backend !== null && details.afterStatus < 500) exchange.selector.steering?.failed(backend);
}

/** Tells an adaptive pool how the request has ended. Only such a pool holds a gRPC error against the backend. */
export function endSteering(exchange: Exchange): void {
  const { selector, engine, backend, reason, attemptStatus, grpcStatus } = exchange;
  if (selector.steering === null) return;
  selector.steering.end(reason === 'client-abort' || reason === ERROR.upstreamTimeout.reason);
  if (backend === null || grpcStatus <= 0 || attemptStatus !== 200 || !isGrpcServerError(grpcStatus)) return;
  recordOutcome(engine.context, backend, 'grpc-server-error', { afterStatus: attemptStatus, mayBeProvoked: true });
  selector.steering.failed(backend);
}

export function forgetAttempt(exchange: Exchange): void {
  exchange.attemptBackend = exchange.interruption = null;
  exchange.attemptStatus = 0;
}

function attemptPhase({ state, attemptBackend, attemptStatus }: Exchange): OutcomePhase {
  if (state === STATE.connecting) return attemptBackend === null ? 'queue' : 'connect';
  if (attemptStatus === 101) return 'stream';
  return attemptStatus === 0 ? 'head' : 'body';
}

// ---- outcomes ----

/** True if the client got the backend's whole response, so that the status decides for both request and attempt. */
export function isPlain(exchange: Exchange): boolean {
  const { reason, grpcStatus, interruption, status, attemptStatus, client } = exchange;
  return (
    reason === '' && grpcStatus === 0 && interruption === null && status === attemptStatus && client.cutReason === ''
  );
}

export function attemptOutcome(exchange: Exchange): OutcomeName {
  const { client, interruption, attemptStatus: status, grpcStatus, attemptStartedMs } = exchange;
  const { phase, reason } = interruption ?? { phase: 'done', reason: '' };
  if (client.cutReason !== '' && (interruption !== null || status === 101)) return outcomeOfCut(exchange);
  const hasWaitedLong = status === 0 && hasWaitedLongSince(exchange, attemptStartedMs);
  return outcomeOf({ phase, reason, status, grpcStatus, hasWaitedLong, isClientSlow: client.out.isCongested });
}

export function requestOutcome(exchange: Exchange): OutcomeName {
  const { client, interruption, reason, status, grpcStatus, attemptStatus, filters } = exchange;
  if (client.cutReason !== '') return outcomeOfCut(exchange);
  // The end of a tunnel is no error of HTTP, so only its attempt has a reason.
  if (status === 101) return outcomeOf({ phase: 'stream', reason: interruption?.reason ?? reason });
  // If a backend's response broke before the client had any of it, the client got an error instead.
  const phase = interruption?.phase === 'body' ? 'head' : (interruption?.phase ?? 'request');
  return outcomeOf({
    phase: exchange.isCut ? 'body' : phase,
    reason,
    status,
    grpcStatus,
    // An error page may change the status of a backend's error, which is still the backend's fault.
    isConfigured: reason === '' ? attemptStatus < 500 : filters?.hasReplied === true && !exchange.isCut,
    isClientSlow: client.out.isCongested,
    hasWaitedLong: status === 0 && hasWaitedLongSince(exchange, 0),
  });
}

/** Like a WebSocket, an event stream has no end for which a drain could wait, and its client reconnects. */
function outcomeOfCut({ client, head, status }: Exchange): OutcomeName {
  return outcomeOf({ phase: status === 101 || wantsEvents(head) ? 'stream' : 'head', reason: client.cutReason });
}

function hasWaitedLongSince(exchange: Exchange, startedMs: number): boolean {
  const { client, engine, head, requestDoneMs } = exchange;
  const longMs = Math.min(GAVE_UP_AFTER_MS, DEADLINE_SEEN_RATIO * grpcDeadlineMs(head) || Infinity);
  const leftMs = Math.min(client.endedMs, engine.context.timers.nowMs);
  return isResponseDue(exchange) && leftMs - Math.max(requestDoneMs, startedMs) >= longMs;
}
