/**
 * An HTTP/2 client connection. Admits streams, enforces their timeouts, and closes with GOAWAY, so that in-flight
 * streams finish and the client knows which ones were not processed.
 */
import type { Accepted, ClientConnection, OpenRequest } from '../base/connection.ts';
import type { Timer } from '../base/timers.ts';
import { CONCURRENT_STREAMS_MAX_COUNT, WATCH_MS } from '../http2/limits.ts';
import { CODE } from '../http2/protocol.ts';
import { Http2Session, type SessionOwner } from '../http2/session.ts';
import type { Http2Stream, StreamUser } from '../http2/stream.ts';
import { ClientHistory } from '../request/client-history.ts';
import { backlogBytes } from '../wire/delivery.ts';
import { receive } from '../wire/receive.ts';
import { DeferredStream } from './deferred-stream.ts';
import { HttpConnection } from './http-connection.ts';
import { ServerStream, type StreamClient } from './server-stream.ts';

const UPLOADS_POLL_MS = 20;

export class Http2Connection extends HttpConnection implements ClientConnection, SessionOwner, StreamClient {
  uploadsCount = 0;
  readonly #session: Http2Session;
  readonly #watch: Timer;
  /** Coarse time at which the last open stream closed. */
  #idleSinceMs: number;
  /** The stream whose header block is partly received (0 if none), and when that block started. */
  #partialHeadStreamId = 0;
  #headSinceMs = 0;
  /** The output that waited for the client at the last check of the timeouts. */
  #backlogBytes = 0;
  #turnsCount = 0;
  /** Set while new requests are deferred. */
  #deferral: Timer | null = null;
  /** Shared by all streams. For HTTP/2 it is only a cache, which an idle connection drops. */
  #history: ClientHistory | null = null;

