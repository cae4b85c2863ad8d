/** Outgoing connections that serve a single exchange, such as a snapshot transfer or a formation request. */
import type { Connection } from './connection.ts';
import type { LocalIdentity } from './identity.ts';
import { dialPeer, type DialTarget } from './outgoing.ts';

export class OneOffConnections {
  readonly #local: LocalIdentity;
  /** For each exchange in progress, a function that cancels its dial or closes its connection. */
  readonly #aborts = new Set<() => void>();

  constructor(local: LocalIdentity) {
    this.#local = local;
  }

  /** Dials the target, calls `run` with the connection, and closes the connection afterwards. */
  async use<T>(target: DialTarget, run: (connection: Connection) => Promise<T>): Promise<T> {
    const { result, cancel } = dialPeer(this.#local, target);
    let end = cancel;
    const abort = (): void => end();
    this.#aborts.add(abort);
    try {
      const { connection } = await result;
      end = () => connection.close('local');
      try {
        return await run(connection);
      } finally {
        connection.end();
      }
    } finally {
      this.#aborts.delete(abort);
    }
  }

  /** Aborts all exchanges in progress. */
  close(): void {
    for (const abort of [...this.#aborts]) abort();
  }
}
