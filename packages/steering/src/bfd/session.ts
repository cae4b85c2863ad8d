/**
 * The state machine of one BFD session in asynchronous mode (RFC 5880 section 6.8). It has no sockets, timers or clock.
 */
import type { BfdConfig } from '@flotilla/shared';
import { IDLE_INTERVAL_MS, JITTER_MAX_RATIO, JITTER_MIN_RATIO } from './limits.ts';
import { type BfdState, DIAGNOSTICS, type Packet } from './packet.ts';

export interface SessionOptions {
  /** The local discriminator. It must be nonzero and unique on this machine. */
  readonly discriminator: number;
  /** Returns a number from 0 to 1. */
  readonly random: () => number;
  readonly send: (packet: Packet) => void;
  /** Called when a session that was up fails. `confirmedMs`: when the last packet before the failure arrived. */
  readonly onFailure: (reason: string, confirmedMs: number) => void;
}

interface Intervals {
  readonly txMs: number;
  readonly rxMs: number;
}

export class BfdSession {
  readonly #options: SessionOptions;
  #config: BfdConfig;
  #state: BfdState = 'down';
  #diagnostic: number = DIAGNOSTICS.none;
  /** The last packet of the peer; null once the detection time has passed. */
  #remote: Packet | null = null;
  #advertised: Intervals;
  /** The intervals in use. They lag behind `#advertised` until the peer completes the poll sequence. */
  #active: Intervals;
  #isPolling = false;
  #receivedMs = 0;
  #sentMs = -Infinity;
  #jitterRatio = 1;

  constructor(config: BfdConfig, options: SessionOptions) {
    this.#options = options;
    this.#config = config;
    this.#active = this.#advertised = this.#wantedIntervals();
  }

  get state(): BfdState {
    return this.#state;
  }

  /** When `tick` must be called next; Infinity if there is nothing to wait for. */
  get nextMs(): number {
    return Math.min(this.#transmitAtMs(), this.#expiresAtMs());
  }

  /** Changes the intervals without taking the session down. */
  configure(config: BfdConfig): void {
    this.#config = config;
    this.#updateIntervals();
  }

  receive(packet: Packet, nowMs: number): void {
    const isOurs = packet.yourDiscriminator === 0 || packet.yourDiscriminator === this.#options.discriminator;
    if (!isOurs || this.#state === 'adminDown') return;
    const [before, confirmedMs] = [this.#state, this.#receivedMs];
    this.#remote = packet;
    this.#receivedMs = nowMs;
    if (packet.final && this.#isPolling) {
      this.#isPolling = false;
      this.#active = this.#advertised;
    }
    this.#state = nextState(before, packet.state);
    if (this.#state !== before) this.#diagnostic = this.#state === 'down' ? DIAGNOSTICS.neighborDown : DIAGNOSTICS.none;
    this.#updateIntervals();
    if (packet.poll) this.#options.send({ ...this.#packet(), poll: false, final: true });
    if (this.#state !== before) this.#transmit(nowMs);
    // A peer that turns BFD off has not failed (RFC 5882 section 3.2).
    if (before === 'up' && packet.state === 'down')
      this.#options.onFailure('the router reported the BFD session as down', confirmedMs);
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#expiresAtMs()) this.#expire(nowMs);
    if (nowMs >= this.#transmitAtMs()) this.#transmit(nowMs);
  }

  /** Sends AdminDown, so that the peer does not treat the end of the session as a failure. */
  shutDown(nowMs: number): void {
    this.#state = 'adminDown';
    this.#diagnostic = DIAGNOSTICS.adminDown;
    this.#updateIntervals();
    this.#transmit(nowMs);
  }

  #expire(nowMs: number): void {
    const before = this.#state;
    const detectionMs = Math.round(this.#expiresAtMs() - this.#receivedMs);
    this.#remote = null;
    if (before !== 'init' && before !== 'up') return;
    this.#state = 'down';
    this.#diagnostic = DIAGNOSTICS.detectionTimeExpired;
    this.#updateIntervals();
    this.#transmit(nowMs);
    if (before === 'up')
      this.#options.onFailure(`no BFD packet from the router for ${detectionMs} ms`, this.#receivedMs);
  }

  #wantedIntervals(): Intervals {
    const { intervalMs } = this.#config;
    return { txMs: this.#state === 'up' ? intervalMs : Math.max(intervalMs, IDLE_INTERVAL_MS), rxMs: intervalMs };
  }

  #updateIntervals(): void {
    const wanted = this.#wantedIntervals();
    const { txMs, rxMs } = this.#advertised;
    if (this.#state !== 'up') {
      this.#active = this.#advertised = wanted;
      this.#isPolling = false;
    } else if (!this.#isPolling && (wanted.txMs !== txMs || wanted.rxMs !== rxMs)) {
      this.#advertised = wanted;
      this.#active = { txMs: Math.min(txMs, wanted.txMs), rxMs: Math.max(rxMs, wanted.rxMs) };
      this.#isPolling = true;
    }
  }

  #expiresAtMs(): number {
    if (this.#remote === null) return Infinity;
    return this.#receivedMs + this.#remote.multiplier * Math.max(this.#active.rxMs, this.#remote.desiredMinTxMs);
  }

  #transmitAtMs(): number {
    const remote = this.#remote;
    const isOnDemand = remote?.demand === true && remote.state === 'up' && this.#state === 'up' && !this.#isPolling;
    if (isOnDemand || remote?.requiredMinRxMs === 0) return Infinity;
    return this.#sentMs + Math.max(this.#active.txMs, remote?.requiredMinRxMs ?? 0) * this.#jitterRatio;
  }

  #transmit(nowMs: number): void {
    this.#sentMs = nowMs;
    this.#jitterRatio = JITTER_MIN_RATIO + this.#options.random() * (JITTER_MAX_RATIO - JITTER_MIN_RATIO);
    this.#options.send(this.#packet());
  }

  #packet(): Packet {
    return {
      state: this.#state,
      diagnostic: this.#diagnostic,
      poll: this.#isPolling,
      final: false,
      demand: false,
      multiplier: this.#config.multiplier,
      myDiscriminator: this.#options.discriminator,
      yourDiscriminator: this.#remote?.myDiscriminator ?? 0,
      desiredMinTxMs: this.#advertised.txMs,
      requiredMinRxMs: this.#advertised.rxMs,
    };
  }
}

/** The state transitions of RFC 5880 section 6.2. */
function nextState(local: BfdState, remote: BfdState): BfdState {
  switch (remote) {
    case 'adminDown':
      return 'down';
    case 'down':
      return local === 'up' ? 'down' : 'init';
    case 'init':
      return 'up';
    case 'up':
      return local === 'down' ? 'down' : 'up';
  }
}
