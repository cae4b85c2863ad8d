/**
 * A call to another node's API on behalf of a caller: signed by this node. A version that cannot tell asks for a token; so does a
 * node that has not heard yet that this one has started again. Then the caller's own token is shown.
 */
import { FlotillaError } from '@flotilla/shared';
import { callNode, type NodeCall } from './node-call.ts';
import type { Asker, NodeIdentity } from './node-identity.ts';

/** Who asked this node, and the whole value of the Authorization field it was asked with. */
export interface Caller extends Asker {
  readonly authorization: string | null;
}

export type CallAs = (call: Omit<NodeCall, 'authorization' | 'signature'>, caller: Caller) => Promise<unknown>;

export function callingAs(identity: NodeIdentity): CallAs {
  return async (call, { authorization, ...asker }) => {
    const signature = call.id === null ? null : identity.sign(call.id, call, asker);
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
