/**
 * Reads how many bytes the peer has acknowledged on a connection, using Linux's `TCP_INFO`. A FIN also carries an
 * acknowledgment, so a peer that closed without acknowledging any of a request cannot have read it.
 *
 * A reset gives no such guarantee, and other systems do not provide the count. All bytes then count as delivered.
 */
import type { Socket } from 'node:net';
import { libcFunctions } from '@flotilla/shared/runtime';
import { NativeWire } from './native-wire.ts';
import { descriptorOf } from './node-handle.ts';
import type { Wire } from './wire.ts';

const IPPROTO_TCP = 6;
const TCP_INFO = 11;
/** Offset of `tcpi_bytes_acked` in the kernel's `struct tcp_info`, which is the same on all 64-bit architectures. */
const BYTES_ACKED_OFFSET = 120;
const INFO_BYTES = 256;

const load = () =>
  libcFunctions({ getsockopt: { arguments: ['int32', 'int32', 'int32', 'buffer', 'buffer'], return: 'int32' } });

/** Undefined until first use, and null if libc cannot be called. */
let functions: ReturnType<typeof load> | undefined;
const info = Buffer.alloc(INFO_BYTES);
const infoLength = Buffer.alloc(4);

/** Returns the number of acknowledged bytes, including TLS overhead, or -1 if it is unknown. */
function acknowledged(fd: number): number {
  functions ??= load();
  if (functions === null || fd < 0) return -1;
  infoLength.writeUInt32LE(INFO_BYTES);
  const isKnown = functions.getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, infoLength) === 0;
  if (!isKnown || infoLength.readUInt32LE() < BYTES_ACKED_OFFSET + 8) return -1;
  // The kernel counts the SYN as one byte.
  return Number(info.readBigUInt64LE(BYTES_ACKED_OFFSET)) - 1;
}

/** Whether the peer has acknowledged exactly the first `before` bytes of the TCP connection. */
export function ackedNothingSince(wire: Wire, before: number): boolean {
  const fd = wire instanceof NativeWire ? (wire.socket?.fd ?? -1) : descriptorOf(wire as Socket);
  return before >= 0 && acknowledged(fd) === before;
}
