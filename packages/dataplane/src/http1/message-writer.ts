/**
 * The output of the request pipeline: an HTTP/1.1 socket or an HTTP/2 stream. The pipeline always writes HTTP/1.1 text,
 * and the HTTP/2 writers translate it.
 */
import type { Wire } from '../wire/wire.ts';

export interface MessageWriter {
  /** True if the transport delimits bodies itself (HTTP/2), so that chunked encoding is not needed. */
  readonly framesBodies: boolean;
  readonly isEmpty: boolean;
  /** True if so much output is buffered that the source should pause. */
  readonly isCongested: boolean;
  text(latin1: string): void;
  bytes(buffer: Buffer, start: number, end: number): void;
  /** Like {@link bytes}, for a buffer that will be reused after the current event. */
  copy(buffer: Buffer, start: number, end: number): void;
  /** Ends a chunked or HTTP/2 body. `lines` holds any trailers and the final empty line. */
  trailers(lines: string): void;
  flush(): void;
  /** Flushes the buffered data and closes the sending side. */
  end(): void;
  /** Drops the data that has not been flushed. */
  discard(): void;
  /** Returns the number of bytes flushed since the last call. */
  takeBytes(): number;
  /** Returns whether the peer has read queued data since the last call. Absent for HTTP/2 clients. */
  pollProgress?(): boolean;
  /** Returns the wire if data may bypass this writer, which is when it would overtake nothing. Absent for HTTP/2. */
  spliceTarget?(length: number): Wire | null;
  /** Counts data that has bypassed this writer. */
  spliced?(length: number): void;
}
