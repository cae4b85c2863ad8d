/**
 * The phases that run before anything is sent to a backend: accept, match route and choose backend. The pipeline then
 * forwards, responds and logs (`forward.ts`, `respond.ts`, `log.ts`).
 */
import { accept } from './accept.ts';
import { chooseBackend } from './choose-backend.ts';
import type { Exchange } from './exchange.ts';
import { matchRoute } from './match-route.ts';
import type { Reply } from './reply.ts';

/** Runs the phases in order. Returns a local reply that ends the request, or null to forward it. */
export function decide(exchange: Exchange): Reply | null {
  return accept(exchange) ?? matchRoute(exchange) ?? chooseBackend(exchange);
}
