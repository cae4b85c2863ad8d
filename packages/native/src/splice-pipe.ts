/**
 * Moves data between two sockets without copying it, through a pipe (splice(2)). All connections of a thread share the
 * pipe, so `empty` must follow each `fill` that has read anything.
 */
import { requireFunctions } from './libc.ts';
import { ADDRESS } from './region.ts';
import type { Resources } from './resources.ts';
import { resultOf, TcpSocket, TRANSFER_BYTES } from './tcp-socket.ts';

const [NONBLOCK_CLOEXEC, F_SETPIPE_SZ, SPLICE_F_NONBLOCK] = [0o2004000, 1_031, 2];
/** A pipe has one slot per page of its size, and each packet can need a slot. */
const PIPE_BYTES = 4 * TRANSFER_BYTES;
const TRANSFER_SIZE = BigInt(TRANSFER_BYTES);

interface Ends {
  readonly read: TcpSocket;
  readonly write: TcpSocket;
}

export class SplicePipe {
  readonly #libc = requireFunctions({
    pipe2: { arguments: ['buffer', 'int32'], return: 'int32' },
    fcntl: { arguments: ['int32', 'int32', 'int32'], return: 'int32' },
    splice: { arguments: ['int32', ADDRESS, 'int32', ADDRESS, 'uint64', 'uint32'], return: 'int32' },
  });
  readonly #resources: Resources;
  #ends: Ends | null = null;
  #heldBytes = 0;

  constructor(resources: Resources) {
    this.#resources = resources;
  }

  /** Returns the number of bytes read, or the negated errno. After 0, only an ordinary read shows the reason. */
  fill(from: TcpSocket): number {
    const ends = (this.#ends ??= this.#open());
    if (ends === null) return 0;
    // Whatever is left by mistake must never reach another connection.
    if (this.#heldBytes !== 0) this.#discard(ends);
    const count = resultOf(this.#libc.splice(from.fd, 0n, ends.write.fd, 0n, TRANSFER_SIZE, SPLICE_F_NONBLOCK));
    this.#heldBytes = Math.max(0, count);
    return count;
  }

  /** Reads what `to` does not take to the start of the input buffer, and returns the number of those bytes. */
  empty(to: TcpSocket | null): number {
    const ends = this.#ends as Ends;
    const size = BigInt(this.#heldBytes);
    // If this fails, so does the caller's write of the rest.
    const sent = to === null ? 0 : this.#libc.splice(ends.read.fd, 0n, to.fd, 0n, size, SPLICE_F_NONBLOCK);
    const leftBytes = this.#heldBytes - Math.max(0, sent);
    if (leftBytes > 0 && ends.read.read() !== leftBytes) this.#discard(ends);
    this.#heldBytes = 0;
    return leftBytes;
  }

  #discard(ends: Ends): never {
    this.#ends = null;
    this.#heldBytes = 0;
    ends.read.close();
    ends.write.close();
    throw new Error('could not empty the splice pipe');
  }

  #open(): Ends | null {
    const fds = Buffer.alloc(8);
    if (this.#libc.pipe2(fds, NONBLOCK_CLOEXEC) < 0) return null;
    const end = (offset: number): TcpSocket => new TcpSocket(fds.readInt32LE(offset), this.#resources);
    const ends = { read: end(0), write: end(4) };
    // If the user's limit forbids this size, the default works too.
    this.#libc.fcntl(ends.read.fd, F_SETPIPE_SZ, PIPE_BYTES);
    return ends;
  }
}
