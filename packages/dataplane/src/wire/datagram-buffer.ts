/** Enlarges the kernel's receive buffer of a UDP socket, and reports the datagrams that did not fit into it. */
import type { Socket } from 'node:dgram';
import { hasKnownSocketHandles, libcFunctions, setSocketOption } from '@flotilla/shared/runtime';

/** The usual default holds 256 short datagrams, too few for a garbage collection. `net.core.rmem_max` caps this. */
const RECEIVE_BUFFER_BYTES = 4_194_304;
const RECEIVE_BUFFER_OPTION = Buffer.from(Int32Array.of(RECEIVE_BUFFER_BYTES).buffer);
const REPORT_DELAY_MS = 250;
const [SOL_SOCKET, SO_RCVBUF, SO_MEMINFO] = [1, 8, 55];
/** Indexes into the result of SO_MEMINFO, see sock_diag(7). */
const [SK_MEMINFO_RCVBUF, SK_MEMINFO_DROPS] = [1, 8];

const load = () =>
  libcFunctions({ getsockopt: { arguments: ['int32', 'int32', 'int32', 'buffer', 'buffer'], return: 'int32' } });
let libc: ReturnType<typeof load> | undefined;
const [info, infoLength] = [Buffer.alloc(4 * (SK_MEMINFO_DROPS + 1)), Buffer.alloc(4)];

/** Returns null if the system does not provide the value. */
function memoryInfo(fd: number, index: number): number | null {
  if (libc === undefined) libc = load();
  infoLength.writeUInt32LE(info.length);
  return libc?.getsockopt(fd, SOL_SOCKET, SO_MEMINFO, info, infoLength) === 0 ? info.readUInt32LE(4 * index) : null;
}

let stateKey: symbol | undefined;

/** Returns the descriptor of a bound socket, or -1. `node:dgram` has no public API for it. */
export function descriptorOf(socket: Socket): number {
  if (!hasKnownSocketHandles()) return -1;
  stateKey ??= Object.getOwnPropertySymbols(socket).find(({ description }) => description === 'state symbol');
  const fields = socket as unknown as Record<symbol, { handle?: { fd?: number } }>;
  return stateKey === undefined ? -1 : (fields[stateKey]?.handle?.fd ?? -1);
}

/** The receive buffer of a new socket. */
let defaultBytes: number | null = null;

export class DatagramBuffer {
  readonly #fd: number;
  readonly #onDrops: (count: number) => void;
  #reportedCount = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(fd: number, onDrops: (count: number) => void) {
    this.#fd = fd;
    this.#onDrops = onDrops;
    // Linux doubles the requested size. A larger `net.core.rmem_default` stays in effect.
    defaultBytes ??= memoryInfo(fd, SK_MEMINFO_RCVBUF);
    if (fd >= 0 && (defaultBytes ?? Infinity) < 2 * RECEIVE_BUFFER_BYTES)
      setSocketOption(fd, SOL_SOCKET, SO_RCVBUF, RECEIVE_BUFFER_OPTION);
  }

  /** Schedules a report. A full buffer is always followed by a read, so idle sockets need no polling. */
  received(): void {
    this.#timer ??= setTimeout(() => this.flush(), REPORT_DELAY_MS).unref();
  }

  /** Makes the scheduled report now. Call this before the socket is closed. */
  flush(): void {
    if (this.#timer === null) return;
    clearTimeout(this.#timer);
    this.#timer = null;
    const total = memoryInfo(this.#fd, SK_MEMINFO_DROPS) ?? this.#reportedCount;
    // The kernel's counter wraps around at 32 bits.
    if (total !== this.#reportedCount) this.#onDrops((total - this.#reportedCount) >>> 0);
    this.#reportedCount = total;
  }
}
