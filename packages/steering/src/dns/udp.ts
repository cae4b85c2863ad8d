/** DNS over UDP on one address. */
import { createSocket, type Socket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import { UDP_QUEUE_BYTES } from './limits.ts';

/** Returns the response to a query synchronously, or null to send none. */
export type Responder = (message: Buffer, client: string) => Buffer | null;

/** Resolves with a bound socket, which the caller must close. If binding fails, closes the socket and rejects. */
export async function listenUdp(address: string, port: number, respond: Responder): Promise<Socket> {
  const isV6 = isIPv6(address);
  const socket = createSocket({
    type: isV6 ? 'udp6' : 'udp4',
    ipv6Only: isV6,
    // Destinations are always IP addresses. The default lookup would defer every send to a later tick.
    lookup: (host, _options, done) => done(null, host, isV6 ? 6 : 4),
  });
  socket.on('message', (message, { address: client, port: clientPort }) => {
    const answer = respond(message, client);
    // Send errors are ignored: a real client retries, and the source address may be spoofed.
    if (answer !== null && clientPort !== 0) socket.send(answer, clientPort, client);
  });
  await new Promise<void>((resolve, reject) => {
    socket.once('error', reject);
    socket.bind({ port, address, exclusive: true }, () => {
      socket.off('error', reject);
      socket.on('error', () => undefined);
      resolve();
    });
  }).catch((error: unknown) => {
    socket.close();
    throw error;
  });
  try {
    socket.setRecvBufferSize(UDP_QUEUE_BYTES);
  } catch {
    // The default buffer size is acceptable.
  }
  return socket;
}
