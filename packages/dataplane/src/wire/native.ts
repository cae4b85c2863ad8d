/**
 * Access to the TCP handles underneath Node.js sockets, which have no public API. A socket consists of two streams and
 * an event emitter, and costs as much per request as everything else that the proxy does.
 *
 * This is the only file that accesses these internals, and only on Node.js versions known to be compatible. Other
 * versions use the slower public sockets.
 */
import { hasKnownSocketHandles } from '@flotilla/shared/runtime';

/** A write that the kernel did not accept immediately. */
export interface PendingWrite {
  oncomplete: (status: number) => void;
  /** Keeps the data alive until the write completes. */
  buffer: unknown;
  /** Set if the write completed before `oncomplete` was assigned. */
  writeStatus: number | null;
}

/** 0 if the kernel accepted all data, another number for an error code, or else the pending write. */
export type WriteOutcome = number | PendingWrite;

export interface StreamHandle {
  readonly writeQueueSize: number;
  onread: () => void;
  /** Makes all reads use this buffer instead of allocating one. */
  useUserBuffer(buffer: Uint8Array): void;
  readStart(): number;
  readStop(): number;
  writeLatin1String(request: null, text: string): WriteOutcome;
  writeBuffer(request: null, bytes: Uint8Array): WriteOutcome;
  /** `chunks` alternates between data and its encoding, which is `'buffer'` for bytes. */
  writev(request: null, chunks: readonly (string | Uint8Array)[], allBuffers: false): WriteOutcome;
  shutdown(request: object): number;
  close(closed: () => void): void;
}

export interface Address {
  address?: string;
  family?: string;
  port?: number;
}

export interface TcpHandle extends StreamHandle {
  /** The file descriptor, or -1 if the handle is closed. */
  readonly fd: number;
  readonly bytesWritten: number;
  setNoDelay(enable: boolean): number;
  getpeername(into: Address): number;
  getsockname(into: Address): number;
  /** Closes with RST. */
  reset(closed: () => void): number;
  onconnection?: (status: number, client?: TcpHandle) => void;
}

interface ShutdownRequest {
  oncomplete: () => void;
}

export interface Native {
  /** Returns the byte count or error code of the read that `onread` is reporting. */
  lastRead(): number;
  shutdownRequest(): ShutdownRequest;
}

/** UV_EOF, the result of a read at the end of the stream. */
export const END_OF_STREAM = -4095;

interface StreamBinding {
  readonly streamBaseState: Int32Array;
  readonly kReadBytesOrError: number;
  readonly ShutdownWrap: new () => ShutdownRequest;
}

function load(): Native | null {
  if (!hasKnownSocketHandles()) return null;
  const { binding } = process as unknown as { binding(name: 'stream_wrap'): StreamBinding };
  const { streamBaseState, kReadBytesOrError, ShutdownWrap } = binding('stream_wrap');
  return {
    lastRead: () => streamBaseState[kReadBytesOrError] as number,
    shutdownRequest: () => new ShutdownWrap(),
  };
}

/** Null if this Node.js version is not known to have compatible handles. */
export const native: Native | null = load();

/** Returns the handle of a Node.js server or socket, or null if it is closed or handles are unsupported. */
export function handleOf(owner: object): TcpHandle | null {
  return native === null ? null : ((owner as { _handle?: TcpHandle | null })._handle ?? null);
}

/** Like {@link handleOf}, but returns the underlying TCP handle for a TLS socket. */
export function tcpHandleOf(owner: object): TcpHandle | null {
  const handle = handleOf(owner) as (TcpHandle & { readonly _parent?: TcpHandle }) | null;
  return handle?._parent ?? handle;
}
