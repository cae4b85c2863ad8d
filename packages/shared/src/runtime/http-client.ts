/** The HTTP client for everything except proxied traffic and health checks: the CLI, and calls between nodes. */
import type { Agent, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { checkServerIdentity, type ConnectionOptions, type PeerCertificate } from 'node:tls';

type TlsOptions = Pick<ConnectionOptions, 'ca' | 'checkServerIdentity' | 'rejectUnauthorized'>;

export interface HttpRequest {
  readonly method: string;
  /** Replaces the path of the URL, and is sent without normalization, as a signed request needs. */
  readonly path?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | null;
  /** Used only for `https:` URLs. */
  readonly tls?: TlsOptions | null;
  /** `false` opens a new connection. The default is the global agent, which keeps connections alive. */
  readonly agent?: Agent | false;
  readonly signal?: AbortSignal | undefined;
  /** Includes the TLS handshake. */
  readonly connectTimeoutMs?: number;
  /** The longest time without any data on the connection. */
  readonly idleTimeoutMs?: number;
  readonly responseMaxBytes?: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

export class HttpClientError extends Error {
  /** The code of the underlying error, such as `ECONNREFUSED`. */
  readonly code: string | undefined;
  /** False if no connection was established, so that the request can safely be sent elsewhere. */
  readonly wasSent: boolean;

  constructor(cause: NodeJS.ErrnoException, wasSent: boolean) {
    super(cause.message || cause.code, { cause });
    this.name = 'HttpClientError';
    this.code = cause.code;
    this.wasSent = wasSent;
  }
}

/** Sends a request and resolves with the response once its header has arrived. The caller reads the body. */
export function openRequest(url: URL | string, request: HttpRequest): Promise<IncomingMessage> {
  const { method, path, body = null, agent, signal, connectTimeoutMs, idleTimeoutMs } = request;
  const headers = { ...request.headers, ...(body === null ? {} : { 'content-length': Buffer.byteLength(body) }) };
  return new Promise((resolve, reject) => {
    const isTls = new URL(url).protocol === 'https:';
    const options = { method, headers, agent, signal, timeout: idleTimeoutMs, ...(path === undefined ? {} : { path }) };
    // Most proxy threads never send a request, so they should not load the module.
    const outgoing = isTls
      ? httpsRequest(url, { ...options, ...request.tls })
      : process.getBuiltinModule('node:http').request(url, options);
    const timeOut = (what: string) => () => outgoing.destroy(new Error(`${what} timed out`));
    const connectTimer =
      connectTimeoutMs === undefined ? undefined : setTimeout(timeOut('connection'), connectTimeoutMs);
    let isConnected = false;
    const onConnect = (): void => {
      isConnected = true;
      clearTimeout(connectTimer);
    };
    outgoing.on('socket', (socket) => {
      // Node.js does not set `reusedSocket` if the request has waited in the queue of its agent.
      if (outgoing.reusedSocket || socket.bytesRead > 0) onConnect();
      else socket.once(isTls ? 'secureConnect' : 'connect', onConnect);
    });
    if (idleTimeoutMs !== undefined) outgoing.on('timeout', timeOut('response'));
    outgoing.on('error', (error) => {
      clearTimeout(connectTimer);
      reject(new HttpClientError(error, isConnected));
    });
    outgoing.on('response', (response) => {
      onConnect();
      resolve(response);
    });
    outgoing.end(body ?? undefined);
  });
}

/** Sends a request and reads the whole response. Any status is a result; only transport errors throw. */
export async function sendRequest(url: URL | string, request: HttpRequest): Promise<HttpResponse> {
  const response = await openRequest(url, request);
  const { responseMaxBytes = Infinity } = request;
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > responseMaxBytes) break;
      chunks.push(chunk);
    }
  } catch (cause) {
    throw new HttpClientError(new Error(`the response was incomplete: ${(cause as Error).message}`, { cause }), true);
  }
  if (bytes > responseMaxBytes) throw new HttpClientError(new Error('the response is too large'), true);
  return { status: response.statusCode ?? 0, headers: response.headers, text: Buffer.concat(chunks).toString() };
}

/**
 * TLS options for a call to another node. Its certificate must name either the host that was dialed or the node id,
 * because addresses change and identities do not. With a null `nodeId`, only the host is accepted.
 */
export function peerTlsOptions(ca: readonly string[], nodeId: string | null): TlsOptions {
  return {
    ca: [...ca],
    checkServerIdentity: (host, certificate) =>
      nodeId !== null && certificateNames(certificate).includes(nodeId)
        ? undefined
        : checkServerIdentity(host, certificate),
  };
}

function certificateNames({ subject, subjectaltname = '' }: PeerCertificate): string[] {
  const dnsNames = subjectaltname.split(', ').flatMap((name) => (name.startsWith('DNS:') ? [name.slice(4)] : []));
  return [...dnsNames, ...[subject?.CN ?? []].flat()];
}
