/** Decides whether a response that is missing or incomplete counts against its backend. */
import { OUTCOME, recordOutcome } from '../upstream/outcome.ts';
import type { Exchange } from './exchange.ts';

/** Records that the wait for a response head ended with a timeout or the client's disconnect. */
export function recordNoResponse(exchange: Exchange, hasTimedOut: boolean): void {
  const { engine, backend, route, requestDone, responded } = exchange;
  if (!requestDone || responded) return;
  const isListenerTimeout = hasTimedOut && route?.spec.timeouts?.requestMs === undefined;
  recordOutcome(engine.context, backend, isListenerTimeout ? OUTCOME.failed : OUTCOME.possiblyFailed);
}

/** A healthy backend also closes the connection if a client stalls or sends too much. */
export function recordBrokenResponse(exchange: Exchange, wasCongested: boolean): void {
  const { engine, backend, requestDone, responded, status } = exchange;
  const outcome = requestDone && !wasCongested ? OUTCOME.failed : OUTCOME.possiblyFailed;
  recordOutcome(engine.context, backend, outcome, { afterStatus: responded ? status : 0 });
}
