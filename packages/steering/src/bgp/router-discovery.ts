/**
 * Finds the link-local address of the router on a point-to-point link from its router advertisements (RFC 4861), for
 * unnumbered peering. The node sends advertisements too, because routers such as FRR accept a session only from an
 * address learned that way.
 */
import { networkInterfaces } from 'node:os';
import { isSystemError, NativeSocket, socketAddress } from '@flotilla/native';
import { errorText, ipFromBytes } from '@flotilla/shared';
import { ipSocketAddress } from '@flotilla/shared/runtime';
import { acceptOnly } from '../bfd/socket-options.ts';
import { isLinkLocal, macBytes } from '../system/ip.ts';
import { ADVERTISE_EVERY_MS, DISCOVERY_POLL_MS, DISCOVERY_READ_MAX_COUNT, SOLICIT_EVERY_MS } from './limits.ts';

const IPPROTO_IPV6 = 41;
const IPPROTO_ICMPV6 = 58;
const IPV6_MULTICAST_HOPS = 18;
const IPV6_MULTICAST_LOOP = 19;
const ROUTER_SOLICITATION = 133;
const ROUTER_ADVERTISEMENT = 134;
const HOP_LIMIT = 255;
const IPV6_HEADER_BYTES = 40;
const ADVERTISEMENT_BYTES = 16;
const ADVERTISEMENT_FILTER = [
  { offset: 6, value: IPPROTO_ICMPV6 },
  { offset: 7, value: HOP_LIMIT },
  { offset: IPV6_HEADER_BYTES, value: ROUTER_ADVERTISEMENT },
  { offset: IPV6_HEADER_BYTES + 1, value: 0 },
];

export interface DiscoveryOptions {
  readonly interface: string;
  /** Returns false while a session is established. The address is then kept, and no socket inspects the traffic. */
  readonly isSearching: () => boolean;
  /** Called when `router` changes. */
  readonly onRouter: () => void;
}

export class RouterDiscovery {
  readonly #options: DiscoveryOptions;
  #router: string | null = null;
  #error = '';
  #listener: NativeSocket | null = null;
  #sentMs = -Infinity;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
  }

  /** The sender of the latest advertisement. */
  get router(): string | null {
    return this.#router;
  }

  /** The message to report while no router is known. */
  get problem(): string {
    const { interface: name } = this.#options;
    return (
      this.#error || `no router advertisement on ${name}: enable them on the router, or set its link-local address`
    );
  }

  start(): void {
    this.#timer = setInterval(() => this.#poll(), DISCOVERY_POLL_MS);
    this.#poll();
  }

  close(): void {
    clearInterval(this.#timer);
    this.#stopListening();
  }

  #poll(): void {
    const isSearching = this.#options.isSearching();
    const before = this.#router;
    try {
      if (isSearching) this.#read();
      else this.#stopListening();
      if (performance.now() - this.#sentMs >= (isSearching ? SOLICIT_EVERY_MS : ADVERTISE_EVERY_MS))
        this.#send(isSearching);
    } catch (error) {
      const isDenied = isSystemError(error) && error.code === 'EPERM';
      const cause = isDenied ? 'the capability CAP_NET_RAW is missing' : errorText(error);
      this.#error = `cannot search for a router on ${this.#options.interface}: ${cause}`;
    }
    if (this.#router !== before) this.#options.onRouter();
  }

  #read(): void {
    const buffer = Buffer.alloc(IPV6_HEADER_BYTES + ADVERTISEMENT_BYTES);
    for (let count = 0; count < DISCOVERY_READ_MAX_COUNT; count++) {
      const packet = this.#listener?.receive(buffer) ?? null;
      if (packet === null) return;
      if (packet.length < buffer.length) continue;
      const source = ipFromBytes(packet.subarray(8, 24));
      if (isLinkLocal(source)) this.#router = source;
    }
  }

  #send(isSearching: boolean): void {
    this.#sentMs = performance.now();
    const own = networkInterfaces()[this.#options.interface]?.find(({ address }) => isLinkLocal(address));
    if (own?.scopeid === undefined) throw new Error('the interface is missing, down or has no IPv6 link-local address');
    if (isSearching) this.#listen(own.scopeid);
    const linkAddressOption = Buffer.of(1, 1, ...macBytes(own.mac));
    const socket = NativeSocket.open('ipv6', 'raw', IPPROTO_ICMPV6);
    const send = (type: number, headerBytes: number, group: string): void => {
      const message = Buffer.concat([Buffer.of(type), Buffer.alloc(headerBytes - 1), linkAddressOption]);
      socket.send(message, ipSocketAddress(group, 0, own.scopeid));
    };
    try {
      socket.setOption(IPPROTO_IPV6, IPV6_MULTICAST_HOPS, HOP_LIMIT);
      socket.setOption(IPPROTO_IPV6, IPV6_MULTICAST_LOOP, 0);
      socket.bind(ipSocketAddress(own.address, 0, own.scopeid));
      // All fields are 0. A router lifetime of 0 keeps hosts from using this node as their gateway.
      send(ROUTER_ADVERTISEMENT, ADVERTISEMENT_BYTES, 'ff02::1');
      if (isSearching) send(ROUTER_SOLICITATION, 8, 'ff02::2');
    } finally {
      socket.close();
    }
    this.#error = '';
  }

  /**
   * Listens on a packet socket, which returns the IPv6 header with the sender's address. The socket stays open during a
   * search, because closing it blocks for tens of milliseconds. It is rebound each time,
   * in case the interface was recreated.
   */
  #listen(interfaceIndex: number): void {
    if (this.#listener === null) {
      this.#listener = NativeSocket.open('packet', 'datagram');
      acceptOnly(this.#listener, ADVERTISEMENT_FILTER);
    }
    // The rest of `struct sockaddr_ll`: the EtherType of IPv6, and the interface.
    const address = Buffer.alloc(18);
    address.writeUInt16BE(0x86dd, 0);
    address.writeInt32LE(interfaceIndex, 2);
    this.#listener.bind(socketAddress('packet', address));
  }

  #stopListening(): void {
    this.#listener?.close();
    this.#listener = null;
  }
}
