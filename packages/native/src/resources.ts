/**
 * The descriptors, mappings and OpenSSL objects of one thread, in shared memory. A thread that is terminated runs no
 * more code, and its listening sockets would keep taking connections that nothing accepts. So the supervisor releases
 * whatever is left in the table.
 */
import { requireFunctions } from './libc.ts';

export const RESOURCE = { descriptor: 1, mapping: 2, tlsSession: 3, tlsContext: 4, aioContext: 5 } as const;
type Kind = (typeof RESOURCE)[keyof typeof RESOURCE];

const SYS_IO_DESTROY = process.arch === 'x64' ? 207 : 1;
/** The size of every recorded mapping. */
export const MAPPING_BYTES = 8_192;
/** An entry is `value * KINDS + kind`. Addresses have at most 48 bits, so that is exact. */
const KINDS = 8;
/** Only the pages in use take memory. Resources beyond this number are not recorded. */
const ENTRIES_COUNT = 2 ** 22;

export const allocateResources = (): SharedArrayBuffer => new SharedArrayBuffer(8 * ENTRIES_COUNT);

export class Resources {
  /** The first element is the highest slot that was ever used. */
  readonly #entries: Float64Array;
  readonly #free: number[] = [];
  #highest = 0;

  constructor(memory = allocateResources()) {
    this.#entries = new Float64Array(memory);
  }

  /** Returns the resource's slot, a small number that no other live resource of this table has. */
  add(kind: Kind, value: number | bigint): number {
    const slot = this.#free.pop() ?? (this.#entries[0] = ++this.#highest);
    this.#entries[slot] = Number(value) * KINDS + kind;
    return slot;
  }

  /** Call this before releasing the resource, so that a crash in between cannot release it twice. */
  remove(slot: number): void {
    this.#entries[slot] = 0;
    this.#free.push(slot);
  }
}

let own: Resources | undefined;

/** Returns this thread's table. Its first call chooses the memory: the supervisor's, or else a private one. */
export function threadResources(memory?: SharedArrayBuffer): Resources {
  return (own ??= new Resources(memory));
}

/** Releases what a thread has left. The thread must have exited. */
export function releaseResources(memory: SharedArrayBuffer): void {
  const table = new Float64Array(memory);
  const used = table.subarray(1, 1 + (table[0] as number));
  const entries = used.filter((entry) => entry !== 0);
  used.fill(0);
  for (const entry of entries) release(entry % KINDS, Math.floor(entry / KINDS));
}

const loadLibc = () =>
  requireFunctions({
    close: { arguments: ['int32'], return: 'int32' },
    syscall: { arguments: ['int32', 'pointer'], return: 'int32' },
    munmap: { arguments: ['pointer', 'uint64'], return: 'int32' },
  });
const loadOpenssl = () =>
  requireFunctions({ SSL_free: { arguments: ['pointer'] }, SSL_CTX_free: { arguments: ['pointer'] } });
let libc: ReturnType<typeof loadLibc> | undefined;
let openssl: ReturnType<typeof loadOpenssl> | undefined;

function release(kind: number, value: number): void {
  if (kind === RESOURCE.descriptor) (libc ??= loadLibc()).close(value);
  else if (kind === RESOURCE.mapping) (libc ??= loadLibc()).munmap(BigInt(value), BigInt(MAPPING_BYTES));
  else if (kind === RESOURCE.aioContext) (libc ??= loadLibc()).syscall(SYS_IO_DESTROY, BigInt(value));
  else if (kind === RESOURCE.tlsSession) (openssl ??= loadOpenssl()).SSL_free(BigInt(value));
  else (openssl ??= loadOpenssl()).SSL_CTX_free(BigInt(value));
}
