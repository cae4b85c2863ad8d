/**
 * An HTTP/2 connection (RFC 9113) in the client or server role. It implements the protocol and its limits, and is
 * independent of requests, routes and backends.
 *
 * Any violation that could desynchronize the two sides closes the connection with GOAWAY. The work and memory that a
 * peer can cause are bounded (see `flood-limiter.ts` and `limits.ts`).
 */
import { HEAD_MAX_BYTES } from '../limits.ts';
import type { Field } from '../message/field.ts';
import type { Wire } from '../wire/wire.ts';
import { ClosedStreams, ENDING } from './closed-streams.ts';
import { FloodLimiter } from './flood-limiter.ts';
import { FrameReader } from './frame-reader.ts';
import { GracefulClose } from './graceful-close.ts';
import { type FrameHost, Inbound } from './inbound.ts';
import {
  CLIENT_WINDOW_GROWTH_MAX_BYTES,
  CONNECTION_WINDOW_BYTES,
  GOAWAY_NOTICE_MS,
  OUTPUT_MAX_BYTES,
} from './limits.ts';
import { OpenStreams } from './open-streams.ts';
import { Outbound } from './outbound.ts';
import { CODE, PREFACE, STREAM_ID_MAX, WINDOW_DEFAULT_BYTES } from './protocol.ts';
import { SendScheduler } from './send-scheduler.ts';
import { PeerSettings, type Role } from './settings.ts';
import { Http2Stream, type StreamHost, type StreamUser } from './stream.ts';
import type { WindowMemory } from './window-tuner.ts';

/** How long a peer has to read a GOAWAY with an error before the socket is destroyed. */
const LINGER_MS = 1_000;

export interface SessionOwner {
  /** Called on a server when the client opens a stream. Return null to refuse it. */
  opened(stream: Http2Stream): StreamUser | null;
  /** Called for each SETTINGS frame from the peer. */
  settingsReceived(): void;
  /** Called when a stream has closed. */
  released(stream: Http2Stream): void;
  /** Called when the peer sends GOAWAY. */
  goingAway(): void;
  /** Called after the connection and all its streams have ended. `code` is the error that we detected, or 0. */
  ended(code: number): void;
}

export interface SessionOptions {
  readonly owner: SessionOwner;
  readonly nowMs: () => number;
  readonly memory: WindowMemory;
}

export class Http2Session implements FrameHost, StreamHost {
  readonly role: Role;
  readonly socket: Wire;
  maxHeaderBytes = HEAD_MAX_BYTES;
  readonly #owner: SessionOwner;
  readonly peer = new PeerSettings();
  readonly streams = new OpenStreams<Http2Stream>();
  readonly closedStreams = new ClosedStreams();
  readonly limiter: FloodLimiter;
  readonly out: Outbound;
  readonly #inbound = new Inbound(this);
  readonly #reader = new FrameReader(this.#inbound);
  readonly #touched: Http2Stream[] = [];
  readonly scheduler: SendScheduler = new SendScheduler(this);
  #prefaceLeft: string;
  /** The ID of the last stream that we processed, and of the last one that the peer opened. */
  #lastPeerId = 0;
  #lastOpenedId = 0;
  #nextId = 1;
  #isClosing = false;
  /** True after the final GOAWAY, which carries the last processed stream ID. */
  #sentGoaway = false;
  #receivedGoaway = false;
  #isEnded = false;
  #closing: GracefulClose | null = null;
  readonly nowMs: () => number;
  readonly memory: WindowMemory;
  /** The time until the peer acknowledged our SETTINGS. PINGs are not used, because gRPC servers limit them. */
  roundTripMs = 0;
  growthLeftBytes: number;
  #startedMs = 0;

  constructor(socket: Wire, role: Role, options: SessionOptions) {
    this.role = role;
    this.socket = socket;
    this.#owner = options.owner;
    this.nowMs = options.nowMs;
    this.memory = options.memory;
    this.growthLeftBytes = role === 'server' ? CLIENT_WINDOW_GROWTH_MAX_BYTES : Infinity;
    this.limiter = new FloodLimiter(options.nowMs);
    this.out = new Outbound(socket);
    this.#prefaceLeft = role === 'server' ? PREFACE : '';
    socket.on('drain', () => this.scheduler.resume());
  }

