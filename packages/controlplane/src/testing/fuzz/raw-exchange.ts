/** Sends a request as raw bytes over a new socket, so that no HTTP client can correct it. */
import { connect } from 'node:net';
import type { FuzzRequest } from './request-arbitrary.ts';

export interface RawResponse {
  /** 0 if the connection closed without a response. */
  readonly status: number;
  readonly text: string;
}

/** Sends the request, from `localAddress` if given. Rejects if the connection is still open after the timeout. */
export function exchangeRaw(
  address: { readonly host: string; readonly port: number; readonly localAddress?: string },
  { method, target, headers, body, sentRatio }: FuzzRequest,
  timeoutMs: number,
): Promise<RawResponse> {
  const payload = Buffer.from(body, 'utf8');
  const lines = [
    `${method} ${target} HTTP/1.1`,
    `host: ${address.host}:${address.port}`,
    'connection: close',
    ...headers.map(([name, value]) => `${name}: ${value}`),
    ...(payload.length > 0 ? [`content-length: ${payload.length}`] : []),
  ];
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    const socket = connect(address);
    const limit = setTimeout(() => {
      socket.destroy();
      reject(new Error(`no response within ${timeoutMs} ms`));
    }, timeoutMs);
    socket.on('connect', () => {
      socket.write(`${lines.join('\r\n')}\r\n\r\n`, 'utf8');
      socket.write(payload.subarray(0, Math.floor(payload.length * sentRatio)));
      // Close the connection after a truncated body, or the server would wait for the rest.
      if (isTruncated({ headers, sentRatio })) socket.end();
    });
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    // The server may close before it has read everything.
    socket.on('error', () => undefined);
    socket.on('close', () => {
      clearTimeout(limit);
      resolve(parse(Buffer.concat(chunks).toString('utf8')));
    });
  });
}

/** Returns true if the server may expect more of the body than is sent. */
export function isTruncated({ headers, sentRatio }: Pick<FuzzRequest, 'headers' | 'sentRatio'>): boolean {
  return sentRatio < 1 || headers.some(([name]) => name === 'transfer-encoding');
}

function parse(text: string): RawResponse {
  const final = text.replace(/^HTTP\/1\.1 100 Continue\r\n\r\n/, '');
  const end = final.indexOf('\r\n\r\n');
  const status = Number(/^HTTP\/1\.1 (\d{3})/.exec(final)?.[1] ?? 0);
  const rest = end === -1 ? '' : final.slice(end + 4);
  return { status, text: /\r\ntransfer-encoding: chunked/i.test(final.slice(0, end)) ? dechunk(rest) : rest };
}

function dechunk(text: string): string {
  const first = text.indexOf('\r\n');
  return text.slice(first + 2).split('\r\n')[0] ?? '';
}
