/**
 * Decides whether a request is safe to repeat (RFC 9110 §9.2.2). The selector applies the pool's policy.
 *
 * - If nothing was sent, any method is retried immediately on another backend.
 * - If a pooled connection closed before the backend read anything, any method is retried once on a new connection.
 * - If a pooled connection broke without a response, an idempotent request is retried once on a new connection.
 * - After any later failure, the request must be idempotent, its body replayable and its response not yet started. The
 * pool's policy and retry budget also apply.
 * - Once two backends have broken the connection, no other gets the request, because it may have crashed them.
 *
 * A request with an `Idempotency-Key` counts as idempotent regardless of its method, because the sender asserts that
 * the backend detects duplicates (draft-ietf-httpapi-idempotency-key-header).
 */
import { REPLAY_MAX_BYTES } from '../../limits.ts';
import type { RequestHead } from '../../message/head.ts';
import type { Failure } from '../../upstream/selector.ts';
import { type Refusal, REUSE_CHECK, type ReuseCheck, type UpstreamHandle } from '../../upstream/user.ts';
import type { Exchange } from '../exchange.ts';

const IDEMPOTENT = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE']);
const SAFE = new Set(['GET', 'HEAD', 'OPTIONS']);
/** Limits the retries after connections that closed without accepting any request. */
const GOAWAY_RETRIES_MAX_COUNT = 5;

/**
 * Returns how much evidence is needed that a pooled connection is alive. A request that cannot be retried would be lost
 * if the backend were just closing the connection. A client's first request needs more evidence. Applying that to later
 * requests too would prevent any connection from ever being reused for them.
 */
export function proofFor({ head, upgradeRequested, client }: Exchange): ReuseCheck {
  const isSmall = !head.chunked && head.contentLength <= REPLAY_MAX_BYTES;
  if (isSmall && !upgradeRequested && isIdempotent(head)) return REUSE_CHECK.none;
  // With HTTP/2, `requestCount` does not identify the first request of a connection.
  return client.history.requestCount > 1 || client.out.framesBodies ? REUSE_CHECK.recent : REUSE_CHECK.reused;
}

/**
 * Decides whether to retry after a reused connection broke before any response, which means that the backend closed it
 * while the request was in transit. Any method is retried if the backend cannot have read the request.
 */
export function afterStale(exchange: Exchange, connection: UpstreamHandle, canReplay: boolean): boolean {
  const { isReused, hasResponse: isAnswered, isUnread } = connection;
  if (!isReused || isAnswered || exchange.retries.wasStale) return false;
  if (isUnread ? !canReplay : !isRepeatable(exchange, canReplay)) return false;
  if (!exchange.selector.keepOrReplace()) return false;
  exchange.retries = { ...exchange.retries, wasStale: true };
  exchange.engine.context.stats.retry(exchange.pool?.spec.name ?? '', 'stale-connection');
  return true;
}

/**
 * Decides how to retry a request that the backend did not process, which is safe for any method (RFC 9113 §8.7). If
 * only the connection is going away, the same backend is tried again. A full connection needs no limit other than the
 * request timeout, because each one has taken at least one of the requests ahead. If it returns true, the retry
 * goes to `exchange.backend`.
 */
export function afterRefusal(exchange: Exchange, refusal: Refusal, canReplay: boolean): boolean {
  const { backend, pool, engine } = exchange;
  if (backend === null || pool === null || exchange.responseSent || !canReplay) return false;
  if (refusal === 'busy') exchange.selector.leaveBusyBackend();
  if (refusal === 'going-away')
    exchange.retries = { ...exchange.retries, goawayCount: exchange.retries.goawayCount + 1 };
  if (
    refusal === 'busy' ||
    refusal === 'connection-full' ||
    (refusal === 'going-away' && exchange.retries.goawayCount <= GOAWAY_RETRIES_MAX_COUNT)
  ) {
    if (!exchange.selector.keepOrReplace()) return false;
    engine.context.stats.retry(pool.spec.name, 'stale-connection');
    return true;
  }
  return exchange.selector.retry('connect-failure');
}

/** Chooses another backend if a retry is allowed after some or all of the request was sent. */
export function afterFailure(exchange: Exchange, failure: Failure, canReplay: boolean): boolean {
  return !exchange.responseSent && isRepeatable(exchange, canReplay) && exchange.selector.retry(failure);
}

/** Chooses another backend if this status is retried. If there is none, the original response is forwarded. */
export function afterStatus(exchange: Exchange, status: number, canReplay: boolean): boolean {
  return (status === 502 || status === 503 || status === 504) && afterFailure(exchange, status, canReplay);
}

/** Whether a second backend may get the request while the first still has it (RFC 9110 §9.2.1). */
export function mayHedge({ head, upgradeRequested, own, responseSent, pool }: Exchange): boolean {
  const isPlain = !head.hasBody && !upgradeRequested && !head.hasConnectionAuth && own === null;
  return pool?.spec.retry.hedge === true && isPlain && !responseSent && SAFE.has(head.method);
}

function isRepeatable(exchange: Exchange, canReplay: boolean): boolean {
  return canReplay && !exchange.upgradeRequested && isIdempotent(exchange.head);
}

function isIdempotent(head: RequestHead): boolean {
  if (IDEMPOTENT.has(head.method)) return true;
  const key = head.field('idempotency-key');
  return key !== undefined && key !== '';
}
