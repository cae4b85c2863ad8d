/** Client for the API of the node that serves the page. The endpoint determines the parameters and the response type. */
import type { ApiResponse, Endpoint, ErrorResponse } from '@flotilla/shared/api';
import { token } from './token.ts';

const TIMEOUT_MS = 10_000;
/** Validating and applying a configuration with thousands of routes takes much longer than a read. */
const WRITE_TIMEOUT_MS = 120_000;
/** A reverse proxy responds with these if it gets no response from the node. */
const GATEWAY_STATUSES = [502, 503, 504];

type ErrorBody = ErrorResponse['error'];

export class ApiError extends Error {
  /** The HTTP status, or 0 if the node did not respond. */
  readonly status: number;
  readonly hint: string;
  readonly code: ErrorBody['code'] | undefined;
  readonly details: ErrorBody['details'];

  constructor(status: number, { message, hint = '', code, details = [] }: Partial<ErrorBody>) {
    super(message);
    this.status = status;
    this.hint = hint;
    this.code = code;
    this.details = details;
  }
}

/** Returns the message of an error as a sentence, followed by its hint. */
export function errorText(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  const hint = error instanceof ApiError ? error.hint : '';
  return `${message.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase()).replace(/\.$/, '')}. ${hint}`.trim();
}

/** Query parameters. An array repeats the parameter, and `undefined` omits it. */
export type Query = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

/** Reads this node's copy of the state, which also works without a quorum. */
export const LOCAL = { consistency: 'local' } as const;

/** The names of the path parameters in a route pattern. */
type ParameterName<P extends string> = P extends `${string}:${infer Rest}`
  ? Rest extends `${infer Name}/${infer Tail}`
    ? Name | ParameterName<Tail>
    : Rest
  : never;

export interface Target {
  readonly query?: Query;
  readonly params?: Readonly<Record<string, string | number>>;
}

/** The options of a call, which must include `params` if the route has path parameters. */
export type OptionsOf<E extends Endpoint, Options> = [ParameterName<E>] extends [never]
  ? [options?: Options]
  : [options: Options & { readonly params: Readonly<Record<ParameterName<E>, string | number>> }];

interface RequestOptions extends Target {
  /** Sent as JSON. */
  readonly body?: unknown;
  /** Sent instead of `body`. */
  readonly yaml?: string;
  /** The write succeeds only if this is the current revision, or for 0, if there is no configuration yet. */
  readonly revision?: number;
}

export function pathOf(endpoint: Endpoint, { query = {}, params = {} }: Target = {}): string {
  const pattern = endpoint.slice(endpoint.indexOf(' ') + 1);
  const path = pattern.replace(/:\w+/g, (name) => encodeURIComponent(params[name.slice(1)] ?? ''));
  const pairs = Object.entries(query).flatMap(([name, values = []]) =>
    [values].flat().map((value) => `${name}=${encodeURIComponent(value)}`),
  );
  return pairs.length === 0 ? path : `${path}?${pairs.join('&')}`;
}

export interface TextResponse {
  /** 304 means that the caller's copy is still current. */
  readonly status: number;
  readonly etag: string | null;
  readonly text: string;
}

/** Sends a request with the token and reads the whole response. Throws an `ApiError` if that fails. */
export async function fetchText(path: string, init: RequestInit = {}): Promise<TextResponse> {
  const headers = new Headers(init.headers);
  if (!headers.has('accept')) headers.set('accept', 'application/json');
  if (token.peek() !== null) headers.set('authorization', `Bearer ${token.peek()}`);
  const isRead = (init.method ?? 'GET') === 'GET';
  const hint =
    isRead || /[?&]dryRun=true/.test(path) ? '' : 'The change may have been applied, so check before you retry.';
  const noResponse = () => new ApiError(0, { message: 'this node is not responding', hint });
  const signal = AbortSignal.timeout(isRead ? TIMEOUT_MS : WRITE_TIMEOUT_MS);
  let result: TextResponse;
  try {
    // The URL is relative, because a proxy may publish the dashboard below a path.
    const response = await fetch(`.${path}`, { ...init, headers, cache: 'no-store', signal });
    result = { status: response.status, etag: response.headers.get('etag'), text: await response.text() };
  } catch {
    throw noResponse();
  }
  if (result.status < 400) return result;
  const body = errorBody(result.text);
  if (body === undefined && GATEWAY_STATUSES.includes(result.status)) throw noResponse();
  throw new ApiError(result.status, body ?? { message: `the response has status ${result.status}` });
}

function errorBody(text: string): ErrorBody | undefined {
  try {
    const { error } = JSON.parse(text) as Partial<ErrorResponse>;
    return typeof error?.message === 'string' ? error : undefined;
  } catch {
    // A proxy in front of the node responds with its own error page.
    return undefined;
  }
}

export function parseJson({ status, text }: TextResponse): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new ApiError(status, {
      message: 'the response is not JSON',
      hint: 'If a proxy in front of this node requires a login, reload the page.',
    });
  }
}

/** Sends one request. To keep data up to date, use `usePoll`. */
export async function request<E extends Endpoint>(
  endpoint: E,
  ...[options]: OptionsOf<E, RequestOptions>
): Promise<ApiResponse<E>> {
  const { body, yaml, revision }: RequestOptions = options ?? {};
  const headers: Record<string, string> = {};
  if (revision === 0) headers['if-none-match'] = '*';
  else if (revision !== undefined) headers['if-match'] = `"${revision}"`;
  if (yaml !== undefined) headers['content-type'] = 'application/yaml';
  else if (body !== undefined) headers['content-type'] = 'application/json';
  const method = endpoint.slice(0, endpoint.indexOf(' '));
  const content = yaml ?? (body === undefined ? null : JSON.stringify(body));
  return parseJson(await fetchText(pathOf(endpoint, options), { method, headers, body: content })) as ApiResponse<E>;
}
