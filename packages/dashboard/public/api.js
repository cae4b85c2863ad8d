// @ts-check
/** Client for the API of the node that serves the page. Sends the token of this browser tab, if there is one. */

const TOKEN_KEY = 'flotilla-token';
const TIMEOUT_MS = 10_000;

/** An API error. `status` is 0 if the node did not respond. */
export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {{ message: string, hint?: string, code?: string, details?: { path: string, message: string }[] }} error
   */
  constructor(status, { message, hint = '', code = '', details = [] }) {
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

/** @param {string} path @param {RequestInit} [init] @returns {Promise<Response>} */
async function request(path, init = {}) {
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
  const body = await response.json().catch(() => null);
  throw new ApiError(response.status, body?.error ?? { message: `this node returned HTTP ${response.status}` });
}

/** @param {string} path @returns {Promise<any>} */
export const get = async (path) => (await request(path, { headers: { accept: 'application/json' } })).json();

/** @typedef {{ path: string, tag: string | null, data: any }} CachedResponse */

/**
 * Conditional GET for polling. Returns the `previous` object itself if nothing has changed.
 * @param {string} path @param {CachedResponse | undefined} previous @returns {Promise<CachedResponse>}
 */
export async function getCached(path, previous) {
  /** @type {Record<string, string>} */
  const headers = { accept: 'application/json' };
  if (previous?.path === path && previous.tag !== null) headers['if-none-match'] = previous.tag;
  const response = await request(path, { headers });
  if (previous !== undefined && response.status === 304) return previous;
  return { path, tag: response.headers.get('etag'), data: await response.json() };
}

/**
 * Fetches a resource as YAML, with the revision for a later conditional write.
 * @param {string} path @returns {Promise<{ yaml: string, revision: number }>}
 */
export async function getYaml(path) {
  const response = await request(path, { headers: { accept: 'application/yaml' } });
  return { yaml: await response.text(), revision: Number((response.headers.get('etag') ?? '').replaceAll('"', '')) };
}

/**
 * Sends a write. With `revision`, it succeeds only if that is the current revision, or for 0, if none exists yet.
 * @param {'PUT' | 'PATCH' | 'POST' | 'DELETE'} method @param {string} path
 * @param {{ body?: unknown, yaml?: string, revision?: number | null }} [what]
 * @returns {Promise<any>}
 */
export async function send(method, path, { body, yaml, revision = null } = {}) {
  /** @type {Record<string, string>} */
  const headers = revision === null ? {} : revision === 0 ? { 'if-none-match': '*' } : { 'if-match': `"${revision}"` };
  if (yaml !== undefined) headers['content-type'] = 'application/yaml';
  else if (body !== undefined) headers['content-type'] = 'application/json';
  const content = yaml ?? (body === undefined ? null : JSON.stringify(body));
  return (await request(path, { method, headers, body: content })).json();
}

/** Encodes a path segment or query value. @param {string} name */
export const encodePart = (name) => encodeURIComponent(name);
