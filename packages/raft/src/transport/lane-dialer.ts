/**
 * Maintains one outgoing connection to a peer. Reconnects with jittered backoff and reports when the link goes up or
 * down. If the peer closes the connection, it redials immediately to distinguish a dead process from a broken
 * connection.
 */
import type { ReplicaId } from '../core/types.ts';
import type { Place, TimerHandle } from '../driver/ports.ts';
import type { CloseCause, Connection } from './connection.ts';
import { FrameType } from './framing.ts';
import type { LocalIdentity } from './identity.ts';
import {
  RESET_IDLE_MAX_MS,
  DIAL_STALE_MS,
  PING_EVERY_MS,
  WATCH_EVERY_MS,
  RECONNECT_MAX_MS,
  RECONNECT_MIN_MS,
  RESET_CHECK_TIMEOUT_MS,
  IDLE_TIMEOUT_MS,
} from './limits.ts';
import { DialError, dialPeer, type PendingDial } from './outgoing.ts';
import type { PeerAddresses } from './peer-addresses.ts';

export interface LaneDialerOptions {
  readonly local: LocalIdentity;
  readonly replica: ReplicaId;
  readonly addresses: PeerAddresses;
  readonly channel: 'control' | 'bulk' | 'heartbeat';
  /**
   * If true, a failed dial is repeated only after the longest delay. A peer that returns dials this node itself, and
   * quick attempts by every learner would compete with the election that follows the death of a leader.
   */
  readonly retriesSlowly?: () => boolean;
  readonly maxFrameBytes: number;
  readonly maxQueueBytes: number;
  readonly onUp: () => void;
  /** `reset` is true if the peer's process is gone. */
  readonly onDown: (reset: boolean) => void;
}

export class LaneDialer {
  readonly #options: LaneDialerOptions;
  #connection: Connection | null = null;
  #pending: PendingDial | null = null;
  #retry: TimerHandle | null = null;
  #resetCheck: TimerHandle | null = null;
  #delayMs = RECONNECT_MIN_MS;
  #pingedMs = 0;
  #dialledMs = 0;
  #dialled: Place | null = null;
  #up = false;
  #closed = false;

  constructor(options: LaneDialerOptions) {
    this.#options = options;
  }

  /** The established connection, or null. */
  get connection(): Connection | null {
    return this.#connection;
  }

  /** Whether the link was last reported as up. */
  get isUp(): boolean {
    return this.#up;
  }

  get isReplacing(): boolean {
    return this.#connection !== null && (this.#retry !== null || this.#pending !== null);
  }

  start(): void {
    this.#dial();
  }

