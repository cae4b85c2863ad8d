/**
 * Finds pooled connections from an address that the machine no longer has, as after a new DHCP lease or when a container
 * is reconnected. The kernel keeps them open without an error, so a request on one would hang until its timeout.
 */
import { createSocket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import { UPSTREAM_SWEEP_MS } from '../limits.ts';

/** The recent probes of this thread, which its pools share. */
const probes = new Map<string, Promise<boolean>>();

/** Calls `onLost` later for each local address of these connections that is gone. */
export function findLostAddresses(
  connections: readonly { readonly localAddress: string | undefined }[],
  onLost: (address: string) => void,
): void {
  for (const address of new Set(connections.map(({ localAddress }) => localAddress))) {
    if (address === undefined || address === '127.0.0.1' || address === '::1') continue;
    void (probes.get(address) ?? probe(address)).then((isLost) => isLost && onLost(address));
  }
}

/** Binding takes constant time, whereas listing the interfaces can stall the thread on a host with many containers. */
function probe(address: string): Promise<boolean> {
  const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
  const isLost = new Promise<boolean>((resolve) => {
    socket.on('connect', () => resolve(false));
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code === 'EADDRNOTAVAIL' || code === 'ENETUNREACH'),
    );
    // With ip_nonlocal_bind, any address can be bound, but a lost IPv4 address has no route. Connecting sends nothing.
    socket.bind(0, address, () => socket.connect(socket.address().port, address));
  }).finally(() => socket.close());
  probes.set(address, isLost);
  setTimeout(() => probes.delete(address), UPSTREAM_SWEEP_MS / 2).unref();
  return isLost;
}
