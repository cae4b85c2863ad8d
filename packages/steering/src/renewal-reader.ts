/**
 * Reads the renewals that the node's keep-alive thread sends. They bypass the control thread,
 * which a large change can block.
 */
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { ToSteering } from '@flotilla/shared';

export class RenewalReader {
  readonly #onMessage: (message: ToSteering) => void;
  #socket: Socket | null = null;

  constructor(onMessage: (message: ToSteering) => void) {
    this.#onMessage = onMessage;
  }

  /** Connects unless already connected. `path` is the `renewalSocket` of the latest view. */
  connect(path: string | undefined): void {
    if (path === undefined || this.#socket !== null) return;
    const socket = (this.#socket = connect(path).unref());
    socket.on('close', () => (this.#socket = null));
    createInterface({ input: socket })
      .on('line', (line) => {
        // The last line is incomplete if the node was killed while it wrote.
        if (line.endsWith('}')) this.#onMessage(JSON.parse(line) as ToSteering);
      })
      // Renewals through the log still arrive, and the next view connects again.
      .on('error', () => socket.destroy());
  }
}