  constructor(accepted: Accepted) {
    super(accepted);
    const { socket, context } = accepted;
    this.#idleSinceMs = context.timers.nowMs;
    this.#session = new Http2Session(socket, 'server', { owner: this, nowMs: context.nowMs, memory: context.memory });
    this.#watch = context.timers.after(this.#watchMs(), () => this.#check());
    receive(socket, this);
    // Treat the client's FIN as the end of the whole connection, which cancels its open streams.
    socket.on('end', () => this.#session.peerEnded());
    // An error is always followed by `close`.
    socket.on('error', () => {});
    socket.on('close', () => {
      this.#watch.cancel();
      this.#deferral?.cancel();
      this.#session.lost();
    });
    this.#session.start(this.listener().spec.maxHeaderBytes);
  }

  get history(): ClientHistory {
    return (this.#history ??= new ClientHistory());
  }

  /** Handles bytes from the client. `buffer` is valid only during the call. */
  received(buffer: Buffer, length: number): void {
    this.#session.receive(length === buffer.length ? buffer : buffer.subarray(0, length));
    const { unfinishedHead } = this.#session;
    if (unfinishedHead === this.#partialHeadStreamId) return;
    this.#partialHeadStreamId = unfinishedHead;
    this.#headSinceMs = this.accepted.context.timers.nowMs;
  }

  ping(): void {
    this.#session.ping();
  }

  // ---- calls from the listener ----

  isFinished(): boolean {
    return this.#session.isEnded && backlogBytes(this.accepted.socket) === 0;
  }

  close(): void {
    this.#session.goaway();
  }

  expire(): void {
    this.close();
  }

  override destroy(reason?: string): void {
    super.destroy(reason);
    // Until `close` at the end of the turn, the streams would keep their data and read more from their backends.
    if (reason === 'overload') this.#session.lost();
  }

  // ---- session events ----

  opened(stream: Http2Stream): StreamUser | null {
    if (this.#session.streams.size >= CONCURRENT_STREAMS_MAX_COUNT) {
      this.stats.error('too-many-streams');
      return null;
    }
    this.accepted.isUsed = true;
    if (this.accepted.hasMoved === true) this.#session.goaway();
    if (this.#defers()) return new DeferredStream(stream);
    return new ServerStream(stream, this);
  }

  /** Returns true if new requests must wait, and schedules their start. */
  #defers(): boolean {
    if (this.#deferral !== null) return true;
    // The stream limit does not cover closed streams whose bodies still wait in memory for a backend.
    const isFull = this.uploadsCount >= CONCURRENT_STREAMS_MAX_COUNT;
    const delayMs = isFull ? UPLOADS_POLL_MS : this.#session.limiter.startDelayMs();
    if (delayMs === 0) return false;
    this.#deferral = this.accepted.context.timers.after(delayMs, () => this.#startDeferred());
    return true;
  }

  countBlockedStreams(): number {
    return this.#session.streams.all().filter(({ isBlocked }) => isBlocked).length;
  }

  forEachRequest(visit: (request: OpenRequest) => void): void {
    for (const { user } of this.#session.streams.all())
      if (user instanceof ServerStream && user.request !== null) visit(user.request);
  }

  #startDeferred(): void {
    this.#deferral = null;
    if (this.#defers()) return;
    for (const stream of this.#session.streams.all())
      if (!stream.isClosed && stream.user instanceof DeferredStream) stream.user.start(new ServerStream(stream, this));
  }

  settingsReceived(): void {}

  released({ isResetByPeer, user }: Http2Stream): void {
    const session = this.#session;
    if (session.streams.size === 0) this.#idleSinceMs = this.accepted.context.timers.nowMs;
    if (!isResetByPeer) return;
    if (user instanceof ServerStream) {
      // A client that waits for each response is paced by the backend, like one that cancels nothing.
      if (!user.out.hasBegun) session.limiter.cancelled();
    } else if (!session.limiter.unstarted()) session.fail(CODE.enhanceYourCalm);
  }

  goingAway(): void {}

  ended(code: number): void {
    if (code === CODE.enhanceYourCalm) this.stats.error('http2-flood');
    else if (code !== CODE.noError) this.stats.error('http2-protocol-error');
  }

  // ---- timeouts ----

  /**
   * An incomplete header block stalls the whole connection and cannot be skipped, because HPACK state depends on it
   * (RFC 9113 §4.3). So the stream gets a 408, and the connection closes after the earlier streams finish. Slow
   * trailers count as a slow body instead.
   */
  #headTimedOut(): void {
    const session = this.#session;
    const streamId = this.#partialHeadStreamId;
    if ((streamId & 1) === 0 || !session.isIdle(streamId)) return;
    const user = session.accept(streamId)?.user;
    if (user instanceof ServerStream) user.headTimedOut();
    session.goaway();
  }

  #watchMs(): number {
    const { headerMs, idleMs, requestMs, tunnelMs } = this.listener().spec.timeouts;
    return Math.min(WATCH_MS, headerMs, idleMs, requestMs, tunnelMs);
  }

  #check(): void {
    const { timers } = this.accepted.context;
    const { nowMs } = timers;
    if (this.#session.streams.size === 0) this.#history = null;
    const session = this.#session;
    const previousBytes = this.#backlogBytes;
    this.#backlogBytes = this.accepted.socket.writableLength > 0 ? backlogBytes(this.accepted.socket) : 0;
    const hasRead = this.#backlogBytes < previousBytes || session.scheduler.turnsCount > this.#turnsCount;
    this.#turnsCount = session.scheduler.turnsCount;
    for (const { user, isClosed } of session.streams.all())
      if (!isClosed && user instanceof ServerStream) user.checkTimeouts(nowMs, hasRead);
    const { headerMs, idleMs } = this.listener().spec.timeouts;
    if (this.#partialHeadStreamId !== 0 && nowMs - this.#headSinceMs >= headerMs) this.#headTimedOut();
    const isIdle = session.streams.size === 0 && nowMs - this.#idleSinceMs >= idleMs;
    // Announce a drain early. Requests already in transit are served, and the client sends later ones elsewhere.
    if (isIdle || this.accepted.listener.closing() || this.accepted.hasMoved === true) session.goaway();
    if (!session.isEnded) timers.restart(this.#watch, this.#watchMs());
  }
}
