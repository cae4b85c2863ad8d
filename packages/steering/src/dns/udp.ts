/** DNS over UDP on one address: in batches if this system allows it, and otherwise with `node:dgram`. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { isIP, isIPv6 } from 'node:net';
import { BatchSocket, hasKnownSocketHandles, isSystemError, NativeSocket } from '@flotilla/native';
import { addressBytes } from '@flotilla/shared';
import { canBindNatively, ipSocketAddress, sendDatagram } from '@flotilla/shared/runtime';
import { UDP_QUEUE_BYTES } from './limits.ts';

const [SOL_SOCKET, SO_RCVBUF, IPPROTO_IPV6, IPV6_V6ONLY] = [1, 8, 41, 26];

/**
 * Returns the response to a query, or null to send none. `client` has the 4 or 16 bytes of the address. The arguments
 * are valid only during the call, and the response until the next one.
 */
export type UdpResponder = (message: Buffer, client: Buffer) => Buffer | null;

export interface UdpSocket {
  close(): void;
}

/** Resolves with a bound socket, which the caller must close. If binding fails, closes the socket and rejects. */
export async function listenUdp(address: string, port: number, respond: UdpResponder): Promise<UdpSocket> {
  const hasBatches = hasKnownSocketHandles() && isIP(address) !== 0 && canBindNatively(address);
  return hasBatches ? listenInBatches(address, port, respond) : await listenWithDgram(address, port, respond);
}

function listenInBatches(address: string, port: number, respond: UdpResponder): UdpSocket {
  const socket: BatchSocket = new BatchSocket(bind(address, port), (query) => {
    const answer = respond(query.payload, query.ip);
    // The socket requests no control messages, so the path of the query is also that of the response.
    if (answer !== null) socket.send(answer, query);
  });
  return socket;
}

/** Returns a descriptor. Unlike that of a listener, it does not share its port, so that a conflict is reported. */
function bind(address: string, port: number): number {
  const isV6 = isIPv6(address);
  const socket = NativeSocket.open(isV6 ? 'ipv6' : 'ipv4', 'datagram');
  try {
    if (isV6) socket.setOption(IPPROTO_IPV6, IPV6_V6ONLY, 1);
    // Linux lowers the size to net.core.rmem_max instead of failing.
    socket.setOption(SOL_SOCKET, SO_RCVBUF, UDP_QUEUE_BYTES);
    if (port > 65_535) throw new RangeError('invalid port number');
    socket.bind(ipSocketAddress(address, port));
    return socket.detach();
  } catch (error) {
    socket.close();
    // Use the message format of Node.js, because operators search for its error codes.
    if (isSystemError(error)) error.message = `${error.syscall} ${error.code} ${address}:${port}`;
    throw error;
  }
}

export async function listenWithDgram(address: string, port: number, respond: UdpResponder): Promise<UdpSocket> {
  const isV6 = isIPv6(address);
  const socket = createSocket({
    type: isV6 ? 'udp6' : 'udp4',
    ipv6Only: isV6,
    // Destinations are always IP addresses. The default lookup would defer every send to a later tick.
    lookup: (host, _options, done) => done(null, host, isV6 ? 6 : 4),
  });
  socket.on('message', (message, client) => {
    const answer = respond(message, addressBytes(client.address));
    // Send errors are ignored: a real client retries, and the source address may be spoofed.
    if (answer !== null && client.port !== 0) sendDatagram(socket, Buffer.from(answer), client);
  });
  try {
    // The socket can emit its result before `bind` returns.
    const listening = once(socket, 'listening');
    socket.bind({ port, address, exclusive: true });
    await listening;
  } catch (error) {
    socket.close();
    throw error;
  }
  socket.on('error', () => undefined);
  try {
    socket.setRecvBufferSize(UDP_QUEUE_BYTES);
  } catch {
    // The default buffer size is acceptable.
  }
  return socket;
}
