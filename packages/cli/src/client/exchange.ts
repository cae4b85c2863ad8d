/**
 * Sends one HTTP request to one server. Errors record whether the request may have reached the server, which decides
 * whether it is safe to retry.
 */
import { request as requestHttp } from 'node:http';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { request as requestHttps } from 'node:https';
import { RESPONSE_TIMEOUT_MS, CONNECT_TIMEOUT_MS } from '../limits.ts';

export interface ExchangeRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  /** PEM certificate of the CA to trust for HTTPS, or null to use the system's trust store. */
  readonly ca: string | null;
}

export interface ExchangeResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** The connection failed, or the server did not send a complete response. */
export class ExchangeError extends Error {
  /** False if the request cannot have reached the server. */
  readonly wasSent: boolean;

  constructor(message: string, wasSent: boolean) {
    super(message);
    this.name = 'ExchangeError';
    this.wasSent = wasSent;
  }
}

/** Resolves as soon as the response headers arrive. The caller must read the body. */
export function open(
  server: URL,
  request: ExchangeRequest,
  signal?: AbortSignal,
  timeoutMs = RESPONSE_TIMEOUT_MS,
): Promise<IncomingMessage> {
  const send = server.protocol === 'https:' ? requestHttps : requestHttp;
  return new Promise((resolve, reject) => {
    let connected = false;
    const outgoing = send(new URL(request.path, server), {
      method: request.method,
      headers: {
        ...request.headers,
        ...(request.body === null ? {} : { 'content-length': Buffer.byteLength(request.body) }),
      },
      timeout: timeoutMs,
      agent: false,
      ...(request.ca === null ? {} : { ca: request.ca }),
      ...(signal === undefined ? {} : { signal }),
    });
    const limit = setTimeout(() => outgoing.destroy(new Error('connection timed out')), CONNECT_TIMEOUT_MS);
    outgoing.on('socket', (socket) =>
      socket.once(server.protocol === 'https:' ? 'secureConnect' : 'connect', () => {
        connected = true;
        clearTimeout(limit);
      }),
    );
    outgoing.on('timeout', () => outgoing.destroy(new Error('response timed out')));
    outgoing.on('error', (error) => {
      clearTimeout(limit);
      reject(new ExchangeError(`${server.host}: ${describeError(error, server.protocol)}`, connected));
    });
    outgoing.on('response', resolve);
    outgoing.end(request.body ?? undefined);
  });
}

/** OpenSSL error codes for a certificate that no trusted CA has signed. */
const UNTRUSTED_CODES = [
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
];

/** Translates common TLS errors, such as the wrong URL scheme, into actionable messages. */
function describeError(error: NodeJS.ErrnoException, protocol: string): string {
  const code = error.code ?? '';
  if (protocol === 'https:' && code === 'EPROTO') return 'does not use TLS; try http:// instead of https://';
  if (protocol === 'http:' && (code === 'ECONNRESET' || code.startsWith('HPE_')))
    return `connection closed (${error.message}); check the address, or try https:// instead of http://`;
  if (UNTRUSTED_CODES.includes(code)) return `the certificate is not trusted (${code}); set --ca or FLOTILLA_CA`;
  return error.message || code;
}

/** Sends the request and reads the whole response. `timeoutMs` is an idle timeout. */
export async function exchange(
  server: URL,
  request: ExchangeRequest,
  timeoutMs = RESPONSE_TIMEOUT_MS,
): Promise<ExchangeResponse> {
  const incoming = await open(server, request, undefined, timeoutMs);
  try {
    const chunks: Buffer[] = [];
    for await (const chunk of incoming as AsyncIterable<Buffer>) chunks.push(chunk);
    const text = Buffer.concat(chunks).toString('utf8');
    return { status: incoming.statusCode ?? 0, headers: incoming.headers, text };
  } catch (error) {
    throw new ExchangeError(`${server.host}: the response was incomplete: ${(error as Error).message}`, true);
  }
}
