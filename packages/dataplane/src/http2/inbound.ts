/**
 * Applies incoming frames to an HTTP/2 connection and its streams. Each handler returns OK or a connection error code.
 */
import { type ClosedStreams, ENDING } from './closed-streams.ts';
import type { DecodedField } from './decoded-field.ts';
import type { FloodLimiter } from './flood-limiter.ts';
import type { FrameHeader, FrameSink } from './frame-reader.ts';
import { HeaderBlock } from './header-block.ts';
import { HpackDecoder } from './hpack-decoder.ts';
import { CONNECTION_WINDOW_BYTES } from './limits.ts';
import type { OpenStreams } from './open-streams.ts';
import type { Outbound } from './outbound.ts';
import { CODE, FLAG, FRAME, STREAM_ID_MAX, WINDOW_MAX_BYTES } from './protocol.ts';
import type { SendScheduler } from './send-scheduler.ts';
import type { PeerSettings, Role } from './settings.ts';
import type { Http2Stream } from './stream.ts';

const OK: number = CODE.noError;

/** The part of the session that the frame handlers use. */
export interface FrameHost {
  readonly maxHeaderBytes: number;
  readonly role: Role;
  readonly limiter: FloodLimiter;
  readonly out: Outbound;
  readonly scheduler: SendScheduler;
  readonly peer: PeerSettings;
  readonly streams: OpenStreams<Http2Stream>;
  readonly closedStreams: ClosedStreams;
  readonly isEnded: boolean;
  /** Returns true if the stream was never opened. */
  isIdle(streamId: number): boolean;
  /** Accepts a stream that the peer opened. Returns null if it was refused. */
  accept(streamId: number): Http2Stream | null;
  /** Schedules a flush of the stream's handler after the current read has been processed. */
  touch(stream: Http2Stream): void;
  streamError(stream: Http2Stream, code: number): void;
  /** Closes the connection with an error code. */
  fail(code: number): void;
  settingsAcknowledged(): void;
  settingsReceived(): void;
  pong(): void;
  /** Called on GOAWAY. The peer accepts no new streams and has not processed those after `lastStreamId`. */
  goingAway(lastStreamId: number, code: number): void;
}

export class Inbound implements FrameSink {
  readonly #session: FrameHost;
  readonly #decoder = new HpackDecoder();
  readonly #block = new HeaderBlock();
  #hasSettings = false;
  /** The connection-level receive window. */
  #windowBytes = CONNECTION_WINDOW_BYTES;

  constructor(session: FrameHost) {
    this.#session = session;
  }

  /** The stream whose header block is incomplete, or 0 if there is none. */
  get openBlock(): number {
    return this.#block.streamId;
  }

  frameTooLarge(): void {
    this.#session.fail(CODE.frameSizeError);
  }

  frame(header: FrameHeader, buffer: Buffer, start: number, end: number): boolean {
    const code = this.#check(header) || this.#dispatch(header, buffer, start, end);
    if (code !== OK) this.#session.fail(code);
    return !this.#session.isEnded;
  }

  #check({ type, flags, streamId }: FrameHeader): number {
    // The first frame must be SETTINGS, and no other frame may interrupt a header block.
    if (!this.#hasSettings && (type !== FRAME.settings || (flags & FLAG.ack) !== 0)) return CODE.protocolError;
    const inBlock = this.#block.streamId !== 0;
    if (inBlock !== (type === FRAME.continuation)) return CODE.protocolError;
    if (inBlock && streamId !== this.#block.streamId) return CODE.protocolError;
    const isConnectionFrame = type === FRAME.settings || type === FRAME.ping || type === FRAME.goaway;
    if (isConnectionFrame) return streamId === 0 ? OK : CODE.protocolError;
    return streamId === 0 && type <= FRAME.pushPromise ? CODE.protocolError : OK;
  }

  #dispatch(header: FrameHeader, buffer: Buffer, start: number, end: number): number {
    const length = end - start;
    switch (header.type) {
      case FRAME.data:
        return this.#data(header, buffer, start, end);
      case FRAME.headers:
        return this.#headers(header, buffer, start, end);
      case FRAME.continuation:
        return this.#blockPart(header.flags, buffer, start, end);
      case FRAME.settings:
        return this.#settings(header.flags, buffer, start, end);
      case FRAME.windowUpdate:
        return length === 4 ? this.#windowUpdate(header.streamId, buffer.readUInt32BE(start)) : CODE.frameSizeError;
      case FRAME.rstStream:
        return length === 4 ? this.#rstStream(header.streamId, buffer.readUInt32BE(start)) : CODE.frameSizeError;
      case FRAME.ping:
        return length === 8 ? this.#ping(header.flags, buffer, start) : CODE.frameSizeError;
      case FRAME.goaway:
        return length >= 8
          ? this.#goaway(buffer.readUInt32BE(start) & STREAM_ID_MAX, buffer.readUInt32BE(start + 4))
          : CODE.frameSizeError;
      case FRAME.pushPromise:
        return CODE.protocolError;
      case FRAME.priority:
        if (length !== 5) return CODE.frameSizeError;
        return dependsOn(buffer, start) === header.streamId ? CODE.protocolError : this.#control();
      default:
        return this.#control();
    }
  }

