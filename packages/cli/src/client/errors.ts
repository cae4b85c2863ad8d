/** The errors that the API client throws. */
import type { ErrorResponse } from '@flotilla/shared';
import { parseError } from './response-body.ts';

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
export class UnknownOutcomeError extends Error {
  constructor(message: string) {
    super(`${message}; the change may have been applied, so check before you retry`);
    this.name = 'UnknownOutcomeError';
  }
}
