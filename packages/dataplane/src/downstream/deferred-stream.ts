/**
 * A request that waits because its connection has cancelled too many others, or has too many unfinished uploads. It
 * reaches no filter and no backend until it is started, so cancelling it wastes almost nothing. Flow control bounds its
 * buffered body.
 */
import type { DecodedField } from '../http2/decoded-field.ts';
import type { Http2Stream, StreamUser } from '../http2/stream.ts';

export class DeferredStream implements StreamUser {
  readonly #stream: Http2Stream;
  /** At most the headers and the end of the request. */
  readonly #events: (() => void)[] = [];

  constructor(stream: Http2Stream) {
    this.#stream = stream;
    stream.pause();
  }

  /** Hands the stream, and everything that it has received, to `user`. */
  start(user: StreamUser): void {
    const stream = this.#stream;
    stream.user = user;
    for (const deliver of this.#events) deliver();
    stream.resume();
    user.flush();
  }

  fields(fields: DecodedField[], endStream: boolean, tooLarge: boolean): void {
    if (this.#events.length > 0 && !endStream) this.#stream.resetMalformed();
    else this.#events.push(() => this.#stream.user.fields(fields, endStream, tooLarge));
  }

  ended(): void {
    this.#events.push(() => this.#stream.user.ended());
  }

  data(): void {}

  flush(): void {}

  reset(): void {}

  drained(): void {}
}