  /** Sends the preface and initial settings. A client's socket must be connected. */
  start(maxHeaderBytes = HEAD_MAX_BYTES): void {
    this.maxHeaderBytes = maxHeaderBytes;
    this.#startedMs = this.nowMs();
    this.out.sendPreface(this.role, maxHeaderBytes);
    this.out.window(0, CONNECTION_WINDOW_BYTES - WINDOW_DEFAULT_BYTES);
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** The stream whose headers or trailers are partly received, or 0 if there is none. */
  get unfinishedHead(): number {
    return this.#inbound.openBlock || this.#reader.unfinishedHeaders;
  }

  /** True if we may open new streams. */
  get canOpenStreams(): boolean {
    return !this.#receivedGoaway && !this.#isClosing && !this.#isEnded && this.#nextId < STREAM_ID_MAX;
  }

  /** Opens an outgoing stream. */
  open(user: StreamUser): Http2Stream {
    const stream = new Http2Stream(this.#nextId, this, this.peer.initialWindowBytes);
    stream.user = user;
    this.#nextId += 2;
    this.streams.add(stream);
    return stream;
  }

  accept(streamId: number): Http2Stream | null {
    this.#lastOpenedId = streamId;
    // Ignore streams opened after the final GOAWAY. The client knows that they were not processed.
    if (this.#sentGoaway) {
      this.closedStreams.add(streamId, ENDING.byUs);
      return null;
    }
    this.#lastPeerId = streamId;
    const stream = new Http2Stream(streamId, this, this.peer.initialWindowBytes);
    const user = this.#owner.opened(stream);
    if (user === null) {
      this.out.reset(streamId, CODE.refusedStream);
      this.closedStreams.add(streamId, ENDING.byUs);
      return null;
    }
    stream.user = user;
    this.streams.add(stream);
    return stream;
  }

  isIdle(streamId: number): boolean {
    const isOurs = (streamId & 1) === (this.role === 'client' ? 1 : 0);
    return isOurs ? streamId >= this.#nextId || this.role === 'server' : streamId > this.#lastOpenedId;
  }

  ping(): void {
    if (!this.#isEnded) this.out.ping();
  }

  /**
   * Starts a graceful shutdown. The connection closes after its last open stream. A server first sends a warning GOAWAY
   * and still accepts requests that are in transit (RFC 9113 §6.8), because some clients do not retry unprocessed ones.
   */
  goaway(): void {
    if (this.#isClosing || this.#isEnded) return;
    this.#isClosing = true;
    if (this.role === 'client') {
      // A server needs no notice, and might take a GOAWAY as a reason to end the open streams.
      if (this.streams.size === 0) this.#sendFinalGoaway();
      return;
    }
    this.out.goaway(STREAM_ID_MAX, CODE.noError);
    // The acknowledgment arrives after every request that the client sent before it saw the GOAWAY.
    this.out.ping();
    setTimeout(() => this.#sendFinalGoaway(), GOAWAY_NOTICE_MS).unref();
  }

  #sendFinalGoaway(): void {
    if (this.#sentGoaway || this.#isEnded) return;
    this.#isClosing = true;
    this.#sentGoaway = true;
    this.out.goaway(this.#lastPeerId, CODE.noError);
    if (this.streams.size === 0) this.#finish(CODE.noError);
  }

  /** Sends GOAWAY with `code` and closes the connection, cancelling all open streams. */
  fail(code: number): void {
    if (this.#isEnded) return;
    this.out.goaway(this.#lastPeerId, code);
    this.#finish(code);
  }

  /** Called when the socket has closed. */
  lost(): void {
    this.#end(CODE.noError);
  }

  /** Handles the peer's FIN. HTTP/2 has no connection-level half-close, so pending responses are cancelled. */
  peerEnded(): void {
    this.fail(CODE.noError);
  }

  /** Flushes the output, sends FIN, and gives the peer time to read before the socket is destroyed. */
  #finish(code: number): void {
    this.#end(code);
    this.out.flush();
    if (this.socket.destroyed) return;
    this.socket.end();
    if (code === CODE.noError) this.#closing = new GracefulClose(this.socket, this.nowMs);
    else setTimeout(() => this.socket.destroy(), LINGER_MS).unref();
  }

  #end(code: number): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    for (const stream of this.streams.all()) stream.lost(CODE.cancel, false);
    this.streams.clear();
    this.#owner.ended(code);
  }

  // ---- input ----

  /** Processes bytes from the peer. `chunk` is not retained after the call. */
  receive(chunk: Buffer): void {
    if (this.#isEnded) return this.#closing?.received();
    const frames = this.#prefaceLeft === '' ? chunk : this.#readPreface(chunk);
    if (frames === null) return;
    this.#reader.read(frames);
    for (const stream of this.#touched.splice(0)) {
      stream.isTouched = false;
      stream.user.flush();
    }
    if (this.out.pendingBytes <= OUTPUT_MAX_BYTES || this.#isEnded) return;
    // The peer keeps triggering responses without reading them.
    this.#end(CODE.enhanceYourCalm);
    this.socket.destroy();
  }

  #readPreface(chunk: Buffer): Buffer | null {
    const length = Math.min(chunk.length, this.#prefaceLeft.length);
    if (chunk.toString('latin1', 0, length) !== this.#prefaceLeft.slice(0, length)) {
      this.fail(CODE.protocolError);
      return null;
    }
    this.#prefaceLeft = this.#prefaceLeft.slice(length);
    return this.#prefaceLeft === '' ? chunk.subarray(length) : null;
  }

  touch(stream: Http2Stream): void {
    if (stream.isTouched) return;
    stream.isTouched = true;
    this.#touched.push(stream);
  }

  settingsReceived(): void {
    this.#owner.settingsReceived();
  }

  settingsAcknowledged(): void {
    this.roundTripMs ||= this.nowMs() - this.#startedMs;
  }

  pong(): void {
    if (this.role === 'server' && this.#isClosing) this.#sendFinalGoaway();
  }

  goingAway(lastStreamId: number, code: number): void {
    this.#receivedGoaway = true;
    this.#owner.goingAway();
    if (this.role === 'server') return;
    for (const stream of this.streams.all()) if (stream.id > lastStreamId) stream.lost(CODE.refusedStream, true);
    // After an error, the peer must close the connection (RFC 9113 §5.4.1). Node.js servers may leave it open instead.
    if (code !== CODE.noError) setTimeout(() => this.fail(CODE.cancel), LINGER_MS).unref();
  }

  streamError(stream: Http2Stream, code: number): void {
    this.out.reset(stream.id, code);
    stream.lost(code, false);
    this.peerCausedReset();
  }

  /** Counts a reset that the client provoked. It frees a stream slot just like a client's own reset (CVE-2025-8671). */
  peerCausedReset(): void {
    if (this.role === 'server' && !this.limiter.reset()) this.fail(CODE.enhanceYourCalm);
  }

  // ---- calls from streams ----

  sendHeaders(streamId: number, fields: readonly Field[], endStream: boolean): void {
    this.out.headers(streamId, fields, endStream);
  }

  roomFor(wanted: number, stream: Http2Stream): number {
    return this.scheduler.claim(stream, wanted);
  }

  sendData(streamId: number, span: { buffer: Buffer; start: number; end: number }, endStream: boolean): void {
    // The gRPC libraries for Go, Java and C measure the bandwidth by responding to data with PING and SETTINGS.
    this.limiter.message();
    this.out.data(streamId, span, endStream);
  }

  sendReset(streamId: number, code: number): void {
    // A backend's response or its own reset may be in transit, and will count as control frames.
    if (this.role === 'client') this.limiter.message();
    this.out.reset(streamId, code);
  }

  sendWindow(streamId: number, bytes: number): void {
    this.out.window(streamId, bytes);
  }

  closed(stream: Http2Stream): void {
    if (!this.streams.remove(stream)) return;
    this.scheduler.closed(stream);
    const byPeer = stream.isResetByPeer ? ENDING.byPeer : ENDING.byUs;
    this.closedStreams.add(stream.id, stream.remoteEnded ? ENDING.complete : byPeer);
    this.#owner.released(stream);
    if (!this.#isClosing || this.streams.size > 0) return;
    if (this.#sentGoaway) this.#finish(CODE.noError);
    else if (this.role === 'client') this.#sendFinalGoaway();
  }
}
