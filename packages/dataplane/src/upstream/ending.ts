/** Decides the outcome of a request, a stream or an attempt. All other code only reads what `OUTCOMES` says about it. */
import { isOutcomeName, type OutcomeName, type OutcomePhase, OUTCOMES } from '@flotilla/shared';
import { isGrpcServerError } from '../http2/grpc.ts';

/** What is known about something that has ended. */
export interface Ending {
  /** How far it had come. */
  readonly phase: OutcomePhase;
  /** The error that ended it or that the response reports, or ''. */
  readonly reason: string;
  /** The status of the response, or 0 if none had begun. */
  readonly status?: number;
  readonly grpcStatus?: number;
  /** True if a route or filter chose the status. */
  readonly isConfigured?: boolean;
  /** True if the client does not read what it is sent. */
  readonly isClientSlow?: boolean;
  /** True if a response was due, and the client had waited long for it. */
  readonly hasWaitedLong?: boolean;
  /** True if a stream's backend is in maintenance, or no longer configured at its address. */
  readonly isWithdrawn?: boolean;
}

const NOT_MODIFIED = 304;
/** The proxy uses these statuses for requests that it does not support, so they are no failures of a site. */
const UNSUPPORTED_STATUSES = [501, 505];
const ROUTINE_CLOSES = new Set(['stream-idle-timeout', 'connection-age', 'session-evicted', 'session-moved']);

export function outcomeOf(ending: Ending): OutcomeName {
  const { phase, reason, status = 0 } = ending;
  // A client that does not wait for the end of an error page has still got the error.
  if (reason === '' || (reason === 'client-abort' && status >= 500)) return outcomeOfResponse(ending);
  if (reason === 'client-abort' || reason === 'incomplete-message')
    return ending.hasWaitedLong === true ? 'client-gave-up' : 'client-abort';
  if (reason === 'upstream-timeout') return outcomeOfTimeout(ending);
  if (reason === 'upstream-reset' || reason === 'upstream-invalid-response') {
    if (phase === 'connect') return 'upstream-connect-failure';
    return phase === 'body' ? 'response-cut' : reason;
  }
  if (ROUTINE_CLOSES.has(reason) || (reason === 'drain-deadline' && phase === 'stream')) return 'stream-closed';
  if (reason === 'backend-down' && ending.isWithdrawn === true) return 'stream-closed';
  // Its status is 403, but the operator has to act, because the user may be entitled to the page.
  if (reason === 'claims-omitted') return reason;
  if (ending.isConfigured === true && status < 500) return 'refused';
  if (reason === 'client-timeout' || reason === 'stale-connection') return reason;
  // Plug-ins choose their own reasons, which must not make a 5xx response look like a success.
  if (isOutcomeName(reason) && OUTCOMES[reason].isFailure) return reason;
  const isUnsupported = ending.isConfigured !== true && UNSUPPORTED_STATUSES.includes(status);
  return status >= 500 && !isUnsupported ? 'configured-error' : 'refused';
}

/** The part of {@link outcomeOf} for a backend's response that is complete and has no gRPC error. */
export function outcomeOfStatus(status: number): OutcomeName {
  if (status < 300 || status === NOT_MODIFIED) return 'success';
  if (status < 400) return 'redirect';
  return status < 500 ? 'client-error' : 'server-error';
}

function outcomeOfResponse({ status = 0, grpcStatus = 0, isConfigured }: Ending): OutcomeName {
  if (status === 200 && grpcStatus > 0)
    return isGrpcServerError(grpcStatus) ? 'grpc-server-error' : 'grpc-client-error';
  return status >= 500 && isConfigured === true ? 'configured-error' : outcomeOfStatus(status);
}

/** The request timeout and the idle timeout have one reason, whatever the request was waiting for. */
function outcomeOfTimeout({ phase, isClientSlow }: Ending): OutcomeName {
  if (phase === 'queue') return 'queue-timeout';
  if (phase === 'connect') return 'upstream-connect-timeout';
  if (phase !== 'body') return 'upstream-timeout';
  return isClientSlow === true ? 'client-timeout' : 'response-stalled';
}
