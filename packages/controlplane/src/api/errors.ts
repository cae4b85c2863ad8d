/**
 * Converts Raft, Fastify and unexpected errors to the API's error format. Unexpected errors become INTERNAL, and their
 * details appear only in the log.
 */
import { RaftError, type RaftErrorCode } from '@flotilla/raft';
import { type ErrorCode, type ErrorResponse, errorText, FlotillaError, reword, rewordMessage } from '@flotilla/shared';
import { ERRORS_MAX_COUNT } from '@flotilla/shared/schema';
import type { FastifyError, FastifyReply } from 'fastify';

const FROM_RAFT: Readonly<Record<RaftErrorCode, ErrorCode>> = {
  NO_LEADER: 'NO_LEADER',
  NO_QUORUM: 'NO_QUORUM',
  NOT_LEADER: 'NO_LEADER',
  OVERLOADED: 'OVERLOADED',
  UNKNOWN_OUTCOME: 'UNKNOWN_OUTCOME',
  CONF_PENDING: 'CONFLICT',
  CONF_INVALID: 'CONFLICT',
  DISK_FULL: 'DISK_FULL',
  DISK: 'STOPPING',
  DAMAGED: 'STOPPING',
  STOPPED: 'STOPPING',
  TIMEOUT: 'NO_LEADER',
  NOT_MEMBER: 'STOPPING',
  TOO_LARGE: 'TOO_LARGE',
};

const FROM_STATUS: Readonly<Record<number, ErrorCode>> = {
  400: 'BAD_REQUEST',
  404: 'NOT_FOUND',
  405: 'METHOD_NOT_ALLOWED',
  413: 'TOO_LARGE',
  414: 'TOO_LARGE',
  415: 'UNSUPPORTED_MEDIA_TYPE',
  429: 'TOO_MANY',
};

/** Converts any thrown value to a FlotillaError. */
export function toFlotillaError(error: unknown): FlotillaError {
  if (error instanceof FlotillaError) return error;
  if (error instanceof RaftError) {
    const { code, message, hint } = error;
    return new FlotillaError(FROM_RAFT[code], message, { cause: error, ...(hint === null ? {} : { hint }) });
  }
  const framework = error as Partial<FastifyError> | null;
  if (framework?.validation !== undefined) return fromValidation(framework as FastifyError);
  const code = FROM_STATUS[framework?.statusCode ?? 0];
  if (code !== undefined) return new FlotillaError(code, errorText(error), { cause: error });
  return new FlotillaError('INTERNAL', 'internal error', { cause: error });
}

function fromValidation(error: FastifyError): FlotillaError {
  const where = error.validationContext ?? 'request';
  const errors = error.validation ?? [];
  // A union reports one error per alternative. Prefer errors other than type mismatches: they come from the intended
  // alternative.
  const isChoice = ({ keyword }: { keyword: string }): boolean => keyword === 'anyOf' || keyword === 'oneOf';
  const specific = errors.some(isChoice) ? errors.filter((item) => !isChoice(item) && item.keyword !== 'type') : errors;
  const relevant = specific.length > 0 ? specific : errors;
  const details = relevant.slice(0, ERRORS_MAX_COUNT).map(({ instancePath, message, params }) => {
    const named = params['additionalProperty'] ?? params['allowedValues'];
    const extra = named === undefined ? '' : ` (${[named].flat().join(', ')})`;
    return { path: `${where}${instancePath.replaceAll('/', '.')}`, message: `${message ?? 'is invalid'}${extra}` };
  });
  const omittedCount = relevant.length - details.length;
  if (omittedCount > 0) details.push({ path: '', message: `and ${omittedCount} more errors` });
  const first = details[0];
  const text = first === undefined ? 'the request is invalid' : `${first.path} ${first.message}`;
  return new FlotillaError('BAD_REQUEST', text, { details });
}

export function errorBody(error: FlotillaError): ErrorResponse {
  const { code, message, hint, retry, details } = error;
  return { error: { code, message: reword(message), hint, retry, details: details.map(rewordMessage) } };
}

export function sendError(reply: FastifyReply, error: FlotillaError): void {
  if (error.retry === 'after' || error.retry === 'other-node')
    void reply.header('retry-after', String(error.retryAfterSeconds));
  if (error.code === 'UNAUTHENTICATED') void reply.header('www-authenticate', 'Bearer');
  void reply
    .code(error.status)
    .type('application/json; charset=utf-8')
    .send(JSON.stringify(errorBody(error)));
}
