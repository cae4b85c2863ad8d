/**
 * An HTTP/2 connection to a backend. It connects, waits for the backend's SETTINGS, carries as many streams as they
 * allow, and is replaced if the backend stops responding.
 */
import type { UpstreamSpec } from '@flotilla/shared';
import { Roster } from '../base/roster.ts';
import type { Timer, Timers } from '../base/timers.ts';
import { ERROR, type HttpError } from '../message/errors.ts';
import { PROBE_TIMEOUT_MS, UPSTREAM_CANCELS_MAX_COUNT, UPSTREAM_STREAMS_DEFAULT_COUNT } from '../http2/limits.ts';
import { Http2Session, type SessionOwner } from '../http2/session.ts';
import type { Http2Stream, StreamUser } from '../http2/stream.ts';
import type { WindowMemory } from '../http2/window-tuner.ts';
import { HEAD_CEILING_BYTES } from '../limits.ts';
import { deliveredBytes } from '../wire/delivery.ts';
import { negotiatedProtocol } from '../wire/dial-tls.ts';
import { keepReadingOnWriteError } from '../wire/keep-reading.ts';
import type { DialTarget } from '../wire/dial-lookup.ts';
import type { Wire } from '../wire/wire.ts';
import { connectError, type Dialer } from './dial.ts';
import type { DnsWatch } from './dns-watch.ts';
import { proxyHeader } from './proxy-header-out.ts';
import type { StreamCarrier, UpstreamStream } from './stream.ts';
import type { Refusal } from './user.ts';

export interface SessionPool {
  readonly timers: Timers;
  readonly memory: WindowMemory;
  /** Called when a connection to the backend is established. */
  reached(): void;
  /** Called when connecting to the backend fails. */
  refused(): void;
  /** Assigns a stream to another connection, if the backend's SETTINGS leave no room for it on this one. */
  assign(stream: UpstreamStream, waited: boolean): void;
  /** Opens another connection, and retires this one if it is still unresponsive when that is ready. */
  replace(session: UpstreamSession): void;
  sessionClosed(session: UpstreamSession): void;
}

export interface Target extends DialTarget {
  readonly dialer: Dialer;
}

export class UpstreamSession implements SessionOwner, StreamCarrier {
  readonly scheme: 'http' | 'https';
  /** When the connection became idle, by the coarse clock. */
  idleSinceMs: number;
  readonly openedMs: number;
  /** True if nothing has arrived since a liveness check failed. */
  isUnresponsive = false;
  readonly #pool: SessionPool;
  readonly #spec: UpstreamSpec;
  readonly #socket: Wire;
  readonly #streams = new Roster<UpstreamStream>();
  readonly #connectTimeout: Timer;
  #session: Http2Session | null = null;
  #isReady = false;
  #isUsed = false;
  #isClosed = false;
  #cancelCount = 0;
  #refusalCount = 0;
  #receivedGoaway = false;
  #lastReceivedMs: number;
  #probe: Timer | null = null;
  /**
   * Whether the backend has responded to a request since the last PING. gRPC servers count PINGs with no response in
   * between, even hours apart, and close the connection at the third.
   */
  #mayPing = true;

