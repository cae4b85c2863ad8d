/**
 * Performs one short TCP exchange directly on a Node.js socket handle. This takes less than half the CPU time of a
 * `net.Socket`, which matters at thousands of health checks per second. Requires `hasKnownSocketHandles()`.
 */
import { isIPv4 } from 'node:net';
import { systemError } from '../native/libc.ts';

export interface TcpExchangeEvents {
  /** Returns the request as Latin-1, or null to send nothing. */
  connected(): string | null;
  received(latin1: string): void;
  /** `error` is null if the peer closed the connection. */
  ended(error: Error | null): void;
}

interface Handle {
  onread: () => void;
  connect(request: object, ip: string, port: number): number;
  connect6(request: object, ip: string, port: number): number;
  useUserBuffer(buffer: Uint8Array): void;
  readStart(): number;
  writeLatin1String(request: null, text: string): number | { oncomplete: () => void };
  close(): void;
}

interface Bindings {
  readonly TCP: new (type: number) => Handle;
  readonly TCPConnectWrap: new () => { oncomplete: (status: number) => void };
  readonly constants: { readonly SOCKET: number };
  readonly streamBaseState: Int32Array;
  readonly kReadBytesOrError: number;
}

const END_OF_STREAM = -4095;
const READ_BYTES = 4_096;
let shared: { readonly bindings: Bindings; readonly buffer: Buffer } | undefined;

const ignore = (): void => undefined;

function load(): NonNullable<typeof shared> {
  const { binding } = process as unknown as { binding(name: string): Bindings };
  const { streamBaseState, kReadBytesOrError } = binding('stream_wrap');
  return { bindings: { ...binding('tcp_wrap'), streamBaseState, kReadBytesOrError }, buffer: Buffer.alloc(READ_BYTES) };
}

/**
 * Connects, and returns a function that closes the connection. Events are never emitted synchronously, or after
 * closing.
 */
export function exchangeOverTcp(ip: string, port: number, events: TcpExchangeEvents): () => void {
  const { bindings, buffer } = (shared ??= load());
  const handle = new bindings.TCP(bindings.constants.SOCKET);
  const request = new bindings.TCPConnectWrap();
  request.oncomplete = (status) => {
    if (status !== 0) return events.ended(systemError(-status, 'connect'));
    const text = events.connected();
    if (text === null) return;
    handle.useUserBuffer(buffer);
    handle.onread = () => {
      const length = bindings.streamBaseState[bindings.kReadBytesOrError] as number;
      if (length > 0) events.received(buffer.toString('latin1', 0, length));
      else if (length < 0) events.ended(length === END_OF_STREAM ? null : systemError(-length, 'read'));
    };
    handle.readStart();
    // If the write fails, so does the read.
    const write = handle.writeLatin1String(null, text);
    if (typeof write === 'object') write.oncomplete = ignore;
  };
  const status = isIPv4(ip) ? handle.connect(request, ip, port) : handle.connect6(request, ip, port);
  if (status !== 0) queueMicrotask(() => request.oncomplete(status));
  return () => {
    // These two native objects survive until a full GC. Clear their callbacks, which would retain all state of the
    // exchange.
    request.oncomplete = handle.onread = ignore;
    handle.close();
  };
}
