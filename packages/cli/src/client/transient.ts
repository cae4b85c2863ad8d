/** Defines the errors that a command may wait through. */
import { ApiError, UnknownOutcomeError, UnreachableError } from './errors.ts';

/**
 * Whether the request failed because a node, the leader or a gateway in between is unavailable for now. A write may
 * have taken effect all the same, so retry only those that are safe to repeat.
 */
export function isTransient(error: unknown): boolean {
  if (error instanceof ApiError) return [502, 503, 504].includes(error.status);
  return error instanceof UnreachableError || error instanceof UnknownOutcomeError;
}

export function nullIfTransient(error: unknown): null {
  if (isTransient(error)) return null;
  throw error;
}
