/** The addresses of a socket. The local address is read on demand, which saves most connections a system call. */
import { type Endpoints, NO_EXTENSIONS } from '../../base/connection.ts';
import { canonicalAddress } from '../../routing/address.ts';
import type { Wire } from '../../wire/wire.ts';

export class SocketEndpoints implements Endpoints {
  readonly clientIp: string;
  readonly clientPort: number;
  readonly extensions = NO_EXTENSIONS;
  readonly #socket: Wire;

  constructor(socket: Wire, peerIp: string) {
    this.clientIp = canonicalAddress(peerIp);
    this.clientPort = socket.remotePort ?? 0;
    this.#socket = socket;
  }

  get localIp(): string {
    return canonicalAddress(this.#socket.localAddress ?? '');
  }

  get localPort(): number {
    return this.#socket.localPort ?? 0;
  }
}
