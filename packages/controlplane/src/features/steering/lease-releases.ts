/** Releases the lease of an address in the log, after the steering agent has removed the address from its interface. */
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { ownLeases } from './agent-view.ts';

export class LeaseReleases {
  readonly #host: ClusterHost;
  readonly #log: Logger;
  readonly #session: string;
  /** Tokens of leases whose release is being proposed. */
  readonly #releasing = new Set<number>();
  #released: ReadonlySet<number> = new Set<number>();

  constructor(host: ClusterHost, session: string, log: Logger) {
    this.#host = host;
    this.#log = log;
    this.#session = session;
  }

  /**
   * Tokens of leases whose addresses have been removed from the interface. Another node may hold them before this node
   * learns of it.
   */
  get released(): ReadonlySet<number> {
    return this.#released;
  }

  /** Forgets the released leases that the state does not list for this node anymore. */
  retain(ownTokens: ReadonlySet<number>): void {
    this.#released = this.#released.intersection(ownTokens);
  }

  async release(token: number, link: string): Promise<void> {
    const host = this.#host;
    // The agent repeats its message until the release is committed.
    if (this.#releasing.has(token)) return;
    const own = ownLeases(host.state, { nodeId: host.nodeId, session: this.#session });
    const lease = own.find((candidate) => candidate.token === token);
    if (lease === undefined) return;
    this.#released = new Set([...this.#released, token]);
    this.#releasing.add(token);
    try {
      await host.proposeOwn({ type: 'lease.release', name: lease.name, token, link });
    } catch (error) {
      logFailure(this.#log, error, 'cannot release an address yet; its lease will expire');
    } finally {
      this.#releasing.delete(token);
    }
  }
}
