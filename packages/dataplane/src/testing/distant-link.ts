/** A TCP relay on loopback that adds a round-trip time. It does not model bandwidth, loss or TCP's own windows. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export async function startDistantLink(port: number, roundTripMs: number): Promise<Disposable & { port: number }> {
  const sockets: Socket[] = [];
  const relay = (from: Socket, to: Socket): void => {
    sockets.push(from);
    from.on('error', () => {});
    from.on('data', (data) => setTimeout(() => to.write(data), roundTripMs / 2).unref());
    from.on('close', () => setTimeout(() => to.end(), roundTripMs / 2).unref());
  };
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: '127.0.0.1', noDelay: true });
    relay(near, far);
    relay(far, near);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
