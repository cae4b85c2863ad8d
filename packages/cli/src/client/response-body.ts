/** Parses the bodies of responses, which may come from a server that is not a node at all. */
import type { ApiResponse, ErrorResponse } from '@flotilla/shared';

/** Parses JSON from a node without validating it. Fields that the previous release does not send must be optional. */
export const parseResponse = <T>(text: string): T => JSON.parse(text) as T;

function parseIfJson<T>(text: string): Partial<T> | null {
  try {
    return parseResponse(text);
  } catch {
    return null;
  }
}

/** Returns true if the text is a node's response to `GET /live`. */
export const isNode = (text: string): boolean => parseIfJson<ApiResponse<'GET /live'>>(text)?.live === true;

/** Whether the API itself sent the error. The errors of a proxy may also have a code, but they have no retry advice. */
export const isApiError = (text: string): boolean => parseError(text).retry !== undefined;

/** An unknown route and an unknown resource have the same error code in every release, so only the text tells them apart. */
export const isUnknownRoute = (text: string): boolean => text.includes('"there is nothing at /');

/** Any field may be missing, because the text can come from a server that is not a node. */
export const parseError = (text: string): Partial<ErrorResponse['error']> =>
  parseIfJson<ErrorResponse>(text)?.error ?? {};
