/**
 * Whether this node could open a port for a listener, found out by opening it for a moment in the way that the proxy threads
 * do. Asked of every node before a configuration that needs a new port is committed.
 */
import { createSocket } from 'node:dgram';
import { createServer, isIPv6 } from 'node:net';
import { errorText, isWildcard, type PortError } from '@flotilla/shared';
import {
  bindListeningSocket,
  canBindNatively,
  cannotListenText,
  type ListeningAddress,
  reusePort,
} from '@flotilla/shared/runtime';

/** A port as the configuration names it. */
export interface ListenerPort {
  readonly port: number;
  readonly udp: boolean;
  /** Absent: the node's bind address. */
  readonly address?: string;
}

export interface Binding {
  readonly bindAddress: string;
  /** Added to the configured port on this node. */
  readonly portOffset: number;
}

/** Those that cannot be opened here now. */
export async function portFaults(ports: readonly ListenerPort[], binding: Binding): Promise<PortError[]> {
  const checked = await Promise.all(ports.map((one) => portFault(one, binding)));
  return checked.filter((one) => one !== null);
}

async function portFault(wanted: ListenerPort, { bindAddress, portOffset }: Binding): Promise<PortError | null> {
  const { port, udp, address } = wanted;
  const host = address ?? bindAddress;
  const own = { host, port: port + portOffset, isBindAddress: host === bindAddress };
  const transport = udp ? 'udp' : 'tcp';
  const error = await tryPort(transport, own);
  if (error === '') return null;
  const message = cannotListenText(transport, own, error);
  if (address === undefined) return { port, udp, message };
  const note = isWildcard(address) ? '; TCP on a virtual address needs its port on all addresses' : '';
  return { port, udp, address, message: message + note };
}

async function tryPort(transport: 'tcp' | 'udp', address: ListeningAddress): Promise<string> {
  const { host, port, isBindAddress } = address;
  if (port < 1 || port > 65_535) return 'invalid port number';
  if (isBindAddress || !canBindNatively(host)) return (transport === 'udp' ? tryUdp : tryTcp)(host, port);
  try {
    bindListeningSocket(transport, address).close();
    return '';
  } catch (error) {
    return errorText(error);
  }
}

function tryTcp(host: string, port: number): Promise<string> {
  // Whoever connects in this moment is refused, as before.
  const server = createServer((socket) => socket.resetAndDestroy());
  return new Promise((resolve) => {
    server.once('error', (error) => resolve(error.message));
    server.listen({ host, port, reusePort }, () => server.close(() => resolve('')));
  });
}

function tryUdp(address: string, port: number): Promise<string> {
  const socket = createSocket({ type: isIPv6(address) ? 'udp6' : 'udp4', reusePort });
  return new Promise((resolve) => {
    socket.once('error', (error) => {
      socket.close();
      resolve(error.message);
    });
    socket.bind({ address, port }, () => socket.close(() => resolve('')));
  });
}

/** As a query parameter of `GET /v1/ports`. */
export function portParameter({ port, udp, address }: ListenerPort): string {
  const transport = udp ? 'udp' : 'tcp';
  if (address === undefined) return `${transport}=${port}`;
  return `${transport}At=${isIPv6(address) ? `%5B${address}%5D` : address}:${port}`;
}
