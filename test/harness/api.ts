/** A minimal API client for one node. It does not retry or fail over, and does not throw on error statuses. */
import { type IncomingMessage, request } from 'node:http';
import { request as requestWithTls } from 'node:https';
import { gunzipSync } from 'node:zlib';

export interface TestResponse {
  readonly status: number;
  // oxlint-disable-next-line typescript/no-explicit-any -- tests assert on the shape of each response
  readonly body: any;
  readonly text: string;
  readonly headers: Headers;
}

export interface ApiRequestOptions {
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
  readonly token?: string;
  /** The CA that verifies an HTTPS server. */
  readonly ca?: string;
}

/** A node builds the document on the first request, at a low priority, which takes long on a busy machine. */
const OPENAPI_TIMEOUT_MS = 60_000;

export type ApiCall = (method: string, path: string, options?: ApiRequestOptions) => Promise<TestResponse>;

/** Creates a client for `http://host:port` or `https://host:port`. A call rejects only if no response arrives. */
export function apiOf(base: string, defaults: Readonly<Record<string, string>> = {}): ApiCall {
  return async (method, path, options = {}) => {
    const { response, bytes } = await exchange(method, new URL(`${base}${path}`), {
      ...options,
      headers: { ...defaults, ...options.headers },
    }).catch((cause: unknown) => {
      throw new Error(`no response to ${method} ${base}${path}: ${String(cause)}`, { cause });
    });
    const headers = new Headers(
      Object.entries(response.headersDistinct).flatMap(([name, values = []]) =>
        values.map((value): [string, string] => [name, value]),
      ),
    );
    const text = (headers.get('content-encoding') === 'gzip' ? gunzipSync(bytes) : bytes).toString();
    let body: unknown = text;
    try {
      body = JSON.parse(text);
    } catch {
      // Some responses, such as /metrics and the dashboard, are not JSON.
    }
    return { status: response.statusCode!, body, text, headers };
  };
}

/** Tests poll a lot, and `fetch` takes twice the CPU time. */
function exchange(
  method: string,
  url: URL,
  options: ApiRequestOptions,
): Promise<{ response: IncomingMessage; bytes: Buffer }> {
  const { timeoutMs = url.pathname === '/openapi.json' ? OPENAPI_TIMEOUT_MS : 10_000 } = options;
  const body = options.body === undefined ? undefined : Buffer.from(JSON.stringify(options.body));
  const headers = {
    ...(body && { 'content-type': 'application/json', 'content-length': body.length }),
    ...(options.token !== undefined && { authorization: `Bearer ${options.token}` }),
    ...options.headers,
  };
  const send = url.protocol === 'https:' ? requestWithTls : request;
  return new Promise((resolve, reject) => {
    // Disable keep-alive: a pooled connection to a killed node would fail the first call after its restart.
    const outgoing = send(url, { method, headers, agent: false, ca: options.ca }, (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', reject);
      response.on('end', () => resolve({ response, bytes: Buffer.concat(chunks) }));
    });
    const timer = setTimeout(() => outgoing.destroy(new Error(`timeout after ${timeoutMs} ms`)), timeoutMs);
    outgoing.on('error', reject).on('close', () => clearTimeout(timer));
    outgoing.end(body);
  });
}
