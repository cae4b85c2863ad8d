// @ts-check
/** Client for the API of the node that serves the page. Sends the token of this browser tab, if there is one. */

/** @import { ApiResponse, DryRunResponse, Endpoint, ErrorResponse } from '@flotilla/shared/api' */

const TOKEN_KEY = 'flotilla-token';
const TIMEOUT_MS = 10_000;

/** An API error. `status` is 0 if the node did not respond. */
export class ApiError extends Error {
  /** @param {number} status @param {{ message: string } & Partial<ErrorResponse['error']>} error */
  constructor(status, { message, hint = '', code, details = [] }) {
    super(message);
    this.status = status;
    this.hint = hint;
    this.code = code;
    this.details = details;
  }
}

/** Returns the error message followed by its hint. @param {unknown} error @returns {string} */
export function errorText(error) {
  if (!(error instanceof ApiError)) return error instanceof Error ? error.message : 'failed';
  const { message, hint } = error;
  return hint === '' ? message : `${message}. ${hint}`;
}

/** Stores the token for this tab only. It never appears in a URL. @param {string} token */
export function rememberToken(token) {
  if (token === '') sessionStorage.removeItem(TOKEN_KEY);
  else sessionStorage.setItem(TOKEN_KEY, token);
}

export const hasToken = () => sessionStorage.getItem(TOKEN_KEY) !== null;

/**
 * Fetches `path` with the token, and throws an `ApiError` if the request fails.
 * @param {string} path @param {RequestInit} [init] @returns {Promise<Response>}
 */
async function fetchChecked(path, init = {}) {
  const token = sessionStorage.getItem(TOKEN_KEY);
  const headers = new Headers(init.headers);
  if (token !== null) headers.set('authorization', `Bearer ${token}`);
  let response;
  try {
    response = await fetch(path, { ...init, headers, cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS) });
  } catch {
    throw new ApiError(0, { message: 'this node is not responding' });
  }
  // 304 means that the caller's cached response is still valid.
  if (response.ok || response.status === 304) return response;
  /** @type {Partial<ErrorResponse> | null} */
  const body = await response.json().catch(() => null);
  throw new ApiError(response.status, body?.error ?? { message: `this node returned HTTP ${response.status}` });
}

/**
 * The names of the path parameters in a route pattern.
 * @template {string} P
 * @typedef {P extends `${string}:${infer Rest}`
 *   ? Rest extends `${infer Name}/${infer Tail}` ? Name | ParamName<Tail> : Rest
 *   : never} ParamName
 */
/**
 * Query parameters. An array repeats the parameter, and `undefined` omits it.
 * @typedef {Record<string, string | number | boolean | readonly string[] | undefined>} Query
 */
/**
 * @typedef {object} Options
 * @property {Query} [query]
 * @property {unknown} [body] sent as JSON
 * @property {string} [yaml] sent instead of `body`
 * @property {number} [revision] the write succeeds only if this is the current revision, or for 0, if none exists yet
 */
/**
 * The options of a request. They must include `params` if the route has path parameters.
 * @template {Endpoint} E
 * @typedef {[ParamName<E>] extends [never]
 *   ? [options?: Options]
 *   : [options: Options & { params: Record<ParamName<E>, string | number> }]} Arguments
 */

/** Reads this node's copy of the state, which also works without a quorum. */
export const LOCAL = { consistency: 'local' };

/** @param {Endpoint} endpoint @param {Query} query @param {Record<string, string | number>} [params] */
function pathOf(endpoint, query, params = {}) {
  const pattern = endpoint.slice(endpoint.indexOf(' ') + 1);
  const path = pattern.replace(/:\w+/g, (name) => encodeURIComponent(params[name.slice(1)] ?? ''));
  const pairs = Object.entries(query).flatMap(([name, values = []]) =>
    [values].flat().map((value) => `${name}=${encodeURIComponent(value)}`),
  );
  return pairs.length === 0 ? path : `${path}?${pairs.join('&')}`;
}

/**
 * Sends a request and returns its JSON response. The endpoint determines the method, the path and the response type.
 * @template {Endpoint} E
 * @param {E} endpoint @param {Arguments<E>} rest @returns {Promise<ApiResponse<E>>}
 */
export async function request(endpoint, ...rest) {
  /** @type {Options & { params?: Record<string, string | number> }} */
  const { params, query = {}, body, yaml, revision } = rest[0] ?? {};
  /** @type {Record<string, string>} */
  const headers = { accept: 'application/json' };
  if (revision === 0) headers['if-none-match'] = '*';
  else if (revision !== undefined) headers['if-match'] = `"${revision}"`;
  if (yaml !== undefined) headers['content-type'] = 'application/yaml';
  else if (body !== undefined) headers['content-type'] = 'application/json';
  const content = yaml ?? (body === undefined ? null : JSON.stringify(body));
  const method = endpoint.slice(0, endpoint.indexOf(' '));
  return (await fetchChecked(pathOf(endpoint, query, params), { method, headers, body: content })).json();
}

/**
 * Previews a configuration change without applying it.
 * @param {'PUT /v1/config' | 'POST /v1/config/rollback'} endpoint @param {Pick<Options, 'body' | 'yaml'>} content
 */
export const dryRun = async (endpoint, content) =>
  /** @type {DryRunResponse} */ (await request(endpoint, { ...content, query: { dryRun: true } }));

/**
 * @template {Endpoint} E
 * @typedef {{ path: string, tag: string | null, data: ApiResponse<E> }} CachedResponse
 */

/**
 * Conditional GET for polling. Returns the `previous` object itself if nothing has changed.
 * @template {Endpoint} E
 * @param {E} endpoint @param {Query} query @param {CachedResponse<E> | undefined} previous
 * @returns {Promise<CachedResponse<E>>}
 */
export async function getCached(endpoint, query, previous) {
  const path = pathOf(endpoint, query);
  /** @type {Record<string, string>} */
  const headers = { accept: 'application/json' };
  if (previous?.path === path && previous.tag !== null) headers['if-none-match'] = previous.tag;
  const response = await fetchChecked(path, { headers });
  if (previous !== undefined && response.status === 304) return previous;
  return { path, tag: response.headers.get('etag'), data: await response.json() };
}

/**
 * Fetches the configuration as YAML, with the revision for a later conditional write.
 * @returns {Promise<{ yaml: string, revision: number }>}
 */
export async function getConfigYaml() {
  const response = await fetchChecked(pathOf('GET /v1/config', LOCAL), { headers: { accept: 'application/yaml' } });
  return { yaml: await response.text(), revision: Number((response.headers.get('etag') ?? '').replaceAll('"', '')) };
}
