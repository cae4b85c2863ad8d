/** The outgoing connections to one peer: a control lane and a bulk lane that share the peer's addresses. */
import type { ReplicaId } from '../core/types.ts';
import type { TransportHandlers } from '../driver/ports.ts';
import type { LocalIdentity } from './identity.ts';
import { LaneDialer } from './lane-dialer.ts';
import * as limits from './limits.ts';
import type { PeerAddresses } from './peer-addresses.ts';

export interface Peer {
  readonly addresses: PeerAddresses;
  readonly control: LaneDialer;
  readonly bulk: LaneDialer;
}

/** Creates both dialers without starting them. Only the control lane reports the link as up or down. */
export function createPeer(
  local: LocalIdentity,
  replica: ReplicaId,
  addresses: PeerAddresses,
  handlers: TransportHandlers,
): Peer {
  const control = new LaneDialer({
    local,
    replica,
    addresses,
    channel: 'control',
    maxFrameBytes: limits.FRAME_CONTROL_MAX_BYTES,
    maxQueueBytes: limits.QUEUE_CONTROL_MAX_BYTES,
    onUp: () => handlers.onLinkUp(replica),
    onDown: (reset) => handlers.onLinkDown(replica, reset),
  });
  const bulk = new LaneDialer({
    local,
    replica,
    addresses,
    channel: 'bulk',
    maxFrameBytes: limits.FRAME_BULK_MAX_BYTES,
    maxQueueBytes: limits.QUEUE_BULK_MAX_BYTES,
    onUp: () => undefined,
    onDown: () => undefined,
  });
  return { addresses, control, bulk };
}
