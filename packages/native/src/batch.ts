/**
 * Reads or writes several sockets in a row. Alternating between the kernel and JavaScript for each socket would make the
 * two evict each other from the processor's caches.
 *
 * No operation waits: one that would block fails with EAGAIN. All of them have therefore completed when `submit` returns.
 * The kernel holds no buffer or socket in between, and nothing needs cancelling.
 */
import { constants } from 'node:os';
import { Region } from './region.ts';
import { libc, resultOf, type TcpSocket } from './tcp-socket.ts';

/** The most operations in one batch. */
export const BATCH_ENTRIES_COUNT = 128;
/** The most bytes that one read of a batch returns. */
export const BATCH_READ_BYTES = 16_384;
/** Most reads are short. With a power of two as their distance, they would compete for the same cache sets. */
const STRIDE_BYTES = BATCH_READ_BYTES + 320;
const OUTPUT_BYTES = 262_144;
const { EAGAIN } = constants.errno;

export abstract class Batch {
  readonly #input = new Region(BATCH_ENTRIES_COUNT * STRIDE_BYTES);
  readonly #output = new Region(OUTPUT_BYTES);
  /** The destination of the read at each position. */
  readonly inputs: readonly Buffer[] = Array.from({ length: BATCH_ENTRIES_COUNT }, (_, position) =>
    this.#input.bytes.subarray(position * STRIDE_BYTES, position * STRIDE_BYTES + BATCH_READ_BYTES),
  );
  /** The source of the writes. */
  readonly output = this.#output.bytes;
  /** For each position of the last batch, the number of bytes or the negated errno. */
  readonly results = new Int32Array(BATCH_ENTRIES_COUNT);
  /** Addresses have at most 48 bits, so numbers hold them exactly, and without allocation. */
  readonly #inputAddress = Number(this.#input.at(0, 0));
  readonly #outputAddress = Number(this.#output.at(0, 0));
  readonly #readOpcode: number;
  readonly #writeOpcode: number;
  #count = 0;

  protected constructor(readOpcode: number, writeOpcode: number) {
    this.#readOpcode = readOpcode;
    this.#writeOpcode = writeOpcode;
  }

  /** Adds a read, and returns its position. The socket must stay open until `submit`. */
  read(socket: TcpSocket): number {
    const position = this.#next();
    this.prepare(position, this.#readOpcode, socket.fd, this.#inputAddress + position * STRIDE_BYTES, BATCH_READ_BYTES);
    return position;
  }

  /** Adds a write of a part of `output`, like {@link read}. */
  write(socket: TcpSocket, start: number, length: number): number {
    this.#output.check(start, length);
    const position = this.#next();
    this.prepare(position, this.#writeOpcode, socket.fd, this.#outputAddress + start, length);
    return position;
  }

  /** Performs the batch, and fills `results`. */
  submit(): void {
    const count = this.#count;
    this.#count = 0;
    if (count > 0) this.perform(count);
  }

  #next(): number {
    if (this.#count === BATCH_ENTRIES_COUNT) throw new RangeError('the batch is full');
    this.results[this.#count] = -EAGAIN;
    return this.#count++;
  }

  // oxlint-disable-next-line max-params -- hot path: no object per operation
  protected abstract prepare(position: number, opcode: number, fd: number, address: number, length: number): void;
  protected abstract perform(count: number): void;
}

const [READ, WRITE] = [0, 1];

/** Makes one system call per operation, for threads that use neither io_uring nor AIO. */
export class SequentialBatch extends Batch {
  constructor() {
    super(READ, WRITE);
  }

  // oxlint-disable-next-line max-params -- hot path: no object per operation
  protected prepare(position: number, opcode: number, fd: number, address: number, length: number): void {
    const call = opcode === READ ? libc().read : libc().write;
    this.results[position] = resultOf(call(fd, BigInt(address), BigInt(length)));
  }

  protected perform(): void {}
}