  #control(): number {
    return this.#session.limiter.control() ? OK : CODE.enhanceYourCalm;
  }

  #data({ flags, streamId }: FrameHeader, buffer: Buffer, start: number, end: number): number {
    const session = this.#session;
    let from = start;
    let to = end;
    if ((flags & FLAG.padded) !== 0) {
      if (from >= to) return CODE.protocolError;
      to -= buffer[from++] as number;
      if (to < from) return CODE.protocolError;
    }
    if (!this.#chargeWindow(end - start)) return CODE.flowControlError;
    const endStream = (flags & FLAG.endStream) !== 0;
    if (to > from) session.limiter.message();
    else if (!endStream && !session.limiter.control()) return CODE.enhanceYourCalm;
    const stream = session.streams.get(streamId);
    if (stream === undefined) {
      return session.isIdle(streamId) ? CODE.protocolError : this.#closedStreamFrame(streamId, OK);
    }
    if (stream.remoteEnded) {
      session.streamError(stream, CODE.streamClosed);
      return OK;
    }
    session.touch(stream);
    const padding = end - start - (to - from);
    const fits = (to === from || stream.received(buffer, from, to)) && (padding === 0 || stream.discarded(padding));
    if (!fits) session.streamError(stream, CODE.flowControlError);
    else if (endStream && !stream.isClosed) stream.receivedEnd(null);
    return OK;
  }

  /** Charges the connection window and replenishes it right away. Backpressure uses only the stream windows. */
  #chargeWindow(bytes: number): boolean {
    this.#windowBytes -= bytes;
    if (this.#windowBytes < 0) return false;
    if (this.#windowBytes < CONNECTION_WINDOW_BYTES / 2) {
      this.#session.out.window(0, CONNECTION_WINDOW_BYTES - this.#windowBytes);
      this.#windowBytes = CONNECTION_WINDOW_BYTES;
    }
    return true;
  }

  #headers({ flags, streamId }: FrameHeader, buffer: Buffer, start: number, end: number): number {
    let from = start;
    let to = end;
    if ((flags & FLAG.padded) !== 0) {
      if (from >= to) return CODE.protocolError;
      to -= buffer[from++] as number;
    }
    if ((flags & FLAG.priority) !== 0) {
      if (to - from < 5) return CODE.protocolError;
      if (dependsOn(buffer, from) === streamId) return CODE.protocolError;
      from += 5;
    }
    if (to < from) return CODE.protocolError;
    const endStream = (flags & FLAG.endStream) !== 0;
    if ((flags & FLAG.endHeaders) !== 0) return this.#blockDone(streamId, endStream, this.#decode(buffer, from, to));
    this.#block.open(streamId, endStream);
    return this.#blockPart(flags, buffer, from, to);
  }

  #blockPart(flags: number, buffer: Buffer, start: number, end: number): number {
    const block = this.#block;
    if (!block.add(buffer, start, end, this.#session.maxHeaderBytes)) return CODE.enhanceYourCalm;
    if ((flags & FLAG.endHeaders) === 0) return OK;
    const { streamId, endStream } = block;
    const whole = block.close();
    return this.#blockDone(streamId, endStream, this.#decode(whole, 0, whole.length));
  }

  /** A block is decoded even if its stream is rejected, to keep the HPACK table in sync. */
  #decode(buffer: Buffer, start: number, end: number): DecodedField[] | null {
    return this.#decoder.decode(buffer, start, end, this.#session.maxHeaderBytes);
  }

  #blockDone(streamId: number, endStream: boolean, fields: DecodedField[] | null): number {
    if (fields === null) return CODE.compressionError;
    const { tooLarge } = this.#decoder;
    const session = this.#session;
    const stream = session.streams.get(streamId) ?? this.#newStream(streamId);
    if (typeof stream === 'number') return stream;
    if (stream.remoteEnded) {
      session.streamError(stream, CODE.streamClosed);
      return OK;
    }
    session.limiter.message();
    session.touch(stream);
    if (endStream) stream.receivedEnd(fields, tooLarge);
    else stream.user.fields(fields, false, tooLarge);
    return OK;
  }

  #newStream(streamId: number): Http2Stream | number {
    const session = this.#session;
    // A skipped stream ID is implicitly closed (RFC 9113 §5.1.1).
    if (!session.isIdle(streamId))
      return this.#closedStreamFrame(streamId, session.role === 'server' ? CODE.protocolError : OK);
    if (session.role === 'client' || (streamId & 1) === 0) return CODE.protocolError;
    const stream = session.accept(streamId);
    if (stream !== null) return stream;
    // The client may end or cancel the stream before it sees the refusal.
    session.limiter.message();
    return session.limiter.unstarted() ? OK : CODE.enhanceYourCalm;
  }

  /** Handles DATA or HEADERS on a closed stream. */
  #closedStreamFrame(streamId: number, codeIfUnknown: number): number {
    const session = this.#session;
    switch (session.closedStreams.ending(streamId)) {
      case ENDING.complete:
        return CODE.streamClosed;
      case ENDING.byPeer:
        session.out.reset(streamId, CODE.streamClosed);
        return session.limiter.reset() ? OK : CODE.enhanceYourCalm;
      case ENDING.byUs:
        return this.#control();
      case ENDING.unknown:
        return codeIfUnknown || this.#control();
    }
  }

  #settings(flags: number, buffer: Buffer, start: number, end: number): number {
    const session = this.#session;
    if ((flags & FLAG.ack) !== 0) {
      session.settingsAcknowledged();
      return end === start ? OK : CODE.frameSizeError;
    }
    if (!session.limiter.control()) return CODE.enhanceYourCalm;
    this.#hasSettings = true;
    const before = session.peer.initialWindowBytes;
    const code = session.peer.apply(buffer, start, end);
    if (code !== OK) return code;
    session.out.encoder.setPeerTableBytes(session.peer.headerTableBytes);
    session.out.settingsAck();
    const change = session.peer.initialWindowBytes - before;
    for (const stream of change === 0 ? [] : session.streams.all()) {
      stream.sendWindow += change;
      if (stream.sendWindow > WINDOW_MAX_BYTES) return CODE.flowControlError;
      stream.pump();
    }
    session.settingsReceived();
    return OK;
  }

  #windowUpdate(streamId: number, value: number): number {
    const session = this.#session;
    const bytes = value & WINDOW_MAX_BYTES;
    if (streamId === 0) {
      if (bytes === 0) return CODE.protocolError;
      session.out.windowBytes += bytes;
      if (session.out.windowBytes > WINDOW_MAX_BYTES) return CODE.flowControlError;
      session.scheduler.resume();
      return OK;
    }
    const stream = session.streams.get(streamId);
    if (stream === undefined) return session.isIdle(streamId) ? CODE.protocolError : OK;
    if (bytes === 0) {
      session.streamError(stream, CODE.protocolError);
      return this.#control();
    }
    stream.sendWindow += bytes;
    stream.hasWindowUpdate = true;
    if (stream.sendWindow > WINDOW_MAX_BYTES) session.streamError(stream, CODE.flowControlError);
    else stream.pump();
    return OK;
  }

  #rstStream(streamId: number, code: number): number {
    const session = this.#session;
    const stream = session.streams.get(streamId);
    if (stream === undefined) return session.isIdle(streamId) ? CODE.protocolError : this.#control();
    stream.isResetByPeer = true;
    stream.lost(code, code === CODE.refusedStream);
    return OK;
  }

  #ping(flags: number, buffer: Buffer, start: number): number {
    if ((flags & FLAG.ack) !== 0) {
      this.#session.pong();
      return OK;
    }
    if (!this.#session.limiter.control()) return CODE.enhanceYourCalm;
    this.#session.out.pong(buffer, start);
    return OK;
  }

  #goaway(lastStreamId: number, code: number): number {
    this.#session.goingAway(lastStreamId, code);
    return OK;
  }
}

/** Reads the stream dependency of a priority field. It is used only to reject a stream that depends on itself. */
function dependsOn(buffer: Buffer, start: number): number {
  return buffer.readUInt32BE(start) & STREAM_ID_MAX;
}
