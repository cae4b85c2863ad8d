/** The errors that the API client throws. */
import { type ErrorResponse, EXIT, FLOOR } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { parseError } from './response-body.ts';

export const UPGRADE_WAYS = `Upgrade a cluster from before ${FLOOR.version} to that version first, with its own command, and finish that upgrade. Or make a backup, stop all nodes, and start this version on the same disks.`;

/** An error response from the API. */
export class ApiError extends Error {
  readonly status: number;
  readonly code: string;
  readonly hint: string;
  readonly details: ErrorResponse['error']['details'];

  constructor(status: number, text: string) {
    const error = parseError(text);
    super(String(error.message ?? `HTTP ${status}`));
    this.name = 'ApiError';
    this.status = status;
    this.code = String(error.code ?? `HTTP_${status}`);
    this.hint = String(error.hint ?? '');
    this.details = Array.isArray(error.details)
      ? error.details.map((detail) => ({ path: String(detail?.path ?? ''), message: String(detail?.message ?? '') }))
      : [];
  }
}

/** None of the servers could be reached. */
export class UnreachableError extends Error {
  constructor(errors: readonly string[]) {
    super(`no server is reachable:\n${[...new Set(errors)].map((message) => `  ${message}`).join('\n')}`);
    this.name = 'UnreachableError';
  }
}

/** A write was sent but no response arrived, so it may or may not have taken effect. */
export class UnknownOutcomeError extends CliError {
  constructor(message: string) {
    super(EXIT.unavailable, `${message}; the change may have been applied, so check before you retry`);
    this.name = 'UnknownOutcomeError';
  }
}

/** The node lacks a route of the API, so it runs a version that this command does not support. */
export class OldNodeError extends CliError {
  constructor(server: string, endpoint: string) {
    super(EXIT.failure, `${server} runs a version without ${endpoint}. ${UPGRADE_WAYS}`);
    this.name = 'OldNodeError';
  }
}

/** The code of an error of the API, or an HTTP status, which also matches the responses of a gateway. */
type ErrorCode = string | number;

export const hasErrorCode = (error: unknown, ...codes: readonly ErrorCode[]): boolean =>
  error instanceof ApiError && (codes.includes(error.code) || codes.includes(error.status));

/** Returns a handler for `catch` that turns these errors into null, and throws all others. */
export function nullOn(...codes: readonly ErrorCode[]): (error: unknown) => null {
  return (error) => {
    if (hasErrorCode(error, ...codes)) return null;
    throw error;
  };
}

/** Returns a handler for `catch` that replaces this error with a message, and throws all others as they are. */
export function explainOn(code: ErrorCode, message: string): (error: unknown) => never {
  return (error) => {
    throw hasErrorCode(error, code) ? new CliError(EXIT.failure, message) : error;
  };
}
