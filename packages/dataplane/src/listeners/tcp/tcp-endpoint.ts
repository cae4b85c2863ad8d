/** A listening TCP socket, bound with SO_REUSEPORT. Passes each connection to the listener for its local address. */
import { errorText } from '@flotilla/shared';
import { cannotListenText, type Logger } from '@flotilla/shared/runtime';
import { canonicalAddress } from '../../routing/address.ts';
import { listenForWires, type WireServer } from '../../wire/wire-server.ts';
import type { Wire } from '../../wire/wire.ts';
import type { Endpoint, EndpointAddress, Target } from '../ports/endpoint.ts';
import type { StreamListener } from './stream-listener.ts';

export class TcpEndpoint implements Endpoint<StreamListener> {
  target: Target<StreamListener>;
  readonly #address: EndpointAddress;
  readonly #log: Logger;
  #server: WireServer | null = null;
  #isClosed = false;

  constructor(address: EndpointAddress, target: Target<StreamListener>, log: Logger) {
    this.#address = address;
    this.target = target;
    this.#log = log;
  }

  async open(): Promise<string> {
    const { host, port } = this.#address;
    try {
      this.#server = await listenForWires(this.#address, {
        accepted: (wire) => this.#accept(wire),
        failed: (error) => this.#log.error({ err: error, host, port }, 'accept'),
      });
    } catch (error) {
      return cannotListenText('tcp', this.#address, errorText(error));
    }
    if (this.#isClosed) this.close();
    return '';
  }

  get isOpen(): boolean {
    return this.#server !== null;
  }

  get boundPort(): number {
    return this.#server?.port ?? 0;
  }

  acceptQueued(): void {
    this.#server?.acceptQueued();
  }

  /** Closes immediately, because accepted connections do not depend on the listening socket. */
  close(): void {
    this.#isClosed = true;
    this.acceptQueued();
    this.#server?.close();
    this.#server = null;
  }

  cancelClose(): void {}

  #accept(wire: Wire): void {
    const { target } = this;
    const listener = typeof target === 'function' ? target(canonicalAddress(wire.localAddress ?? '')) : target;
    if (listener === null) wire.resetAndDestroy();
    else listener.accept(wire, this.#address.configuredPort);
  }
}
