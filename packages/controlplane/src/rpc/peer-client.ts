/** Sends API requests to a peer on behalf of a client. */
import { errorText, FlotillaError, parseHostPort, type PortError } from '@flotilla/shared';
import { NODE_CALL_TIMEOUT_MS } from '../limits.ts';
import type { ClusterHost } from '../host/cluster-host.ts';
import type { Caller } from './delegated-call.ts';
import { type CallingNode, PeerConnections } from './peer-connections.ts';

export interface MemberCall {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly caller: Caller;
  /** The body of a POST request. Defaults to an empty object. */
  readonly body?: object;
  readonly timeoutMs?: number;
  /** Saves a repeated call its TLS handshake, which on fifty peers would cost more than the calls. */
  readonly keepAlive?: boolean;
}

export interface NodePortError extends PortError {
  readonly node: string;
}

/** Returns the member's response or throws its error. Throws UNREACHABLE if it does not respond. */
export type CallMember = (id: string, call: MemberCall) => Promise<unknown>;

export function memberCaller(node: CallingNode, host: () => ClusterHost): CallMember {
  // Idle connections close by themselves, and do not keep the thread alive.
  const connections = new PeerConnections(node);
  return async (id, call) => {
    const { method, path, caller, timeoutMs = NODE_CALL_TIMEOUT_MS } = call;
    const { members } = host().state;
    const row = members.get(id);
    if (row === undefined) throw new FlotillaError('NOT_FOUND', `${id} is not a member`);
    const api = parseHostPort(row.api);
    if (api === null) throw new FlotillaError('CONFLICT', `this node does not know the address of ${id} yet`);
    const body = method === 'POST' ? (call.body ?? {}) : null;
    const tls = node.tls(id);
    if (connections.size >= members.size) connections.keepOnly(members.sortedKeys());
    const pooled = call.keepAlive === true ? { agent: connections.agentFor(id) } : {};
    const pending = node.callAs({ api, id, method, path, tls, body, timeoutMs, ...pooled }, caller);
    return pending.catch((error: unknown) => {
      if (error instanceof FlotillaError) throw error;
      throw new FlotillaError('UNREACHABLE', `${id} at ${row.api} does not respond: ${errorText(error)}`);
    });
  };
}
