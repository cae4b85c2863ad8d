/**
 * Sends a single request with a timeout to another node's API, for example to join its cluster or to forward a request
 * to the leader.
 */
import type { Agent } from 'node:http';
import { ERROR_CODES, type ErrorCode, FlotillaError, formatHostPort, type HostPort } from '@flotilla/shared';
import { peerTlsOptions, sendRequest } from '@flotilla/shared/runtime';
import { NODE_RESPONSE_MAX_BYTES, NODE_CALL_TIMEOUT_MS } from '../limits.ts';
import { CALL_FIELD } from './node-identity.ts';
import { type NodeTls } from './node-tls.ts';

export interface NodeCall {
  readonly api: HostPort;
  readonly method: 'POST' | 'GET' | 'DELETE';
  readonly path: string;
  /** The full value of the Authorization header, or null. */
  readonly authorization: string | null;
  /** This node's signature of the call. See node-identity.ts. */
  readonly signature?: string;
  /** The expected ID of the peer, or null if any member is acceptable. */
  readonly id: string | null;
  /** TLS settings, or null for plain HTTP. */
  readonly tls: NodeTls | null;
  /** An agent that has the TLS settings for this peer. Without one, each TLS call opens a new connection. */
  readonly agent?: Agent;
  readonly body: object | null;
  /** Default: `NODE_CALL_TIMEOUT_MS`. */
  readonly timeoutMs?: number;
}

export interface JoinRequest {
  readonly id: string;
  readonly raft: string;
  readonly api: string;
  /** The replica ID from the joining node's disk. If it is missing, the receiving node generates one. */
  readonly replica?: string | undefined;
  readonly version?: string | undefined;
  /** The highest feature level that the joining node supports. Defaults to 1. */
  readonly featureLevel?: number | undefined;
  /** The expected cluster name. The request is rejected if it does not match. */
  readonly clusterName?: string | undefined;
}

/**
 * Calls the address in the setting `join`, which has no scheme. A node without TLS sends the token only after that
 * address has responded as an unencrypted API, because it may belong to a cluster with TLS or to another program.
 */
export async function callJoinAddress(
  call: Omit<NodeCall, 'id' | 'authorization'>,
  token: string | null,
): Promise<unknown> {
  const anonymous = { ...call, id: null, authorization: null };
  if (token === null) return callNode(anonymous);
  if (call.tls === null) {
    const response = await callNode({ ...anonymous, method: 'GET', path: '/live', body: null });
    if ((response as { live?: unknown } | null)?.live !== true) throw new Error('it is not the API of a Flotilla node');
  }
  return callNode({ ...anonymous, authorization: `Bearer ${token}` });
}

/** Returns the parsed response body, or throws the error that the response contains. */
export async function callNode(call: NodeCall): Promise<unknown> {
  const { api, id, method, path, authorization, signature, tls, agent, body } = call;
  const { status, text } = await sendRequest(`${tls === null ? 'http' : 'https'}://${formatHostPort(api)}`, {
    method,
    path,
    headers: {
      ...(authorization === null ? {} : { authorization }),
      ...(signature === undefined ? {} : { [CALL_FIELD]: signature }),
      ...(body === null ? {} : { 'content-type': 'application/json' }),
    },
    body: body && JSON.stringify(body),
    ...(agent === undefined ? { tls: tls && peerTlsOptions(tls.ca, id) } : { agent }),
    signal: AbortSignal.timeout(call.timeoutMs ?? NODE_CALL_TIMEOUT_MS),
    responseMaxBytes: NODE_RESPONSE_MAX_BYTES,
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

function errorOf(response: unknown, status: number): Error {
  const { error } = response as { error?: { code?: string; message?: string; hint?: string } };
  const code = error?.code ?? '';
  const message = error?.message ?? `status ${status}`;
  if (!(code in ERROR_CODES)) return new Error(message);
  return new FlotillaError(code as ErrorCode, message, error?.hint === undefined ? {} : { hint: error.hint });
}
