/**
 * The connection interface used by listeners and protocols. It is implemented by `NativeWire`, in the thread's own I/O
 * loop, and by Node.js sockets, which are the portable fallback.
 *
 * Connections always allow half-open: the peer can still receive after it has finished sending.
 */

export interface Receiver {
  /** Receives incoming data. `buffer` is valid only during the call, so copy any data that is needed later. */
  received(buffer: Buffer, length: number): void;
  /**
   * Returns the wire to which the next `length` bytes would be written unchanged, or null. Unless `length` is 0, they
   * then follow at once. If they go there directly, `spliced` is called instead of `received`.
   */
  spliceTarget?(length: number): Wire | null;
  spliced?(length: number): void;
}

interface WireEvents {
  (event: 'data', listener: (chunk: Buffer) => void): unknown;
  /** Only a connection to a backend emits `connect`, and with TLS also `secureConnect`. */
  (event: 'end' | 'drain' | 'connect' | 'secureConnect', listener: () => void): unknown;
  /** The last event. `hadError` is true if the connection failed, was reset, or was destroyed with an error. */
  (event: 'close', listener: (hadError: boolean) => void): unknown;
  (event: 'error', listener: (error: Error) => void): unknown;
}

export interface Wire {
  readonly on: WireEvents;
  readonly once: WireEvents;
  readonly off: WireEvents;
  removeAllListeners(event: 'data'): unknown;
  readonly destroyed: boolean;
  readonly writableEnded: boolean;
  /** Bytes that the kernel has not accepted yet. */
  readonly writableLength: number;
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  /** Returns false if some data was queued. `drain` then follows. */
  write(latin1: string, encoding: 'latin1'): boolean;
  write(bytes: Uint8Array, done?: () => void): boolean;
  /** Writes between `cork` and `uncork` are combined into one. Absent on native wires. */
  cork?(): void;
  uncork?(): void;
  isPaused(): boolean;
  pause(): unknown;
  resume(): unknown;
  /** Puts bytes back, so that they are delivered again before any new data. */
  unshift(bytes: Buffer): unknown;
  /** Sends FIN after all pending writes. */
  end(): unknown;
  destroy(error?: Error): unknown;
  /** Calls {@link end} and destroys the connection once all data is sent. */
  destroySoon(): void;
  resetAndDestroy(): unknown;
}

export interface DialedWire extends Wire {
  /** Lets the thread exit while this connection is open. */
  unref(): unknown;
}