  /** Dials a new connection, and uses the established one until then, so that the link stays up. */
  replace(): void {
    if (this.#connection !== null) this.#scheduleDial(RECONNECT_MIN_MS);
  }

  /** Skips the backoff and redials, because the peer has just connected to this node. */
  redialNow(): void {
    if (this.#closed || this.#connection !== null) return;
    this.#delayMs = RECONNECT_MIN_MS;
    if (this.#retry !== null) {
      this.#dial();
    } else if (
      this.#options.local.clock.nowMs() - this.#dialledMs > DIAL_STALE_MS ||
      this.#dialled !== this.#options.addresses.current
    ) {
      // The peer cancels its own dial when it accepts this one. If both sides did, a slow link would never come up.
      if (this.#pending?.hasResponse() === false) this.#pending.cancel();
    }
  }

  /** Called periodically by the transport. Sends pings, and closes the connection if the peer has timed out. */
  watch(nowMs: number, idleMs: (connection: Connection) => number, slackMs = 0): void {
    const connection = this.#connection;
    if (connection === null) return;
    if (idleMs(connection) > IDLE_TIMEOUT_MS + slackMs) {
      connection.close('silent');
    } else if (pingPeriod(nowMs, slackMs) > pingPeriod(this.#pingedMs, slackMs)) {
      this.#pingedMs = nowMs;
      connection.send(FrameType.ping, () => undefined);
    }
  }

  close(): void {
    this.#closed = true;
    this.#retry?.cancel();
    this.#resetCheck?.cancel();
    this.#pending?.cancel();
    const connection = this.#connection;
    this.#connection = null;
    connection?.end();
  }

  #dial(): void {
    this.#retry?.cancel();
    this.#retry = null;
    if (this.#pending !== null) return;
    const { local, replica, addresses, channel } = this.#options;
    const address = addresses.current;
    this.#pending = dialPeer(local, { ...address, channel, expected: replica });
    this.#dialledMs = local.clock.nowMs();
    this.#dialled = address;
    this.#pending.result.then(
      ({ connection }) => this.#connected(connection, address),
      (error: unknown) => this.#failed(error, address),
    );
  }

  #connected(connection: Connection, address: Place): void {
    const { local, addresses, maxFrameBytes, maxQueueBytes, onUp, onDown } = this.#options;
    this.#pending = null;
    if (this.#closed || connection.closed) {
      connection.close('local');
      if (!this.#closed) this.#failed(new DialError(null, 'reset'), address);
      return;
    }
    addresses.connected(address);
    this.#delayMs = RECONNECT_MIN_MS;
    connection.admit(maxFrameBytes, maxQueueBytes);
    connection.handlers = {
      onFrame: () => undefined,
      onClosed: (cause) => this.#lost(connection, cause),
    };
    const replaced = this.#connection;
    this.#connection = connection;
    this.#pingedMs = local.clock.nowMs();
    if (replaced !== null) return replaced.end();
    // The immediate redial succeeded, so the peer is alive and only the connection was lost.
    if (this.#resetCheck !== null) {
      this.#resetCheck.cancel();
      this.#resetCheck = null;
      this.#up = false;
      onDown(false);
    }
    this.#up = true;
    onUp();
  }

  #lost(connection: Connection, cause: CloseCause): void {
    if (this.#closed || this.#connection !== connection) return;
    const { clock } = this.#options.local;
    const silentMs = clock.nowMs() - connection.lastReceivedMs;
    this.#connection = null;
    const isReset = (cause === 'peer-closed' || cause === 'reset') && silentMs < RESET_IDLE_MAX_MS;
    // The heartbeat lane need not find out whether the peer is gone, because it follows the control lane.
    if (isReset && this.#options.channel !== 'heartbeat') {
      this.#resetCheck = clock.setTimer(clock.nowMs() + RESET_CHECK_TIMEOUT_MS, () => this.#finishResetCheck(true));
      this.#dial();
    } else {
      this.#down(false);
      this.#backOff();
    }
  }

  #failed(error: unknown, address: Place): void {
    if (this.#closed) return;
    this.#pending = null;
    if (this.#connection !== null) return this.#backOff();
    const { local, replica, addresses, channel } = this.#options;
    const { refused, how, message } = error instanceof DialError ? error : new DialError(null, 'unreachable');
    if (refused !== null) {
      const detail = `${message} (${address.host}:${address.port})`;
      if (channel === 'control') local.refusals.note(refused, 'out', { peer: replica, detail });
      // A different replica, or one that is still starting, means that the previous process is gone.
      this.#finishResetCheck(refused === 'WRONG_PEER' || refused === 'BUSY');
    } else {
      this.#finishResetCheck(true);
    }
    // Stay on this address if the dial was canceled locally, or if the peer is there but still starting.
    const canceled = refused === null && how === 'local';
    const stays = canceled || refused === 'BUSY';
    const triedAll = stays || addresses.failed(address, refused ?? how);
    if (!triedAll) return this.#scheduleDial(RECONNECT_MIN_MS);
    if (!stays && (refused !== null || this.#options.retriesSlowly?.() === true)) this.#delayMs = RECONNECT_MAX_MS;
    this.#backOff();
  }

  /** Ends a pending reset check and reports the link as down. `reset` is true if the peer's process is gone. */
  #finishResetCheck(reset: boolean): void {
    if (this.#resetCheck === null) return;
    this.#resetCheck.cancel();
    this.#resetCheck = null;
    this.#down(reset);
  }

  #down(reset: boolean): void {
    if (!this.#up) return;
    this.#up = false;
    this.#options.onDown(reset);
  }

  #backOff(): void {
    const delayMs = this.#delayMs;
    this.#delayMs = Math.min(delayMs * 2, RECONNECT_MAX_MS);
    this.#scheduleDial(delayMs);
  }

  #scheduleDial(delayMs: number): void {
    if (this.#closed || this.#retry !== null) return;
    const { clock, random } = this.#options.local;
    const jitteredMs = delayMs / 2 + random.integer(Math.ceil(delayMs));
    this.#retry = clock.setTimer(clock.nowMs() + jitteredMs, () => this.#dial());
  }
}

/**
 * Numbers the ping intervals, so that all connections to peers send their pings in one wake-up. An interval begins
 * halfway between two runs of the timer, so that jitter cannot move a run into another interval.
 */
function pingPeriod(atMs: number, slackMs: number): number {
  return Math.floor((atMs + WATCH_EVERY_MS / 2) / (PING_EVERY_MS + slackMs));
}
