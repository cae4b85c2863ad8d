/**
 * A UDP socket that replies from the address that each client sent to, even if it is bound to a wildcard address.
 * `node:dgram` does not expose IP_PKTINFO (ip(7)) or IPV6_PKTINFO (RFC 3542), so this calls `recvmsg` and `sendmsg`
 * directly.
 */
import { constants } from 'node:os';
import {
  bindListeningSocket,
  canBindNatively,
  hasKnownSocketHandles,
  libcFunctions,
  type ListeningAddress,
  watchReadable,
} from '@flotilla/shared/runtime';
import { UDP_READS_PER_TURN_COUNT, UDP_SEND_QUEUE_BYTES, UDP_SEND_RETRY_MS } from '../limits.ts';
import type { DatagramPeer, DatagramReceiver, DatagramSocket } from './datagram-socket.ts';

const AF_INET = 2;
const [IPPROTO_IP, IP_PKTINFO, IPPROTO_IPV6, IPV6_PKTINFO] = [0, 8, 41, 50];

/** Offsets in a buffer that holds a `struct msghdr` and everything it points to, for 64-bit little-endian Linux. */
const [NAME_POINTER, NAME_LENGTH, IOV_POINTER, IOV_COUNT, CONTROL_POINTER, CONTROL_LENGTH] = [0, 8, 16, 24, 32, 40];
const [DATA_POINTER, DATA_LENGTH, NAME, CONTROL, DATA, END] = [56, 64, 72, 104, 232, 232 + 65_536];
/** Offsets in `struct cmsghdr`, and its size with each kind of data. */
const [CMSG_LEVEL, CMSG_TYPE, CMSG_DATA, CMSG_IPV4_BYTES, CMSG_IPV6_BYTES] = [8, 12, 16, 28, 36];
/** Estimated memory overhead of a queued reply, in addition to its data. */
const QUEUE_ENTRY_BYTES = 128;

function load() {
  const functions = libcFunctions({
    __errno_location: { arguments: [], return: 'pointer' },
    getsockname: { arguments: ['int32', 'buffer', 'buffer'], return: 'int32' },
    // These return ssize_t. Its low 32 bits are enough for a datagram and avoid a BigInt.
    recvmsg: { arguments: ['int32', 'pointer', 'int32'], return: 'int32' },
    sendmsg: { arguments: ['int32', 'pointer', 'int32'], return: 'int32' },
  });
  if (functions === null) throw new Error('IP_PKTINFO sockets require Linux and a Node.js version with node:ffi');
  const errno = process.getBuiltinModule('node:ffi').toArrayBuffer(functions.__errno_location(), 4, false);
  return { ...functions, errno: new Int32Array(errno), incoming: message(), outgoing: message() };
}

function message(): { readonly bytes: Buffer; readonly pointer: bigint } {
  const bytes = Buffer.alloc(END);
  const pointer = process.getBuiltinModule('node:ffi').getRawPointer(bytes);
  bytes.writeBigUInt64LE(pointer + BigInt(NAME), NAME_POINTER);
  bytes.writeBigUInt64LE(pointer + BigInt(DATA_POINTER), IOV_POINTER);
  bytes.writeUInt32LE(1, IOV_COUNT);
  bytes.writeBigUInt64LE(pointer + BigInt(CONTROL), CONTROL_POINTER);
  bytes.writeBigUInt64LE(pointer + BigInt(DATA), DATA_POINTER);
  bytes.writeUInt32LE(END - DATA, DATA_LENGTH);
  return { bytes, pointer };
}

/** The libc functions and message buffers, shared by all sockets of a thread. */
let system: ReturnType<typeof load> | undefined;

export function hasPktinfo(host: string): boolean {
  return hasKnownSocketHandles() && canBindNatively(host);
}

/** The destination and source of a reply. */
interface ReplyPath {
  /** `struct sockaddr` of the client. */
  readonly name: Buffer;
  readonly control: Buffer;
}

export class PktinfoSocket implements DatagramSocket {
  readonly #system = (system ??= load());
  readonly #receiver: DatagramReceiver;
  #fd = -1;
  #closeHandle: (() => void) | null = null;
  /** Replies that wait for room in the kernel's send buffer. */
  readonly #queue: { readonly datagram: Buffer; readonly path: ReplyPath }[] = [];
  #queuedBytes = 0;

  private constructor(receiver: DatagramReceiver) {
    this.#receiver = receiver;
  }

