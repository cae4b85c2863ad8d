/** What the listening sockets of TCP and UDP have in common. They belong to a port, not to a listener, and outlive changes of both. */

/** One listener for everything that arrives, or a function that finds it by the canonical local address. Null refuses the client. */
export type Target<L> = L | null | ((localIp: string) => L | null);

export interface Endpoint<L> {
  target: Target<L>;
  /** Resolves with '' or with what went wrong. */
  open(): Promise<string>;
  /** True from a successful `open` until the socket is closed. */
  readonly isOpen: boolean;
  /** Closes the socket as soon as no session needs it. */
  close(): void;
  /** Cancels a `close` that still waits. */
  keep(): void;
}
