/**
 * Snapshot streams on the simulated network. A stream is offered, resumed at an offset, sent in pieces, and confirmed.
 * A partition, a reset or the death of either end can interrupt it at any point.
 */
import type { SnapshotMeta } from '@flotilla/raft';
import type { Endpoint, SimNetwork } from './network.ts';

const PIECE_BYTES = 4096;
/** Approximate sizes of the real control messages, which determine their transmission time. */
const OFFER_BYTES = 256;
const RESPONSE_BYTES = 64;
const END_BYTES = 16;

/** Tracks the open streams, so that the end of a process also fails them at the other end. */
export class SnapshotStreams {
  /** Called when a stream resumes from the offset at which an earlier one was interrupted. */
  onResumed: () => void = () => undefined;
  /** The number of pieces after which the next stream fails, or null if it does not. */
  #breakAfter: number | null = null;
  readonly #open = new Set<{ readonly ends: readonly string[]; readonly fail: () => void }>();

  add(ends: readonly string[], fail: () => void): () => void {
    const stream = { ends, fail };
    this.#open.add(stream);
    return () => void this.#open.delete(stream);
  }

  endOf(replica: string): void {
    for (const stream of [...this.#open]) if (stream.ends.includes(replica)) stream.fail();
  }

  /** Makes the next stream fail after this many pieces, as a connection reset would. */
  breakNext(pieces: number): void {
    this.#breakAfter = pieces;
  }

  /** Returns true if a stream that has sent this many pieces must fail now. */
  breaksAt(pieces: number): boolean {
    if (this.#breakAfter === null || pieces < this.#breakAfter) return false;
    this.#breakAfter = null;
    return true;
  }
}

export interface OutboundStream {
  readonly network: SimNetwork;
  readonly streams: SnapshotStreams;
  readonly from: Endpoint;
  readonly to: string;
  readonly term: number;
  readonly meta: SnapshotMeta;
  readonly read: (offsetBytes: number) => AsyncIterable<Uint8Array>;
}

/** The receiving end: pieces in order, until the end or a failure. */
class Pieces {
  #items: Uint8Array[] = [];
  #ended = false;
  #error: Error | null = null;
  #wake: (() => void) | null = null;

  push(item: Uint8Array): void {
    this.#items.push(item);
    this.#wake?.();
  }

  end(error: Error | null): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#error = error;
    this.#wake?.();
  }

  async *read(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const item = this.#items.shift();
      if (item !== undefined) yield item;
      else if (this.#error !== null) throw this.#error;
      else if (this.#ended) return;
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }
}

function connected(network: SimNetwork, from: string, to: string): Endpoint {
  const target = network.transport(to);
  if (target === undefined || !network.isUp(from, to)) throw new Error('no connection');
  return target;
}

/**
 * One snapshot transfer. Each step races against a failure of the stream, which each end sees in its own event loop.
 */
class Transfer {
  readonly #stream: OutboundStream;
  readonly #target: Endpoint;
  readonly #pieces = new Pieces();
  readonly #broken = Promise.withResolvers<never>();
  #unregister: () => void = () => undefined;
  #isOver = false;

  constructor(stream: OutboundStream, target: Endpoint) {
    this.#stream = stream;
    this.#target = target;
  }

  /**
   * Resolves with null if the receiver accepted the snapshot, or with its reason for refusing.
   * Rejects if the stream fails.
   */
  run(): Promise<string | null> {
    const { streams, from, to } = this.#stream;
    // Avoid an unhandled rejection if the stream fails while no step is waiting.
    this.#broken.promise.catch(() => undefined);
    this.#unregister = streams.add([from.replica, to], () => this.#fail());
    const responded = new Promise<string | null>((respond) => {
      const resumed = new Promise<number>((resume) => {
        void this.#hop(from, this.#target, OFFER_BYTES, () => this.#offer(resume, respond));
      });
      this.#send(resumed).catch(() => this.#fail());
    });
    return this.#step(responded);
  }

  end(): void {
    this.#isOver = true;
    this.#unregister();
    this.#target.loop.io(() => this.#pieces.end(new Error('the stream is over')));
  }

  #fail(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#unregister();
    const error = new Error('the stream broke');
    this.#stream.from.loop.io(() => this.#broken.reject(error));
    this.#target.loop.io(() => this.#pieces.end(error));
  }

  /** Offers the snapshot to the receiver. Runs in the receiver's event loop. */
  #offer(resume: (offsetBytes: number) => void, respond: (refusal: string | null) => void): void {
    const { from, term, meta } = this.#stream;
    const { handlers } = this.#target;
    if (handlers === null) return this.#fail();
    const reply = (then: () => void): void => void this.#hop(this.#target, from, RESPONSE_BYTES, then);
    handlers
      .onSnapshot({
        from: from.replica,
        term,
        meta,
        chunks: this.#pieces.read(),
        resumeAt: (offsetBytes) => reply(() => resume(offsetBytes)),
      })
      .then(
        () => reply(() => respond(null)),
        (error: unknown) => reply(() => respond(String(error))),
      );
  }

  /** Sends the pieces from the resume offset. Runs in the sender's event loop. */
  async #send(resumed: Promise<number>): Promise<void> {
    const { streams, from, read } = this.#stream;
    const offsetBytes = await this.#step(resumed);
    if (offsetBytes > 0) streams.onResumed();
    let sent = 0;
    for await (const chunk of read(offsetBytes)) {
      for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
        const piece = Uint8Array.from(chunk.subarray(at, at + PIECE_BYTES));
        await this.#step(this.#hop(from, this.#target, piece.length, () => this.#pieces.push(piece)));
        sent += 1;
        if (streams.breaksAt(sent)) this.#fail();
      }
    }
    await this.#step(this.#hop(from, this.#target, END_BYTES, () => this.#pieces.end(null)));
  }

  #step<T>(work: Promise<T>): Promise<T> {
    return Promise.race([work, this.#broken.promise]);
  }

  /** Sends one message across the network, and runs `arrive` in the receiver's event loop. */
  #hop(sender: Endpoint, receiver: Endpoint, bytes: number, arrive: () => void): Promise<void> {
    const { network, from } = this.#stream;
    return new Promise((resolve) => {
      const delayMs = network.delayMs(sender.replica, receiver.replica, 'snapshot', bytes);
      network.after(delayMs, () => {
        if (this.#isOver) return;
        if (network.isBlocked(sender.replica, receiver.replica)) return this.#fail();
        receiver.loop.io(arrive);
        from.loop.io(resolve);
      });
    });
  }
}

/** Sends a snapshot. Resolves when the receiver confirms it, and rejects if it refuses or the stream fails. */
export async function streamSnapshot(stream: OutboundStream): Promise<void> {
  const transfer = new Transfer(stream, connected(stream.network, stream.from.replica, stream.to));
  try {
    const refusal = await transfer.run();
    if (refusal !== null) throw new Error(`the receiver refused it: ${refusal}`);
  } finally {
    transfer.end();
  }
}
