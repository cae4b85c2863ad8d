/**
 * Checks whether this node can open a listener's port by briefly binding it the same way as the proxy threads do. Runs
 * on every node before a configuration with a new port is committed.
 */
import { createSocket } from 'node:dgram';
import { createServer, isIPv6 } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { errorText, isWildcard, type PortError } from '@flotilla/shared';
import {
  bindListeningSocket,
  canBindNatively,
  cannotListenText,
  type ListeningAddress,
  rangeFilesError,
  reusePort,
} from '@flotilla/shared/runtime';
import { PORT_CHECK_TIMEOUT_MS, PORTS_CHECKED_MAX } from '../limits.ts';
import type { Caller } from './delegated-call.ts';
import type { CallMember } from './peer-client.ts';

/** Ports that are checked in one turn of the event loop, so that a large range does not delay heartbeats. */
const PORTS_PER_TURN_COUNT = 32;

/** A listener's port as configured, without the node's port offset. */
export interface ListenerPort {
  readonly port: number;
  readonly udp: boolean;
  /** Defaults to the node's bind address. */
  readonly address?: string;
}

export interface PortQuery {
  readonly ports: readonly ListenerPort[];
  /** The sockets that port ranges need in each proxy thread. If they are too many, the first port gets the error. */
  readonly rangeSockets: number;
}

export interface Binding {
  readonly bindAddress: string;
  /** Added to the configured port on this node. */
  readonly portOffset: number;
}

/** Returns an error for each port that cannot be opened on this node. */
export async function checkPorts(
  { ports, rangeSockets }: PortQuery,
  binding: Binding,
  threadCount: number,
): Promise<PortError[]> {
  const filesError = rangeFilesError(rangeSockets, threadCount);
  if (filesError !== '')
    return ports.slice(0, 1).map(({ port, udp, address }) => ({
      port,
      udp,
      ...(address === undefined ? {} : { address }),
      message: `cannot open the range: ${filesError}`,
    }));
  const errors: PortError[] = [];
  for (let start = 0; start < ports.length; start += PORTS_PER_TURN_COUNT) {
    if (start > 0) await nextTurn();
    const batch = ports.slice(start, start + PORTS_PER_TURN_COUNT);
    const checked = await Promise.all(batch.map((item) => checkPort(item, binding)));
    errors.push(...checked.filter((item) => item !== null));
  }
  return errors;
}

async function checkPort(wanted: ListenerPort, { bindAddress, portOffset }: Binding): Promise<PortError | null> {
  const { port, udp, address } = wanted;
  const host = address ?? bindAddress;
  const own = { host, port: port + portOffset, isBindAddress: host === bindAddress };
  const transport = udp ? 'udp' : 'tcp';
  const error = await tryPort(transport, own);
  if (error === '') return null;
  const message = cannotListenText(transport, own, error);
  if (address === undefined) return { port, udp, message };
  const note = isWildcard(address) ? '; to share a port, a node needs nft and CAP_NET_ADMIN' : '';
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
  // Reset any client that connects during the check, as the closed port would have.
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

/** Checks the ports on a peer. One that times out is skipped, and reports errors when it applies the change. */
export async function checkPeerPorts(
  callMember: CallMember,
  id: string,
  { ports, rangeSockets }: PortQuery,
  caller: Caller,
): Promise<PortError[]> {
  const errors: PortError[] = [];
  for (let start = 0; start < ports.length; start += PORTS_CHECKED_MAX) {
    const parameters = ports.slice(start, start + PORTS_CHECKED_MAX).map(portParameter);
    // Versions without port ranges reject this parameter.
    if (start === 0 && rangeSockets > 0) parameters.push(`rangeSockets=${rangeSockets}`);
    const call = { method: 'GET', path: `/v1/ports?${parameters.join('&')}`, caller } as const;
    const response = await callMember(id, { ...call, timeoutMs: PORT_CHECK_TIMEOUT_MS }).catch(() => null);
    if (response === null) break;
    errors.push(...(response as { readonly items: readonly PortError[] }).items);
  }
  return errors;
}

/** Formats a port as a query parameter of `GET /v1/ports`. */
function portParameter({ port, udp, address }: ListenerPort): string {
  const transport = udp ? 'udp' : 'tcp';
  if (address === undefined) return `${transport}=${port}`;
  return `${transport}At=${isIPv6(address) ? `%5B${address}%5D` : address}:${port}`;
}