  static open(address: ListeningAddress, receiver: DatagramReceiver): PktinfoSocket {
    const socket = new PktinfoSocket(receiver);
    const watch = watchReadable(bindListeningSocket('udp', address).detach(), () => socket.#read());
    socket.#fd = watch.fd;
    socket.#closeHandle = () => watch.close();
    return socket;
  }

  get port(): number {
    const name = Buffer.alloc(CONTROL - NAME);
    this.#system.getsockname(this.#fd, name, Buffer.of(name.length, 0, 0, 0));
    return name.readUInt16BE(2);
  }

  close(): void {
    this.#fd = -1;
    this.#queue.length = 0;
    this.#closeHandle?.();
    this.#closeHandle = null;
  }

  #read(): void {
    const { recvmsg, incoming } = this.#system;
    const { bytes, pointer } = incoming;
    for (let count = 0; count < UDP_READS_PER_TURN_COUNT && this.#fd >= 0; count++) {
      bytes.writeUInt32LE(CONTROL - NAME, NAME_LENGTH);
      bytes.writeUInt32LE(DATA - CONTROL, CONTROL_LENGTH);
      const length = recvmsg(this.#fd, pointer, 0);
      // An unconnected UDP socket has no errors but EAGAIN.
      if (length < 0) return;
      const datagram = Buffer.allocUnsafe(length);
      bytes.copy(datagram, 0, DATA, DATA + length);
      const client = bytes.toString('latin1', NAME, NAME + bytes.readUInt32LE(NAME_LENGTH));
      const offset = pktinfoOffset(bytes);
      const local = bytes.toString('latin1', localStart(bytes, offset), localEnd(bytes, offset));
      this.#receiver.received(datagram, client + local, this.#currentPeer);
    }
  }

  readonly #currentPeer = (): DatagramPeer => {
    const { bytes } = this.#system.incoming;
    const name = copyOf(bytes, NAME, NAME + bytes.readUInt32LE(NAME_LENGTH));
    const offset = pktinfoOffset(bytes);
    const path = { name, control: replyControl(bytes, offset) };
    return {
      ip: ipText(name.readUInt16LE(0) === AF_INET ? name.subarray(4, 8) : name.subarray(8, 24)),
      port: name.readUInt16BE(2),
      localIp: ipText(bytes.subarray(localStart(bytes, offset), localEnd(bytes, offset))),
      send: (datagram) => this.#send(datagram, path),
    };
  };

  #send(datagram: Buffer, path: ReplyPath): void {
    if (this.#fd < 0 || (this.#queue.length === 0 && this.#trySend(datagram, path))) return;
    if (this.#queuedBytes >= UDP_SEND_QUEUE_BYTES) return;
    this.#queuedBytes += datagram.length + QUEUE_ENTRY_BYTES;
    if (this.#queue.push({ datagram, path }) === 1) this.#flushLater();
  }

  #flushLater(): void {
    setTimeout(() => {
      const blocked = this.#queue.findIndex(({ datagram, path }) => !this.#trySend(datagram, path));
      for (const { datagram } of this.#queue.splice(0, blocked === -1 ? this.#queue.length : blocked))
        this.#queuedBytes -= datagram.length + QUEUE_ENTRY_BYTES;
      if (this.#queue.length > 0) this.#flushLater();
    }, UDP_SEND_RETRY_MS);
  }

  /** Returns false if the send buffer is full. On any other error, such as no route, the datagram is dropped. */
  #trySend(datagram: Buffer, { name, control }: ReplyPath): boolean {
    const { sendmsg, outgoing, errno } = this.#system;
    const { bytes, pointer } = outgoing;
    bytes.set(name, NAME);
    bytes.writeUInt32LE(name.length, NAME_LENGTH);
    bytes.set(control, CONTROL);
    bytes.writeUInt32LE(control.length, CONTROL_LENGTH);
    bytes.set(datagram, DATA);
    bytes.writeUInt32LE(datagram.length, DATA_LENGTH);
    return sendmsg(this.#fd, pointer, 0) >= 0 || errno[0] !== constants.errno.EAGAIN;
  }
}

/**
 * Returns the offset of the control message with the local address. IPv4 on a dual-stack socket produces both kinds,
 * and only the second, IP_PKTINFO, has a usable source address for replying to a broadcast.
 */
function pktinfoOffset(bytes: Buffer): number {
  const second = CONTROL + ((bytes.readUInt32LE(CONTROL) + 7) & ~7);
  return second < CONTROL + bytes.readUInt32LE(CONTROL_LENGTH) && isIpv4Info(bytes, second) ? second : CONTROL;
}

const isIpv4Info = (bytes: Buffer, offset: number): boolean => bytes.readInt32LE(offset + CMSG_LEVEL) === IPPROTO_IP;

/** The bounds of `ipi_spec_dst` or `ipi6_addr`. */
const localStart = (bytes: Buffer, offset: number): number => offset + CMSG_DATA + (isIpv4Info(bytes, offset) ? 4 : 0);
const localEnd = (bytes: Buffer, offset: number): number => offset + CMSG_DATA + (isIpv4Info(bytes, offset) ? 8 : 16);

/**
 * Builds a control message that sets the source address but not the interface, because with anycast or several uplinks
 * a reply may leave through a different one.
 */
function replyControl(bytes: Buffer, offset: number): Buffer {
  const isV4 = isIpv4Info(bytes, offset);
  const control = Buffer.alloc(isV4 ? CMSG_IPV4_BYTES : CMSG_IPV6_BYTES);
  control.writeUInt32LE(control.length);
  control.writeInt32LE(isV4 ? IPPROTO_IP : IPPROTO_IPV6, CMSG_LEVEL);
  control.writeInt32LE(isV4 ? IP_PKTINFO : IPV6_PKTINFO, CMSG_TYPE);
  const start = localStart(bytes, offset);
  // An IPv6 multicast address cannot be a source, so the kernel has to choose one.
  if (isV4 || bytes[start] !== 0xff) bytes.copy(control, start - offset, start, localEnd(bytes, offset));
  return control;
}

/** Copies without using the `Buffer` pool, because each session would otherwise retain a whole pool block. */
function copyOf(bytes: Buffer, start: number, end: number): Buffer {
  const copy = Buffer.alloc(end - start);
  bytes.copy(copy, 0, start, end);
  return copy;
}

/** Formats an address. IPv6 addresses are not compressed. */
function ipText(bytes: Buffer): string {
  return bytes.length === 4 ? bytes.join('.') : bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:');
}
