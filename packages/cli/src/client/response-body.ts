/** Parses the bodies of responses, which may come from an older node or from a server that is not a node at all. */
import type { ApiResponse, ErrorResponse } from '@flotilla/shared';

/**
 * Parses JSON from a node without validating it. The types describe the current version, so callers need a fallback for
 * each field that an older node does not send (see test/compatibility).
 */
export const parseResponse = <T>(text: string): T => JSON.parse(text) as T;

/** Returns true if the text is a node's response to `GET /live`. */
export function isNode(text: string): boolean {
  try {
    return parseResponse<Partial<ApiResponse<'GET /live'>> | null>(text)?.live === true;
  } catch {
    return false;
  }
}

/** Whether the API itself sent the error. The errors of a proxy may also have a code, but they have no retry advice. */
export const isApiError = (text: string): boolean => parseError(text).retry !== undefined;

/** Any field may be missing, because the text can come from a server that is not a node. */
export function parseError(text: string): Partial<ErrorResponse['error']> {
  try {
    return parseResponse<Partial<ErrorResponse> | null>(text)?.error ?? {};
  } catch {
    return {};
  }
}
