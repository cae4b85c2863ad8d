/**
 * Calls another node's API on behalf of a client, with this node's signature. Falls back to the client's own token if
 * the peer cannot verify the signature, because it does not have this node's new key yet.
 */
import { FlotillaError } from '@flotilla/shared';
import { callNode, type NodeCall } from './node-call.ts';
import type { Principal, NodeIdentity } from './node-identity.ts';

/** The client that called this node, with the full value of its Authorization header. */
export interface Caller extends Principal {
  readonly authorization: string | null;
}

export type CallAs = (call: Omit<NodeCall, 'authorization' | 'signature'>, caller: Caller) => Promise<unknown>;

export function callingAs(identity: NodeIdentity): CallAs {
  return async (call, { authorization, ...principal }) => {
    const signature = call.id === null ? null : identity.sign(call.id, call, principal);
    if (signature === null) return callNode({ ...call, authorization });
    try {
      return await callNode({ ...call, signature, authorization: null });
    } catch (error) {
      const isUnknown = error instanceof FlotillaError && error.code === 'UNAUTHENTICATED';
      if (!isUnknown || authorization === null) throw error;
      return callNode({ ...call, authorization });
    }
  };
}
