/** Performs many reads or writes in one system call, through io_uring(7). That call orders all accesses to the rings. */
import { BATCH_ENTRIES_COUNT, Batch } from './batch.ts';
import { requireFunctions } from './libc.ts';
import { ADDRESS } from './region.ts';
import { MAPPING_BYTES, RESOURCE, type Resources } from './resources.ts';
import { libc } from './tcp-socket.ts';

const [SYS_SETUP, SYS_ENTER, OP_SEND, OP_RECV, ENTER_GETEVENTS] = [425, 426, 26, 27, 1];
/** SUBMIT_ALL, SINGLE_ISSUER and DEFER_TASKRUN, which need Linux 6.1. */
const SETUP_FLAGS = (1 << 7) | (1 << 12) | (1 << 13);
const [MSG_DONTWAIT, MSG_NOSIGNAL] = [0x40, 0x4000];
const [PROT_READ_WRITE, MAP_SHARED, MAP_FAILED, OFF_SQES] = [3, 1, 2n ** 64n - 1n, 0x10000000n];
/** Offsets in `struct io_uring_params`. */
const PARAMS = { flags: 8, sqHead: 40, sqTail: 44, sqArray: 64, cqHead: 80, cqTail: 84, cqes: 100, end: 120 } as const;
/** Offsets in `struct io_uring_sqe` and `struct io_uring_cqe`, in 32-bit words. */
const SQE = { opcode: 0, fd: 1, address: 4, length: 6, flags: 7, data: 8, end: 16 } as const;
const CQE = { data: 0, result: 2, end: 4 } as const;

export class Ring extends Batch {
  readonly #syscall = requireFunctions({
    syscall: { arguments: ['int32', 'int32', 'int32', 'int32', 'int32', ADDRESS, ADDRESS], return: 'int32' },
  }).syscall;
  readonly #fd: number;
  readonly #rings: Int32Array;
  readonly #entries: Int32Array;
  /** Indexes in `#rings`. */
  readonly #at: Readonly<Record<'sqHead' | 'sqTail' | 'cqHead' | 'cqTail' | 'cqes', number>>;

  /** Returns null if the kernel is too old or forbids io_uring. The ring lives as long as its thread. */
  static open(resources: Resources): Ring | null {
    const { syscall, mmap } = requireFunctions({
      syscall: { arguments: ['int32', 'int32', 'buffer'], return: 'int32' },
      mmap: { arguments: ['pointer', 'uint64', 'int32', 'int32', 'int32', 'int64'], return: 'pointer' },
    });
    const params = Buffer.alloc(PARAMS.end);
    params.writeUInt32LE(SETUP_FLAGS, PARAMS.flags);
    const fd = syscall(SYS_SETUP, BATCH_ENTRIES_COUNT, params);
    if (fd < 0) return null;
    const [rings, entries] = [0n, OFF_SQES].map((offset) => {
      const address = mmap(0n, BigInt(MAPPING_BYTES), PROT_READ_WRITE, MAP_SHARED, fd, offset);
      if (address === MAP_FAILED) return undefined;
      resources.add(RESOURCE.mapping, address);
      return new Int32Array(process.getBuiltinModule('node:ffi').toArrayBuffer(address, MAPPING_BYTES, false));
    });
    if (rings === undefined || entries === undefined) {
      libc().close(fd);
      return null;
    }
    resources.add(RESOURCE.descriptor, fd);
    const ring = new Ring(fd, params, rings, entries);
    // A seccomp filter may allow the setup, but not the use.
    return ring.#enter(0, 0) < 0 ? null : ring;
  }

  private constructor(fd: number, params: Buffer, rings: Int32Array, entries: Int32Array) {
    super(OP_RECV, OP_SEND);
    const word = (name: keyof typeof PARAMS): number => params.readUInt32LE(PARAMS[name]) / 4;
    this.#fd = fd;
    this.#rings = rings;
    this.#entries = entries;
    this.#at = {
      sqHead: word('sqHead'),
      sqTail: word('sqTail'),
      cqHead: word('cqHead'),
      cqTail: word('cqTail'),
      cqes: word('cqes'),
    };
    for (let index = 0; index < BATCH_ENTRIES_COUNT; index++) rings[word('sqArray') + index] = index;
  }

  protected perform(count: number): void {
    const rings = this.#rings;
    const { sqHead, sqTail } = this.#at;
    rings[sqTail] = (rings[sqHead] as number) + count;
    const submitted = Math.max(0, this.#enter(count, count));
    // Without memory, the kernel takes only some entries. The others are withdrawn and keep the result EAGAIN.
    rings[sqTail] = rings[sqHead] as number;
    for (let done = this.#reap(); done < submitted; done += this.#reap()) this.#enter(0, submitted - done);
  }

  // oxlint-disable-next-line max-params -- hot path: no object per operation
  protected prepare(position: number, opcode: number, fd: number, address: number, length: number): void {
    const entries = this.#entries;
    const at = (((this.#rings[this.#at.sqHead] as number) + position) & (BATCH_ENTRIES_COUNT - 1)) * SQE.end;
    entries[at + SQE.opcode] = opcode;
    entries[at + SQE.fd] = fd;
    entries[at + SQE.address] = address;
    entries[at + SQE.address + 1] = address / 2 ** 32;
    entries[at + SQE.length] = length;
    entries[at + SQE.flags] = MSG_DONTWAIT | MSG_NOSIGNAL;
    entries[at + SQE.data] = position;
  }

  #enter(toSubmit: number, toComplete: number): number {
    return this.#syscall(SYS_ENTER, this.#fd, toSubmit, toComplete, ENTER_GETEVENTS, 0n, 0n);
  }

  #reap(): number {
    const rings = this.#rings;
    const { cqHead, cqTail, cqes } = this.#at;
    const head = rings[cqHead] as number;
    const count = ((rings[cqTail] as number) - head) | 0;
    for (let index = 0; index < count; index++) {
      // The completion ring has twice as many entries as the submission ring.
      const at = cqes + ((head + index) & (2 * BATCH_ENTRIES_COUNT - 1)) * CQE.end;
      this.results[rings[at + CQE.data] as number] = rings[at + CQE.result] as number;
    }
    rings[cqHead] = head + count;
    return count;
  }
}
