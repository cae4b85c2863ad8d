/**
 * Performs many reads or writes in one system call where io_uring is forbidden, through io_submit(2).
 *
 * On non-blocking sockets, Linux completes each operation during that call, so nothing is in flight afterwards.
 */
import { constants } from 'node:os';
import { BATCH_ENTRIES_COUNT, Batch } from './batch.ts';
import { requireFunctions } from './libc.ts';
import { ADDRESS, Region } from './region.ts';
import { RESOURCE, type Resources } from './resources.ts';
import { resultOf, TcpSocket } from './tcp-socket.ts';

const [SYS_IO_SETUP, SYS_IO_SUBMIT] = process.arch === 'x64' ? [206, 209] : [0, 2];
const [CMD_PREAD, CMD_PWRITE, RING_MAGIC] = [0, 1, 0xa10a10a1 | 0];
/** Offsets in `struct iocb`, `struct aio_ring` and `struct io_event`, in 32-bit words. */
const IOCB = { data: 0, opcode: 4, fd: 5, address: 6, length: 8, end: 16 } as const;
const RING = { size: 1, head: 2, tail: 3, magic: 4, incompatible: 6, events: 8 } as const;
const EVENT = { data: 0, result: 4, end: 8 } as const;
const POINTER_BYTES = 8;
const { EAGAIN } = constants.errno;

const wordsAt = (address: bigint, count: number): Int32Array =>
  new Int32Array(process.getBuiltinModule('node:ffi').toArrayBuffer(address, 4 * count, false));

export class Aio extends Batch {
  readonly #syscall = requireFunctions({
    syscall: { arguments: ['int32', ADDRESS, 'int32', ADDRESS], return: 'int32' },
  }).syscall;
  readonly #requests = new Region(4 * IOCB.end * BATCH_ENTRIES_COUNT);
  readonly #words = new Int32Array(this.#requests.bytes.buffer);
  readonly #pointers = new Region(POINTER_BYTES * BATCH_ENTRIES_COUNT);
  /** The address of the completion ring, which also identifies the context. */
  readonly #context: bigint;
  readonly #ring: Int32Array;

  /** Returns null if the kernel forbids it, or `fs.aio-max-nr` is exhausted. The context lives as long as its thread. */
  static open(resources: Resources): Aio | null {
    const { syscall } = requireFunctions({ syscall: { arguments: ['int32', 'int32', 'buffer'], return: 'int32' } });
    const out = Buffer.alloc(POINTER_BYTES);
    if (syscall(SYS_IO_SETUP, BATCH_ENTRIES_COUNT, out) < 0) return null;
    const context = out.readBigUInt64LE();
    resources.add(RESOURCE.aioContext, context);
    const header = wordsAt(context, RING.events);
    if (header[RING.magic] !== RING_MAGIC || header[RING.incompatible] !== 0) return null;
    const aio = new Aio(context, wordsAt(context, RING.events + (header[RING.size] as number) * EVENT.end));
    return aio.#worksOnSockets(resources) ? aio : null;
  }

  private constructor(context: bigint, ring: Int32Array) {
    super(CMD_PREAD, CMD_PWRITE);
    this.#context = context;
    this.#ring = ring;
    for (let position = 0; position < BATCH_ENTRIES_COUNT; position++) {
      this.#words[position * IOCB.end + IOCB.data] = position;
      const request = this.#requests.at(4 * IOCB.end * position, 4 * IOCB.end);
      this.#pointers.bytes.writeBigUInt64LE(request, POINTER_BYTES * position);
    }
  }

  /** A seccomp filter may allow the setup but not the use, and a sandbox that emulates Linux may support only files. */
  #worksOnSockets(resources: Resources): boolean {
    const pair = TcpSocket.pair(resources);
    if (pair === null) return false;
    const [near, far] = pair;
    this.write(near, 0, 1);
    this.read(far);
    this.submit();
    near.close();
    far.close();
    return this.results[0] === 1 && this.results[1] === 1;
  }

  // oxlint-disable-next-line max-params -- hot path: no object per operation
  protected prepare(position: number, opcode: number, fd: number, address: number, length: number): void {
    const words = this.#words;
    const at = position * IOCB.end;
    words[at + IOCB.opcode] = opcode;
    words[at + IOCB.fd] = fd;
    words[at + IOCB.address] = address;
    words[at + IOCB.address + 1] = address / 2 ** 32;
    words[at + IOCB.length] = length;
  }

  protected perform(count: number): void {
    for (let done = 0; done < count; ) {
      const pointers = this.#pointers.at(POINTER_BYTES * done, POINTER_BYTES * (count - done));
      const result = resultOf(this.#syscall(SYS_IO_SUBMIT, this.#context, count - done, pointers));
      // The call stops at a request that it rejects, and reports the error only if that is the first one.
      if (result > 0) done += result;
      else this.results[done++] = result || -EAGAIN;
    }
    const ring = this.#ring;
    const tail = ring[RING.tail] as number;
    for (let head = ring[RING.head] as number; head !== tail; head = (head + 1) % (ring[RING.size] as number)) {
      const at = RING.events + head * EVENT.end;
      this.results[ring[at + EVENT.data] as number] = ring[at + EVENT.result] as number;
    }
    ring[RING.head] = tail;
  }
}
