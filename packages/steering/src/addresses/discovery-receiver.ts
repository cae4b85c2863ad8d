/** Receives the IPv6 neighbor discovery messages of other machines on one link (RFC 4861). */
import { isSystemError, NativeSocket } from '@flotilla/native';
import { acceptOnly } from '../bfd/socket-options.ts';
import { u32 } from '../system/netlink.ts';
import { FrameReceiver } from '../system/packet-socket.ts';
import { discoveryTarget, ETHER_TYPE_IPV6, solicitedNodeGroup } from './frames.ts';

const [IPPROTO_IPV6, IPPROTO_ICMPV6] = [41, 58];
const IPV6_JOIN_GROUP = 20;

/** The kernel runs a filter on every IPv6 packet while the socket is open, so it is opened only at its first use. */
export class DiscoveryReceiver {
  readonly #linkIndex: number;
  readonly #type: number;
  #frames: FrameReceiver | null = null;
  #groups: { readonly socket: NativeSocket; readonly key: string } | null = null;

  /** `type` is the ICMPv6 type to receive. */
  constructor(linkIndex: number, type: number) {
    this.#linkIndex = linkIndex;
    this.#type = type;
  }

  /** Returns false if messages cannot be received. */
  open(): boolean {
    this.#frames ??= FrameReceiver.open(this.#linkIndex, ETHER_TYPE_IPV6, (socket) =>
      acceptOnly(socket, [
        { offset: 6, value: IPPROTO_ICMPV6 },
        { offset: 7, value: 255 },
        { offset: 40, value: this.#type },
      ]),
    );
    return this.#frames !== null;
  }

  /** Joins the solicited-node groups of these addresses, because switches and network cards filter multicast. */
  join(ips: readonly string[]): void {
    const key = ips.join();
    if (this.#groups?.key === key) return;
    this.#groups?.socket.close();
    this.#groups = null;
    for (const ip of ips) {
      try {
        this.#groups ??= { socket: NativeSocket.open('ipv6', 'datagram'), key };
        const membership = Buffer.concat([solicitedNodeGroup(ip), u32(this.#linkIndex)]);
        this.#groups.socket.setOption(IPPROTO_IPV6, IPV6_JOIN_GROUP, membership);
      } catch (error) {
        // Two addresses can share a group, and the link may have no IPv6.
        if (!isSystemError(error)) throw error;
      }
    }
  }

  /** The target addresses of the messages since the last call. */
  targets(ownMac: string): string[] {
    return this.#frames?.receive().flatMap((frame) => discoveryTarget(frame, ownMac) ?? []) ?? [];
  }

  close(): void {
    this.#frames?.close();
    this.#groups?.socket.close();
  }
}
