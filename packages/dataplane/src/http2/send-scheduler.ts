/** Shares the output and the send window of an HTTP/2 connection among its streams, so that none can starve another. */
import { FRAME_MAX_BYTES } from './limits.ts';
import type { OpenStreams } from './open-streams.ts';
import type { Outbound } from './outbound.ts';
import { WINDOW_DEFAULT_BYTES } from './protocol.ts';
import type { PeerSettings, Role } from './settings.ts';
import type { Http2Stream } from './stream.ts';

/**
 * A stream may occupy this many times as much of a backend's connection window as remains free. A lower ratio could
 * deadlock with servers that replenish the window only when a quarter of it is left.
 */
const OCCUPIED_TO_FREE_RATIO = 4;
/** A smaller part of the window could stall a stream, because servers wait for a few KiB before they replenish it. */
const PART_MIN_BYTES = 8_192;

export interface SchedulerHost {
  readonly role: Role;
  readonly out: Outbound;
  readonly peer: PeerSettings;
  readonly streams: OpenStreams<Http2Stream>;
}

export class SendScheduler {
  /** Increases whenever the connection has capacity for a waiting stream. */
  turnsCount = 0;
  readonly #host: SchedulerHost;
  /** Streams that wait for the connection, in the order of their turns. */
  #waiting: Http2Stream[] = [];
  /** Streams that have used up their share of the connection window. */
  #throttled: Http2Stream[] = [];
  /** The stream whose turn it is, and what it may still send. A turn continues after a lack of capacity. */
  #current: Http2Stream | null = null;
  #turnBytes = 0;
  /** The largest connection window so far, which approximates the size of the peer's buffer. */
  #peakBytes = WINDOW_DEFAULT_BYTES;
  /** The number of unfinished request bodies, or 0 if they have not been counted since the last `resume`. */
  #uploadsCount = 0;

  constructor(host: SchedulerHost) {
    this.#host = host;
  }

  /** True if unread data occupies most of the connection window. */
  get isWindowLow(): boolean {
    return this.#host.out.windowBytes * OCCUPIED_TO_FREE_RATIO < this.#peakBytes;
  }

  /** Returns how many bytes the stream may send in one frame. After a result of 0, its `pump` is called later. */
  claim(stream: Http2Stream, wantedBytes: number): number {
    if (stream.isWaiting) return 0;
    const allowedBytes = Math.min(wantedBytes, this.#shareBytes(stream));
    if (allowedBytes <= 0) {
      if (!this.#throttled.includes(stream)) this.#throttled.push(stream);
      return 0;
    }
    const hasTurn = stream === this.#current;
    const bytes = hasTurn || this.#waiting.length === 0 ? this.#host.out.room(allowedBytes) : 0;
    if (bytes === 0) this.#enqueue(stream);
    else if (hasTurn && (this.#turnBytes -= bytes) <= 0) this.#current = null;
    return bytes;
  }

  /**
   * Some servers, such as Go's, replenish the connection window only as handlers read, and allow one stream to fill it.
   * A handler that does not read would then block the request bodies of all other clients. A window of the default
   * size is too small to divide.
   */
  #shareBytes(stream: Http2Stream): number {
    const { role, out, peer, streams } = this.#host;
    if (role === 'server' || streams.size === 1 || this.#peakBytes === WINDOW_DEFAULT_BYTES) return FRAME_MAX_BYTES;
    const occupiedBytes = Math.min(peer.initialWindowBytes - stream.sendWindow, this.#peakBytes - out.windowBytes);
    const shareBytes = (OCCUPIED_TO_FREE_RATIO * out.windowBytes - occupiedBytes) / (OCCUPIED_TO_FREE_RATIO + 1);
    return Math.ceil(Math.min(shareBytes, this.#equalPartBytes(occupiedBytes)));
  }

  /**
   * Divides what one stalled upload leaves equally among all uploads, so that further stalls cannot use it up. This
   * applies only if one stream can fill the window. Other servers may shrink theirs, which would look like a stall.
   */
  #equalPartBytes(occupiedBytes: number): number {
    const { out, peer, streams } = this.#host;
    const reserveBytes = this.#peakBytes / (OCCUPIED_TO_FREE_RATIO + 1);
    const unreservedBytes = out.windowBytes - reserveBytes;
    const canFill = peer.initialWindowBytes + WINDOW_DEFAULT_BYTES >= this.#peakBytes;
    if (!canFill || unreservedBytes >= FRAME_MAX_BYTES) return FRAME_MAX_BYTES;
    this.#uploadsCount ||= streams.all().filter(({ localEnded }) => !localEnded).length;
    return Math.max(unreservedBytes, Math.max(PART_MIN_BYTES, reserveBytes / this.#uploadsCount) - occupiedBytes);
  }

  #enqueue(stream: Http2Stream): void {
    if (stream.isWaiting) return;
    stream.isWaiting = true;
    if (stream === this.#current) this.#waiting.unshift(stream);
    else this.#waiting.push(stream);
  }

  /** Lets the waiting streams take turns while the connection has capacity. */
  resume(): void {
    const { out } = this.#host;
    this.#peakBytes = Math.max(this.#peakBytes, out.windowBytes);
    this.#uploadsCount = 0;
    if (this.#throttled.length > 0) for (const stream of this.#throttled.splice(0)) this.#enqueue(stream);
    while (this.#waiting.length > 0 && out.room(1) > 0) {
      const stream = this.#waiting.shift() as Http2Stream;
      if (stream !== this.#current) this.#turnBytes = FRAME_MAX_BYTES;
      this.#current = stream;
      this.turnsCount++;
      stream.isWaiting = false;
      stream.pump();
      if (this.#waiting[0] !== stream) this.#current = null;
    }
  }

  closed(stream: Http2Stream): void {
    if (stream === this.#current) this.#current = null;
    if (stream.isWaiting) this.#waiting = without(this.#waiting, stream);
    stream.isWaiting = false;
    if (this.#throttled.length === 0) return;
    this.#throttled = without(this.#throttled, stream);
    // The last stream may use the whole window. It must not run inside a call from another request.
    if (this.#host.streams.size === 1) setImmediate(this.resume.bind(this));
  }
}

function without(streams: readonly Http2Stream[], removed: Http2Stream): Http2Stream[] {
  return streams.filter((stream) => stream !== removed);
}
