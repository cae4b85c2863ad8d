/**
 * Asks another node's API for something on behalf of this node or of its caller: to join its cluster, or what only the
 * leader can do. One request, one answer, bounded time.
 */
import {
  ERROR_CODES,
  type ErrorCode,
  FlotillaError,
  formatHostPort,
  type HostPort,
  type JoinResponse,
} from '@flotilla/shared';
import { peerTlsOptions, sendRequest } from '@flotilla/shared/runtime';
import { nodeResponseMaxBytes, nodeCallTimeoutMs } from '../limits.ts';
import { CALL_FIELD } from './node-identity.ts';
import { type NodeTls } from './node-tls.ts';

export interface NodeCall {
  readonly api: HostPort;
  readonly method: 'POST' | 'GET' | 'DELETE';
  readonly path: string;
  /** Whole value of the Authorization field, or null. */
  readonly authorization: string | null;
  /** By this node, see node-identity.ts. */
  readonly signature?: string;
  /** Which node it should be; null where any member will do. */
  readonly id: string | null;
  /** The API speaks https; null: http. */
  readonly tls: NodeTls | null;
  readonly body: object | null;
  /** Default: `nodeCallTimeoutMs`. */
  readonly timeoutMs?: number;
}

export interface JoinRequest {
  readonly id: string;
  readonly raft: string;
  readonly api: string;
  /** Drawn by the joining node's disk; drawn here where it is not given. */
  readonly replica?: string | undefined;
  readonly version?: string | undefined;
  /** What its version speaks; the first level where it does not say. */
  readonly featureLevel?: number | undefined;
  /** The cluster that it means; refused where it is another one. */
  readonly clusterName?: string | undefined;
}

export function askToJoin(options: {
  readonly api: HostPort;
  readonly token: string | null;
  readonly tls: NodeCall['tls'];
  readonly request: JoinRequest;
}): Promise<JoinResponse> {
  const { api, token, tls, request } = options;
  const authorization = token === null ? null : `Bearer ${token}`;
  return callNode({
    api,
    id: null,
    method: 'POST',
    path: '/v1/members',
    authorization,
    tls,
    body: request,
  }) as Promise<JoinResponse>;
}

/** The answer's body; its error, where it is one. */
export async function callNode(call: NodeCall): Promise<unknown> {
  const { api, id, method, path, authorization, signature, tls, body } = call;
  const { status, text } = await sendRequest(`${tls === null ? 'http' : 'https'}://${formatHostPort(api)}`, {
    method,
    path,
    headers: {
      ...(authorization === null ? {} : { authorization }),
      ...(signature === undefined ? {} : { [CALL_FIELD]: signature }),
      ...(body === null ? {} : { 'content-type': 'application/json' }),
    },
    body: body && JSON.stringify(body),
    tls: tls && peerTlsOptions(tls.ca, id),
    signal: AbortSignal.timeout(call.timeoutMs ?? nodeCallTimeoutMs),
    responseMaxBytes: nodeResponseMaxBytes,
  });
  let response: unknown;
  try {
    response = JSON.parse(text);
  } catch (error) {
    throw new Error(`the response is not JSON (status ${status})`, { cause: error });
  }
  if (status !== 200) throw errorOf(response, status);
  return response;
}

function errorOf(answer: unknown, status: number): Error {
  const { error } = answer as { error?: { code?: string; message?: string; hint?: string } };
  const code = error?.code ?? '';
  const message = error?.message ?? `status ${status}`;
  if (!(code in ERROR_CODES)) return new Error(message);
  return new FlotillaError(code as ErrorCode, message, error?.hint === undefined ? {} : { hint: error.hint });
}
