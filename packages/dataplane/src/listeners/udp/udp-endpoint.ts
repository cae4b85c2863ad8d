/**
 * A listening UDP socket. Passes each datagram to its session or, if there is none, to the listener for its local
 * address. A session therefore stays with its listener when listener addresses change.
 */
import { errorText } from '@flotilla/shared';
import { cannotListenText } from '@flotilla/shared/runtime';
import type { DataplaneContext } from '../../base/context.ts';
import type { DropReason } from '../../metrics/stats-recorder.ts';
import { canonicalAddress } from '../../routing/address.ts';
import {
  type DatagramPeer,
  type DatagramReceiver,
  type DatagramSocket,
  openDgramSocket,
} from '../../wire/datagram-socket.ts';
import { fileBudget } from '../../wire/file-budget.ts';
import { hasPktinfo, openPktinfoSocket } from '../../wire/pktinfo-socket.ts';
import type { Endpoint, EndpointAddress, Target } from '../ports/endpoint.ts';
import type { ListenerEnvironment } from '../listener-environment.ts';
import type { UdpListener, UdpSession } from './udp-listener.ts';
import { slotOf, type UdpSocketUse } from './udp-socket-use.ts';

export class UdpEndpoint implements Endpoint<UdpListener>, DatagramReceiver {
  target: Target<UdpListener>;
  readonly #address: EndpointAddress;
  readonly #context: DataplaneContext;
  readonly #use: UdpSocketUse;
  readonly #slot: number | null;
  readonly #sessions = new Map<string, UdpSession>();
  #socket: DatagramSocket | null = null;
  #isClosing = false;
  /** The listener that last got a datagram. Drops are known only per socket, which listeners can share. */
  #listenerName = '';

  constructor(address: EndpointAddress, target: Target<UdpListener>, { context, udpSockets }: ListenerEnvironment) {
    this.#address = address;
    this.target = target;
    this.#context = context;
    this.#use = udpSockets;
    this.#slot = slotOf(address);
  }

  async open(): Promise<string> {
    const address = this.#address;
    try {
      this.#socket = hasPktinfo(address.host) ? openPktinfoSocket(address, this) : await openDgramSocket(address, this);
    } catch (error) {
      return cannotListenText('udp', address, errorText(error));
    }
    fileBudget.open.others++;
    this.#closeIfUnused();
    return '';
  }

  get isOpen(): boolean {
    return this.#socket !== null;
  }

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
    const session = this.#sessions.get(key);
    if (session === undefined) return this.#accept(datagram, key, peer());
    this.#listenerName = session.listener.name;
    session.listener.forward(session, datagram);
  }

  dropped(reason: DropReason, count: number): void {
    this.#context.stats.dropped(this.#listenerName, reason, count);
  }

  failed(error: Error): void {
    const { host, port } = this.#address;
    this.#context.log.error({ err: error, host, port }, 'udp socket');
  }

  #accept(datagram: Buffer, key: string, peer: DatagramPeer): void {
    const { target } = this;
    const listener = typeof target === 'function' ? target(canonicalAddress(peer.localIp)) : target;
    if (listener === null) return this.#context.stats.dropped('', 'no-listener', 1);
    this.#listenerName = listener.name;
    const onEnd = (): void => {
      if (this.#sessions.delete(key) && this.#sessions.size === 0) this.#use.count(this.#slot, -1);
      this.#closeIfUnused();
    };
    const session = listener.accept(datagram, peer, this.#address.configuredPort, onEnd);
    if (session === null) return;
    if (this.#sessions.size === 0) this.#use.count(this.#slot, 1);
    this.#sessions.set(key, session);
  }

  readonly #closeIfUnused = (): void => {
    if (!this.#isClosing || this.#sessions.size > 0 || this.#socket === null) return;
    if (this.#use.defersClose(this.#slot, this.#closeIfUnused)) return;
    this.#socket.close();
    fileBudget.open.others--;
    this.#socket = null;
  };
}
