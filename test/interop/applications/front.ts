/** Steers clients to one node at a time, as a TCP load balancer in front of a cluster does. */
import { once } from 'node:events';
import { connect, createServer, type ListenOptions, type Socket } from 'node:net';

const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true };

export class Front {
  /** Receives new connections. Open ones stay with their node. */
  nodePort = 0;
  /** The open connections to nodes. */
  readonly connections = new Set<Socket>();
  readonly #server = createServer(SOCKET_OPTIONS, (client) => {
    const node = connect({ ...SOCKET_OPTIONS, host: '127.0.0.1', port: this.nodePort });
    this.connections.add(node);
    node.on('close', () => this.connections.delete(node)).on('error', () => client.destroy());
    client.on('error', () => node.destroy());
    client.pipe(node).pipe(client);
  });

  async listen(address: ListenOptions): Promise<void> {
    await once(this.#server.listen({ host: '127.0.0.1', ...address }), 'listening');
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const node of this.connections) node.destroy(new Error('the test has ended'));
  }
}
