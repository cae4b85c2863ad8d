/** Socket options that Node.js does not expose. They need Linux and a descriptor, so each function has a fallback result. */
import { constants } from 'node:os';
import { libcFunctions } from './libc.ts';

const [SOL_SOCKET, SO_ERROR, SO_LINGER, SO_MEMINFO, IPPROTO_TCP, TCP_INFO, TCP_CLOSE] = [1, 4, 13, 55, 6, 11, 7];
const [SO_BUF_LOCK, SOCK_RCVBUF_LOCK, TCP_NOTSENT_LOWAT] = [72, 2, 25];
const RESTRAINED_UNSENT_BYTES = 16_384;
const [SO_DOMAIN, AF_UNIX] = [39, 1];
/** Offsets in the kernel's `struct tcp_info`, which are the same on all 64-bit architectures. */
const INFO = {
  state: 0,
  retransmits: 2,
  probes: 3,
  unacked: 24,
  lastAckReceived: 56,
  bytesAcked: 120,
  notSentBytes: 144,
  end: 148,
} as const;
/** Offsets in the result of SO_MEMINFO, see sock_diag(7). */
const MEMORY = { receiveBuffer: 4, drops: 32, end: 36 } as const;

const load = () =>
  libcFunctions({
    getsockopt: { arguments: ['int32', 'int32', 'int32', 'buffer', 'buffer'], return: 'int32' },
    setsockopt: { arguments: ['int32', 'int32', 'int32', 'buffer', 'uint32'], return: 'int32' },
  });

/** Undefined until first use, and null if libc cannot be called. */
let functions: ReturnType<typeof load> | undefined;
const value = Buffer.alloc(INFO.end);
const valueLength = Buffer.alloc(4);
const LINGER_ZERO = Buffer.from(Int32Array.of(1, 0).buffer);

function readOption(fd: number, level: number, option: number, length: number): boolean {
  if (functions === undefined) functions = load();
  valueLength.writeUInt32LE(length);
  return functions?.getsockopt(fd, level, option, value, valueLength) === 0 && valueLength.readUInt32LE() === length;
}

const readInfo = (fd: number): boolean => readOption(fd, IPPROTO_TCP, TCP_INFO, INFO.end);

/** Returns -1 if the number is unknown. It includes TLS overhead, but not the SYN, which the kernel counts as a byte. */
export const acknowledgedBytes = (fd: number): number =>
  readInfo(fd) ? Number(value.readBigUInt64LE(INFO.bytesAcked)) - 1 : -1;

/**
 * After a failed write: whether the connection is known to be over, so that reads will reach its end without waiting.
 * Writes to a Unix socket fail because the peer has closed it.
 */
export function isDisconnected(fd: number): boolean {
  if (readInfo(fd)) return value[INFO.state] === TCP_CLOSE;
  return readOption(fd, SOL_SOCKET, SO_DOMAIN, 4) && value.readInt32LE() === AF_UNIX;
}

/** Whether the kernel is known to hold data that the peer can still receive and has not acknowledged. */
export function isSending(fd: number): boolean {
  if (!readInfo(fd) || value[INFO.state] === TCP_CLOSE) return false;
  return value.readUInt32LE(INFO.unacked) > 0 || value.readUInt32LE(INFO.notSentBytes) > 0;
}

/**
 * The time since the peer's last acknowledgment, if it has ignored several retransmissions or probes since. Otherwise 0.
 * A peer that merely does not read still acknowledges the probes of its window.
 */
export function unacknowledgedMs(fd: number): number {
  if (!readInfo(fd)) return 0;
  const ignoredCount = value.readUInt8(INFO.retransmits) + value.readUInt8(INFO.probes);
  return ignoredCount > 1 ? value.readUInt32LE(INFO.lastAckReceived) : 0;
}

/** The bytes that the kernel has accepted and not yet transmitted, or 0 if that is unknown. */
export function unsentBytes(fd: number): number {
  return readInfo(fd) && value[INFO.state] !== TCP_CLOSE ? value.readUInt32LE(INFO.notSentBytes) : 0;
}

/** Clears the pending error, and returns whether there was one. EPIPE does not count: it means that a FIN came first. */
export function takeAbort(fd: number): boolean {
  const errno = readOption(fd, SOL_SOCKET, SO_ERROR, 4) ? value.readInt32LE() : 0;
  return errno !== 0 && errno !== constants.errno.EPIPE;
}

/** Makes closing the socket send a reset. Returns false if that is not possible. */
export function resetOnClose(fd: number): boolean {
  if (functions === undefined) functions = load();
  return functions?.setsockopt(fd, SOL_SOCKET, SO_LINGER, LINGER_ZERO, LINGER_ZERO.length) === 0;
}

const TCP_LINGER2 = 8;
const NEGATIVE = Buffer.alloc(4, 0xff);

/** Makes the kernel drop a closed socket as soon as the peer has acknowledged its FIN. Other systems keep the default. */
export function skipTimeWait(fd: number): void {
  if (functions === undefined) functions = load();
  functions?.setsockopt(fd, IPPROTO_TCP, TCP_LINGER2, NEGATIVE, NEGATIVE.length);
}

/**
 * Keeps the receive buffer from growing (since Linux 5.14) and limits unsent data, or restores the defaults. Setting
 * smaller sizes instead would drop data that the peer was already allowed to send.
 */
export function restrainBuffers(fd: number, isRestrained: boolean): void {
  if (functions === undefined) functions = load();
  value.writeInt32LE(isRestrained ? SOCK_RCVBUF_LOCK : 0);
  functions?.setsockopt(fd, SOL_SOCKET, SO_BUF_LOCK, value, 4);
  value.writeInt32LE(isRestrained ? RESTRAINED_UNSENT_BYTES : 0);
  functions?.setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, value, 4);
}

const [SO_KEEPALIVE, TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT] = [9, 4, 5, 6];

export interface KeepAlive {
  readonly idleMs: number;
  readonly intervalMs: number;
  readonly probesCount: number;
}

/** Turns on TCP keepalive. The connections of a listening socket inherit it. Returns false if that is not possible. */
export function setKeepAlive(fd: number, { idleMs, intervalMs, probesCount }: KeepAlive): boolean {
  if (functions === undefined) functions = load();
  const set = (level: number, option: number, number: number): boolean => {
    value.writeInt32LE(number);
    return functions?.setsockopt(fd, level, option, value, 4) === 0;
  };
  return (
    set(IPPROTO_TCP, TCP_KEEPIDLE, idleMs / 1_000) &&
    set(IPPROTO_TCP, TCP_KEEPINTVL, intervalMs / 1_000) &&
    set(IPPROTO_TCP, TCP_KEEPCNT, probesCount) &&
    set(SOL_SOCKET, SO_KEEPALIVE, 1)
  );
}

const readMemory = (fd: number, offset: number): number | null =>
  readOption(fd, SOL_SOCKET, SO_MEMINFO, MEMORY.end) ? value.readUInt32LE(offset) : null;

export const receiveBufferBytes = (fd: number): number | null => readMemory(fd, MEMORY.receiveBuffer);

/** Counts the datagrams that did not fit into the receive buffer. The count wraps around at 32 bits. */
export const droppedDatagrams = (fd: number): number | null => readMemory(fd, MEMORY.drops);