  constructor(pool: SessionPool, target: Target) {
    const { timers } = pool;
    this.#pool = pool;
    this.#spec = target.dialer.spec;
    this.scheme = this.#spec.tls === null ? 'http' : 'https';
    this.idleSinceMs = timers.nowMs;
    this.openedMs = timers.nowMs;
    this.#lastReceivedMs = timers.nowMs;
    const socket = target.dialer.dial(target, {
      addresses: () => this.#streams.all()[0]?.addresses() ?? null,
      connected: () => this.#connected(),
      received: (buffer, length) => this.#received(buffer, length),
    });
    this.#socket = socket;
    this.#connectTimeout = timers.after(this.#spec.connectTimeoutMs, () => this.#lost(ERROR.connectTimeout));
    socket.on('error', (error: NodeJS.ErrnoException) => this.#lost(connectError(error, this.#spec)));
    socket.on('end', () => this.#lost(ERROR.connectFailure));
    // With TLS 1.3, a backend rejects the client certificate after the handshake, when native wires emit no `error`.
    const failure = this.#spec.tls === null ? ERROR.connectFailure : ERROR.tlsFailure;
    socket.on('close', (hadError) => this.#lost(hadError ? failure : ERROR.connectFailure));
  }

  get wire(): Wire {
    return this.#socket;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  get localAddress(): string | undefined {
    return this.#isReady ? this.#socket.localAddress : undefined;
  }

  hasCurrentAddress(dns: DnsWatch): boolean {
    return dns.isCurrent(this.#socket);
  }

  get isIdle(): boolean {
    return this.#streams.count === 0;
  }

  get takesStreams(): boolean {
    return this.#session?.canOpenStreams ?? !this.#isClosed;
  }

  get allowsTunnels(): boolean {
    return this.#session?.peer.enableConnectProtocol ?? false;
  }

  get hasRoom(): boolean {
    if (!this.takesStreams) return false;
    // A PROXY header identifies one client, so such a connection carries only one request.
    if (this.#spec.proxyProtocol !== 'none') return !this.#isUsed && this.isIdle;
    // A new request body would have to wait until the backend reads those of other clients.
    if (this.#session?.scheduler.isWindowLow === true && !this.isIdle) return false;
    const peerCount = this.#session?.peer.maxConcurrentStreams ?? UPSTREAM_STREAMS_DEFAULT_COUNT;
    return this.#streams.count < (this.#isReady ? peerCount : UPSTREAM_STREAMS_DEFAULT_COUNT);
  }

  /** Adds a stream. `waited` is true if it was waiting on another connection, so its user must be notified. */
  add(stream: UpstreamStream, waited: boolean): void {
    this.#streams.add(stream);
    if (!this.#isReady) return;
    if (waited) stream.ready(this);
    else stream.carriedBy(this, this.#isUsed);
    this.#isUsed = true;
  }

  remove(stream: UpstreamStream): boolean {
    if (!this.#streams.remove(stream)) return false;
    if (stream.hasResponse) this.#mayPing = true;
    else this.#checkLiveness();
    if (this.#streams.count === 0) this.idleSinceMs = this.#pool.timers.nowMs;
    if (this.#streams.count === 0 && this.#spec.proxyProtocol !== 'none') this.retire();
    return true;
  }

  open(user: StreamUser): Http2Stream {
    return (this.#session as Http2Session).open(user);
  }

  cancelled(): void {
    if (++this.#cancelCount !== UPSTREAM_CANCELS_MAX_COUNT) return;
    this.#pool.sessionClosed(this);
    this.retire();
  }

  refused({ id }: Http2Stream): Refusal {
    const earlierCount = (id - 1) / 2;
    if (earlierCount <= this.#refusalCount++) return this.#receivedGoaway ? 'going-away' : 'rejected';
    // Some servers refuse the streams beyond their limit before they send GOAWAY.
    this.retire();
    return this.#receivedGoaway ? 'connection-full' : 'busy';
  }

  /** Stops accepting streams, and closes the connection after the last one ends. */
  retire(): void {
    if (this.#session === null) this.#lost(ERROR.connectFailure);
    else this.#session.goaway();
  }

  // ---- socket events ----

  #connected(): void {
    if (this.#isClosed) return;
    const socket = this.#socket;
    if (this.#spec.tls !== null && negotiatedProtocol(socket) !== 'h2') {
      this.#lost(ERROR.unsupportedUpstream);
      return;
    }
    const addresses = this.#streams.all()[0]?.addresses() ?? null;
    if (this.#spec.proxyProtocol !== 'none' && this.#spec.tls === null && addresses !== null)
      socket.write(proxyHeader(this.#spec.proxyProtocol, addresses), 'latin1');
    keepReadingOnWriteError(socket);
    const { memory } = this.#pool;
    this.#session = new Http2Session(socket, 'client', { owner: this, nowMs: () => performance.now(), memory });
    // Listeners share the connection, so each stream applies the limit of its own.
    this.#session.start(HEAD_CEILING_BYTES);
  }

  #received(buffer: Buffer, length: number): void {
    this.#lastReceivedMs = this.#pool.timers.nowMs;
    this.isUnresponsive = false;
    this.#probe?.cancel();
    this.#probe = null;
    this.#session?.receive(buffer.subarray(0, length));
  }

  #lost(error: HttpError): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#connectTimeout.cancel();
    this.#probe?.cancel();
    if (error === ERROR.connectFailure && this.#session === null) this.#pool.refused();
    this.#pool.sessionClosed(this);
    this.#session?.lost();
    this.#socket.destroy();
    // Fail the requests that never opened a stream. Nothing was sent for them.
    for (const stream of this.#streams.all()) stream.connectFailed(error);
  }

  // ---- session events ----

  opened(): StreamUser | null {
    return null;
  }

  settingsReceived(): void {
    const maxStreams = this.#session?.peer.maxConcurrentStreams ?? 0;
    // If the backend allows no streams, a new connection would not help. Wait for a higher limit until the connect
    // timeout.
    if (this.#isReady || maxStreams === 0) return;
    this.#isReady = true;
    this.#isUsed = true;
    this.#connectTimeout.cancel();
    this.#pool.reached();
    const waiting = this.#streams.all();
    for (const stream of waiting.slice(maxStreams)) {
      this.#streams.remove(stream);
      this.#pool.assign(stream, true);
    }
    for (const stream of waiting.slice(0, maxStreams)) stream.ready(this);
  }

  released(): void {}

  goingAway(): void {
    this.#receivedGoaway = true;
  }

  ended(): void {
    if (this.#isClosed) return;
    // Open streams have already been notified, and the socket is closing or closed.
    this.#pool.sessionClosed(this);
    this.#isClosed = true;
    this.#connectTimeout.cancel();
    this.#probe?.cancel();
    for (const stream of this.#streams.all()) stream.connectFailed(ERROR.connectFailure);
  }

  /**
   * Checks that the connection still works, after a request ended without any response. The result only decides where
   * new requests go. The backend may just be busy, so open streams are left to their own timeouts.
   */
  #checkLiveness(): void {
    const { timers } = this.#pool;
    const isQuiet = timers.nowMs - this.#lastReceivedMs >= PROBE_TIMEOUT_MS / 2;
    if (!isQuiet || !this.#isReady || !this.takesStreams || this.#probe !== null) return;
    // If another PING is not allowed, opening a new connection tests the backend just as well.
    if (!this.#mayPing && this.isIdle) return this.retire();
    if (this.#mayPing) this.#session?.ping();
    this.#mayPing = false;
    const beforeBytes = deliveredBytes(this.#socket);
    this.#probe = timers.after(PROBE_TIMEOUT_MS, () => {
      this.#probe = null;
      this.isUnresponsive = true;
      // The kernel of a busy backend still acknowledges data. Its requests would time out on a new connection.
      if (deliveredBytes(this.#socket) > beforeBytes) this.#pool.replace(this);
      else this.retire();
    });
  }
}
