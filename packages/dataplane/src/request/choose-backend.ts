/**
 * Phase 3, choose backend: the one that the session is pinned to, else the pool's algorithm picks among those that may serve
 * and were not tried for this request.
 */
import { FAULT } from '../http1/faults.ts';
import type { Exchange } from './exchange.ts';
import { backendOfLogin } from './own-connection.ts';
import { faultReply } from './reply.ts';
import type { Reply } from './reply.ts';

export function chooseBackend(exchange: Exchange): Reply | null {
  const { pool } = exchange;
  if (pool === null) return faultReply(FAULT.noBackend);
  const { affinity } = pool.spec;
  // A slot that another thread has freed goes to the requests that are already waiting.
  pool.waiting.queue?.serve();
  exchange.waitsForPool = false;
  const ofLogin = exchange.own === null ? null : backendOfLogin(exchange, pool);
  if (ofLogin !== null) exchange.backend = ofLogin;
  else if (affinity === null) exchange.backend = pool.pick(exchange);
  else {
    const { engine } = exchange;
    const session = { pick: exchange, isSecure: isSecure(exchange), affinityKey: engine.context.affinityKey() };
    const choice = engine.affinity.choose(pool, affinity, session);
    exchange.backend = choice.backend;
    exchange.setCookie = choice.setCookie;
  }
  // No other can: it may be back in a moment, and its queue waits for it.
  if (exchange.backend === null && pool.spec.upstream.reconnectMs > 0) exchange.backend = exchange.tried.pop() ?? null;
  return exchange.backend === null ? faultReply(FAULT.noBackend) : null;
}

/** For a request in the queue of its pool, whose backends may have changed since. False if they are all still full. */
export function chooseAgain(exchange: Exchange): boolean {
  const { pool, engine } = exchange;
  exchange.pool = engine.context.table().pools.get(pool?.spec.name ?? '') ?? pool;
  chooseBackend(exchange);
  return !exchange.waitsForPool;
}

/** Chooses another backend after a try that failed. If none can take the request, the previous one stays, for the log. */
export function chooseAnotherBackend(exchange: Exchange, needsRoom = false): boolean {
  const { backend: previous, pool } = exchange;
  const backend = chooseBackend(exchange) === null ? exchange.backend : null;
  if (backend !== null && !(needsRoom && (backend === previous || pool?.isFull(backend) === true))) return true;
  exchange.backend = previous;
  return false;
}

/** Whether the client itself speaks TLS, be it with a proxy that we trust. */
function isSecure({ client, trusted, head }: Exchange): boolean {
  return client.scheme === 'https' || (trusted && head.field('x-forwarded-proto')?.toLowerCase() === 'https');
}
