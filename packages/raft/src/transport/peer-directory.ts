/**
 * The replicas with which the transport exchanges messages: the members of the local configuration, and replicas that
 * were admitted provisionally because their configuration is newer.
 */
import type { Index, ReplicaId } from '../core/types.ts';
import type { PeerAddress } from '../driver/ports.ts';
import type { Hello } from './handshake.ts';
import type { LocalIdentity } from './identity.ts';
import { PORT_MAX, PROVISIONAL_PEERS_MAX_COUNT } from './limits.ts';

interface ProvisionalPeer {
  readonly address: PeerAddress;
  /** The index of the peer's configuration. The admission ends when the local configuration reaches it. */
  readonly confIndex: Index;
}

export class PeerDirectory {
  readonly #local: LocalIdentity;
  readonly #provisional = new Map<ReplicaId, ProvisionalPeer>();
  #addresses: readonly PeerAddress[] = [];

  constructor(local: LocalIdentity) {
    this.#local = local;
  }

  /** Does not include the local replica. */
  get addresses(): readonly PeerAddress[] {
    return this.#addresses;
  }

  has(replica: ReplicaId): boolean {
    return this.#addresses.some((peer) => peer.replica === replica);
  }

  /** Sets the members of the configuration at `confIndex`, and keeps the provisional peers that have a newer one. */
  update(members: readonly PeerAddress[], confIndex: Index): void {
    for (const [replica, peer] of this.#provisional) {
      if (peer.confIndex <= confIndex) this.#provisional.delete(replica);
    }
    const known = new Set(members.map((peer) => peer.replica));
    const provisional = [...this.#provisional.values()]
      .map(({ address }) => address)
      .filter(({ replica }) => !known.has(replica));
    this.#addresses = [...members, ...provisional].filter((peer) => peer.replica !== this.#local.replica);
  }

  /**
   * Provisionally accepts an unknown, authenticated replica whose configuration is newer than the local one. It may be
   * the leader, and the only source of that configuration. A removed replica never has a newer one. (Raft accepts
   * messages from servers outside the configuration: §4.2.2 of the thesis.) The next `update` lists its address.
   */
  admitProvisionally({ from, confIndex, host, port }: Hello): boolean {
    if (confIndex <= this.#local.confIndex) return false;
    if (this.#provisional.size >= PROVISIONAL_PEERS_MAX_COUNT) return false;
    if (host === '' || port === 0 || port > PORT_MAX) return false;
    this.#provisional.set(from, { address: { replica: from, host, port }, confIndex });
    return true;
  }
}
