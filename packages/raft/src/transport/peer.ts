/**
 * The outgoing connections to one peer: a control lane and a bulk lane that share the peer's addresses. A standby peer
 * is connected only for a while after it was last needed.
 */
import type { Lane } from '../core/effects.ts';
import type { ReplicaId } from '../core/types.ts';
import type { PeerAddress, TransportHandlers } from '../driver/ports.ts';
import type { Connection } from './connection.ts';
import type { LocalIdentity } from './identity.ts';
import { LaneDialer } from './lane-dialer.ts';
import * as limits from './limits.ts';
import { PeerAddresses } from './peer-addresses.ts';

export class Peer {
  readonly addresses: PeerAddresses;
  control: LaneDialer;
  bulk: LaneDialer;
  readonly #local: LocalIdentity;
  readonly #replica: ReplicaId;
  readonly #handlers: TransportHandlers;
  #link: PeerAddress['link'];
  #isDialing = false;
  #fingerprint: string | undefined;
  #neededUntilMs = -Infinity;

  /** Nothing is dialed before `configure`. */
  constructor(local: LocalIdentity, { replica, host, port }: PeerAddress, handlers: TransportHandlers) {
    this.#local = local;
    this.#replica = replica;
    this.#handlers = handlers;
    this.addresses = new PeerAddresses([{ host, port }]);
    this.control = this.#dialer('control');
    this.bulk = this.#dialer('bulk');
  }

  get isStandby(): boolean {
    return this.#link === 'standby';
  }

  /** A standby peer is not expected to be connected in either direction, so only its current failures are of interest. */
  get isReported(): boolean {
    return !this.isStandby || (this.#isDialing && this.addresses.failures.length > 0);
  }

  /** The time that is added to the ping interval, and therefore to the timeouts that rely on pings. */
  get slackMs(): number {
    return this.#link === undefined ? 0 : limits.QUIET_SLACK_MS;
  }

  configure({ host, port, others = [], link }: PeerAddress): void {
    this.#link = link;
    if (!this.addresses.setConfigured([{ host, port }, ...others])) this.disconnect();
    if (!this.isStandby) this.#dial();
  }

  /** Connects a standby peer, or keeps it connected. */
  need(): void {
    if (!this.isStandby) return;
    this.#neededUntilMs = this.#local.clock.nowMs() + limits.STANDBY_HOLD_MS;
    this.#dial();
  }

  watch(nowMs: number, idleMs: (connection: Connection) => number): void {
    if (!this.#isDialing) return;
    if (this.isStandby && nowMs > this.#neededUntilMs) return this.disconnect();
    this.control.watch(nowMs, idleMs, this.slackMs);
    this.bulk.watch(nowMs, idleMs, this.slackMs);
  }

  /**
   * Moves both lanes to the credentials that the two sides present now. Otherwise all links of the cluster would break
   * at once when the old credentials are removed.
   */
  replaceConnections(): void {
    this.control.replace();
    this.bulk.replace();
  }

  /** Records the certificate with which the peer has connected to this node. */
  noteCertificate(fingerprint: string): void {
    if (fingerprint !== (this.#fingerprint ?? fingerprint)) this.replaceConnections();
    this.#fingerprint = fingerprint;
  }

  /** Closes both lanes and reports the link as down. The peer can be dialed again. */
  disconnect(): void {
    const wasUp = this.control.isUp;
    this.close();
    this.#isDialing = false;
    this.control = this.#dialer('control');
    this.bulk = this.#dialer('bulk');
    if (wasUp) this.#handlers.onLinkDown(this.#replica, false);
  }

  close(): void {
    this.control.close();
    this.bulk.close();
  }

  #dial(): void {
    if (this.#isDialing) return;
    this.#isDialing = true;
    this.control.start();
    this.bulk.start();
  }

  /** Only the control lane reports the link as up or down. */
  #dialer(channel: Lane): LaneDialer {
    const isControl = channel === 'control';
    const handlers = isControl ? this.#handlers : null;
    return new LaneDialer({
      local: this.#local,
      replica: this.#replica,
      addresses: this.addresses,
      channel,
      retriesSlowly: () => this.#link === 'quiet',
      maxFrameBytes: isControl ? limits.FRAME_CONTROL_MAX_BYTES : limits.FRAME_BULK_MAX_BYTES,
      maxQueueBytes: isControl ? limits.QUEUE_CONTROL_MAX_BYTES : limits.QUEUE_BULK_MAX_BYTES,
      onUp: () => handlers?.onLinkUp(this.#replica),
      onDown: (reset) => handlers?.onLinkDown(this.#replica, reset),
    });
  }
}
