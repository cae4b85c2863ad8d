/**
 * A listening UDP socket. Passes each datagram to its session or, if there is none, to the listener for its local
 * address. A session therefore stays with its listener when listener addresses change.
 */
import { errorText } from '@flotilla/shared';
import { cannotListenText, type Logger } from '@flotilla/shared/runtime';
import { canonicalAddress } from '../routing/address.ts';
import {
  type DatagramPeer,
  type DatagramReceiver,
  type DatagramSocket,
  openDgramSocket,
} from '../wire/datagram-socket.ts';
import { hasPktinfo, openPktinfoSocket } from '../wire/pktinfo-socket.ts';
import type { Endpoint, EndpointAddress, Target } from './endpoint.ts';
import type { UdpListener, UdpSession } from './udp-listener.ts';

export class UdpEndpoint implements Endpoint<UdpListener>, DatagramReceiver {
  target: Target<UdpListener>;
  readonly #address: EndpointAddress;
  readonly #log: Logger;
  readonly #sessions = new Map<string, UdpSession>();
  #socket: DatagramSocket | null = null;
  #isClosing = false;

  constructor(address: EndpointAddress, target: Target<UdpListener>, log: Logger) {
    this.#address = address;
    this.target = target;
    this.#log = log;
  }

  async open(): Promise<string> {
    const address = this.#address;
    try {
      this.#socket = hasPktinfo(address.host) ? openPktinfoSocket(address, this) : await openDgramSocket(address, this);
    } catch (error) {
      return cannotListenText('udp', address, errorText(error));
    }
    this.#closeIfUnused();
    return '';
  }

  get isOpen(): boolean {
    return this.#socket !== null;
  }

  /** The actual port, which the kernel chooses if port 0 was requested. */
  get boundPort(): number {
    return this.#socket?.port ?? 0;
  }

  close(): void {
    this.#isClosing = true;
    this.#closeIfUnused();
  }

  cancelClose(): void {
    this.#isClosing = false;
  }

  received(datagram: Buffer, key: string, peer: () => DatagramPeer): void {
    const session = this.#sessions.get(key) ?? this.#openSession(key, peer());
    session?.listener.forward(session, datagram);
  }

  failed(error: Error): void {
    const { host, port } = this.#address;
    this.#log.error({ err: error, host, port }, 'udp socket');
  }

  #openSession(key: string, peer: DatagramPeer): UdpSession | null {
    // RFC 768 allows source port 0, but no reply can be sent to it.
    if (peer.port === 0) return null;
    const { target } = this;
    const listener = typeof target === 'function' ? target(canonicalAddress(peer.localIp)) : target;
    const onEnd = (): void => {
      this.#sessions.delete(key);
      this.#closeIfUnused();
    };
    const session = listener?.open(peer, this.#address.configuredPort, onEnd) ?? null;
    if (session !== null) this.#sessions.set(key, session);
    return session;
  }

  #closeIfUnused(): void {
    if (!this.#isClosing || this.#sessions.size > 0) return;
    this.#socket?.close();
    this.#socket = null;
  }
}
