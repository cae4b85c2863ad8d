/**
 * Servers and clients for TCP and UDP on one machine of a virtual LAN. A server responds to each message with its name.
 * The parent process calls the functions of `PortAgent` by message.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, isIPv6, type Socket } from 'node:net';

const TIMEOUT_MS = 5_000;

const servers: { close(): unknown }[] = [];
const kept: Socket[] = [];
const errorCode = (error: NodeJS.ErrnoException): string => error.code ?? error.message;

async function nextReply(socket: NodeJS.EventEmitter, event: string): Promise<string> {
  return String((await once(socket, event, { signal: AbortSignal.timeout(TIMEOUT_MS) }))[0]);
}

function exchange(socket: Socket): Promise<string> {
  if (socket.destroyed) return Promise.resolve('closed');
  socket.write('?');
  return nextReply(socket, 'data').catch(errorCode);
}

const agent = {
  /** Binds the IPv4 and IPv6 wildcards separately, as sshd does. */
  async serve(name: string, port: number): Promise<string> {
    for (const host of ['0.0.0.0', '::']) {
      const ipv6Only = host === '::';
      const tcp = createServer((socket) => socket.on('data', () => socket.write(name)).on('error', () => undefined));
      const udp = createSocket({ type: ipv6Only ? 'udp6' : 'udp4', ipv6Only });
      udp.on('message', (_, from) => udp.send(name, from.port, from.address));
      await once(tcp.listen({ host, port, ipv6Only }), 'listening');
      await once(udp.bind(port, host), 'listening');
      servers.push(tcp, udp);
    }
    return 'listening';
  },

  stop(): void {
    for (const server of servers.splice(0)) server.close();
  },

  /** Returns the reply or an error code. */
  async tcp(host: string, port: number, keeps = false): Promise<string> {
    const socket = connect(port, host).on('error', () => undefined);
    const reply = await exchange(socket);
    if (keeps) kept.push(socket);
    else socket.destroy();
    return reply;
  },

  /** The socket is connected, so it accepts only a reply from the same address and port. */
  async udp(host: string, port: number): Promise<string> {
    const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
    socket.connect(port, host, () => socket.send('?'));
    return nextReply(socket, 'message')
      .catch(errorCode)
      .finally(() => socket.close());
  },

  /** Returns the distinct replies on the connections that `tcp` has kept. */
  async askKept(): Promise<string> {
    return [...new Set(await Promise.all(kept.map(exchange)))].join();
  },

  closeKept(): void {
    for (const socket of kept.splice(0)) socket.destroy();
  },
};

export type PortAgent = typeof agent;

process.on('message', ([name, ...args]: [keyof PortAgent, ...never[]]) => {
  const call = agent[name] as (...all: never[]) => Promise<string> | undefined;
  void Promise.resolve(call(...args))
    .catch(errorCode)
    .then((result) => process.send?.(result ?? ''));
});
