/**
 * Chooses a backend. Uses the backend that the session is pinned to. Otherwise the pool's algorithm picks an
 * eligible backend that has not been tried for this request.
 */
import { ERROR } from '../http1/errors.ts';
import { errorReply, type Reply } from '../http1/reply.ts';
import type { Backend, Pool } from '../routing/table.ts';
import type { Exchange } from './exchange.ts';
import { authenticatedBackend } from './connection-auth.ts';

export function chooseBackend(exchange: Exchange): Reply | null {
  if (exchange.tried.length > 0) refreshPool(exchange);
  const { pool } = exchange;
  if (pool === null) return errorReply(ERROR.noBackend);
  const { affinity } = pool.spec;
  // A slot that another thread has freed goes to the requests that are already waiting.
  pool.waiting.queue?.serve();
  exchange.waitsForPool = false;
  const authenticated = exchange.own === null ? null : authenticatedBackend(exchange, pool);
  if (authenticated !== null) exchange.backend = authenticated;
  else if (affinity === null) exchange.backend = pool.pick(exchange);
  else {
    const { engine } = exchange;
    const isSplit = affinity.type === 'cookie-learn' && (exchange.route?.stickyShares() ?? null) !== null;
    const session = {
      pick: exchange,
      isSecure: exchange.isSecure(),
      affinityKey: engine.context.affinityKey(),
      isSplit,
    };
    const choice = engine.affinity.choose(pool, affinity, session);
    exchange.backend = choice.backend;
    exchange.setCookie = choice.setCookie;
  }
  // If no other backend is left, wait in the queue of the last one tried, which may come back within reconnectMs.
  if (exchange.backend === null && pool.spec.upstream.reconnectMs > 0)
    exchange.backend = stillConfigured(pool, exchange.tried.pop());
  return exchange.backend === null ? errorReply(ERROR.noBackend) : null;
}

/**
 * Chooses again for a request in the pool's queue, using the current table. Returns false if all backends are still
 * full.
 */
export function chooseAgain(exchange: Exchange): boolean {
  refreshPool(exchange);
  chooseBackend(exchange);
  return !exchange.waitsForPool;
}

/**
 * Chooses another backend after a failed attempt. If there is none, keeps the previous one for the log and returns
 * false.
 */
export function chooseAnotherBackend(exchange: Exchange, needsRoom = false): boolean {
  const { backend: previous, pool } = exchange;
  const backend = chooseBackend(exchange) === null ? exchange.backend : null;
  if (backend !== null && !(needsRoom && (backend === previous || pool?.isFull(backend) === true))) return true;
  exchange.backend = previous;
  return false;
}

/** Keeps the backend for another attempt, or replaces it if it is out of service. Returns false if none is left. */
export function keepOrReplaceBackend(exchange: Exchange): boolean {
  refreshPool(exchange);
  const { backend, pool } = exchange;
  if (backend === null || pool === null) return false;
  return stillConfigured(pool, backend) !== null || chooseAnotherBackend(exchange);
}

/** The pool may have changed while the request waited, and the address of a removed backend may have a new owner. */
function refreshPool(exchange: Exchange): void {
  const { pool, engine } = exchange;
  exchange.pool = engine.context.table().pools.get(pool?.spec.name ?? '') ?? pool;
}

/** Returns the pool's version of a backend, or null if it was removed, moved or put into maintenance. */
function stillConfigured(pool: Pool, backend: Backend | undefined): Backend | null {
  const current = backend === undefined ? null : pool.backend(backend.id);
  return current !== null && current.runtime === backend?.runtime && current.spec.state !== 'maintenance'
    ? current
    : null;
}
