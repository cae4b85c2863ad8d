/**
 * The interface of TCP and UDP listening sockets. They belong to a port and can outlive the listeners that use them.
 */
import type { ListeningAddress } from '@flotilla/shared/runtime';

/** The listener for all traffic, or a function that looks it up by canonical local address. Null rejects the client. */
export type Target<L> = L | null | ((localIp: string) => L | null);

export interface EndpointAddress extends ListeningAddress {
  /** The port as it appears in the configuration, without the node's port offset. */
  readonly configuredPort: number;
}

export interface Endpoint<L> {
  target: Target<L>;
  /** Resolves with an error message, or with '' on success. */
  open(): Promise<string>;
  /** True from a successful `open` until the socket is closed. */
  readonly isOpen: boolean;
  /** The actual port, which the kernel chooses if port 0 was requested. */
  readonly boundPort: number;
  /** Passes the connections in a TCP socket's accept queue to the current target. */
  acceptQueued?(): void;
  /** Closes the socket as soon as no session needs it. */
  close(): void;
  /** Cancels a pending `close`. */
  cancelClose(): void;
}
