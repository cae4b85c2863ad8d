/**
 * Path MTU discovery for the kernel engine. Backends send from the virtual address, so a router's "packet too big" goes
 * to its holder. This passes it to the backends of the listener. Only the one with the connection acts on it, because
 * TCP checks the ports and the sequence number. nftables cannot do this: it cannot rewrite the quoted packet.
 */
import { isSystemError, NativeSocket } from '@flotilla/native';
import { addressBytes, ipFromBytes, type KernelService } from '@flotilla/shared';
import { ipSocketAddress } from '@flotilla/shared/runtime';
import { internetChecksum } from '../system/checksum.ts';
import { RELAYED_MAX_PER_SECOND } from './limits.ts';

const ICMP_HEADER_BYTES = 8;
const PROTOCOLS = { tcp: 6, udp: 17 } as const;

/** Packet layout by family. Offsets are relative to the quoted IP header. Each filter admits a single ICMP type. */
const FAMILIES = {
  ipv4: {
    protocol: 1,
    type: 3,
    code: 4,
    protocolAt: 9,
    sourceAt: 12,
    addressBytes: 4,
    filterLevel: 255,
    filter: Buffer.of(0xf7, 0xff, 0xff, 0xff),
  },
  ipv6: {
    protocol: 58,
    type: 2,
    code: 0,
    protocolAt: 6,
    sourceAt: 8,
    addressBytes: 16,
    filterLevel: 58,
    filter: Buffer.alloc(32, 0xff).fill(0xfb, 0, 1),
  },
} as const;
type Family = keyof typeof FAMILIES;
const ICMP_FILTER = 1;

const ipv4HeaderBytes = (packet: Buffer, at = 0): number => ((packet[at] ?? 0) & 0xf) * 4;

/**
 * Returns the copies of an ICMP error to send to backends, or none if it matches no service.
 * `message` has no IP header.
 */
function relayedMessages(
  family: Family,
  message: Buffer,
  services: readonly KernelService[],
): { readonly to: string; readonly message: Buffer }[] {
  const layout = FAMILIES[family];
  const sourceAt = ICMP_HEADER_BYTES + layout.sourceAt;
  const portAt =
    ICMP_HEADER_BYTES + (family === 'ipv4' ? Math.max(20, ipv4HeaderBytes(message, ICMP_HEADER_BYTES)) : 40);
  if (message.length < portAt + 8 || message[0] !== layout.type || message[1] !== layout.code) return [];
  if (family === 'ipv4' && internetChecksum(message) !== 0) return [];
  const source = ipFromBytes(message.subarray(sourceAt, sourceAt + layout.addressBytes));
  const service = services.find(
    ({ addresses, port, protocol }) =>
      port === message.readUInt16BE(portAt) &&
      PROTOCOLS[protocol] === message[ICMP_HEADER_BYTES + layout.protocolAt] &&
      addresses.includes(source),
  );
  return (service?.backends ?? []).flatMap(({ ip, port, keepsOpen, takesNew }) => {
    if (!keepsOpen && !takesNew) return [];
    if (service?.isRouted !== true) return [{ to: ip, message }];
    // A backend behind the gateway knows the connection by its own address and port.
    const copy = Buffer.from(message);
    addressBytes(ip).copy(copy, sourceAt);
    copy.writeUInt16BE(port, portAt);
    // The kernel computes the checksum of ICMPv6.
    if (family === 'ipv4')
      for (const [from, to, at] of [
        [ICMP_HEADER_BYTES, portAt, ICMP_HEADER_BYTES + 10],
        [0, copy.length, 2],
      ] as const) {
        copy.writeUInt16BE(0, at);
        copy.writeUInt16BE(internetChecksum(copy.subarray(from, to)), at);
      }
    return [{ to: ip, message: copy }];
  });
}

export class IcmpRelay {
  error: string | null = null;
  readonly #sockets = new Map<Family, NativeSocket>();
  readonly #buffer = Buffer.alloc(2_048);
  #services: readonly KernelService[] = [];
  /**
   * Messages left in this second. At 0 the sockets are not read, so a flood fills their buffers and costs no more CPU.
   */
  #budget = RELAYED_MAX_PER_SECOND;
  #isRefillDue = false;

  update(services: readonly KernelService[]): void {
    this.#services = services;
    this.error = null;
    for (const family of ['ipv4', 'ipv6'] as const) {
      const isNeeded = services.some(({ isV6 }) => isV6 === (family === 'ipv6'));
      if (isNeeded && !this.#sockets.has(family)) this.#open(family);
      if (isNeeded) continue;
      this.#sockets.get(family)?.close();
      this.#sockets.delete(family);
    }
  }

  #open(family: Family): void {
    const { protocol, filterLevel, filter } = FAMILIES[family];
    try {
      const socket = NativeSocket.open(family, 'raw', protocol);
      this.#sockets.set(family, socket);
      socket.setOption(filterLevel, ICMP_FILTER, filter);
      socket.onReadable(() => this.#read(family, socket));
    } catch (error) {
      if (!isSystemError(error)) throw error;
      this.error = error.code === 'EPERM' ? 'the capability CAP_NET_RAW is missing' : error.message;
    }
  }

  #read(family: Family, socket: NativeSocket): void {
    while (this.#budget > 0) {
      try {
        const packet = socket.receive(this.#buffer);
        if (packet === null) return;
        const relayed = relayedMessages(
          family,
          family === 'ipv4' ? packet.subarray(ipv4HeaderBytes(packet)) : packet,
          this.#services,
        );
        this.#spend(1 + relayed.length);
        for (const { to, message } of relayed) socket.send(message, ipSocketAddress(to, 0));
      } catch {
        // Dropping the message is safe: the backend retransmits its segment, which triggers another one.
        this.#spend(1);
      }
    }
  }

  #spend(count: number): void {
    this.#budget -= count;
    if (this.#isRefillDue) return;
    this.#isRefillDue = true;
    setTimeout(() => {
      this.#isRefillDue = false;
      this.#budget = RELAYED_MAX_PER_SECOND;
      for (const [family, socket] of this.#sockets) this.#read(family, socket);
    }, 1_000).unref();
  }
}
