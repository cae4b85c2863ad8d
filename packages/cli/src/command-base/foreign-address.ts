/** Detects settings that name an address of another machine, as they do after a change of address or in a clone. */
import { isIP, SocketAddress } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { LocalNode } from './local-node.ts';

/** Returns null if the node listens on an address of this machine, or on a host name. */
export function foreignAddressProblem(
  { server, settingsFile }: Pick<LocalNode, 'server' | 'settingsFile'>,
  interfaces = networkInterfaces(),
): { readonly message: string; readonly fix: string } | null {
  const host = server.hostname.replace(/^\[|\]$/g, '');
  // The loopback interface lists only one address of its network.
  if (isIP(host) === 0 || host.startsWith('127.')) return null;
  const { address } = new SocketAddress({ address: host, family: isIP(host) === 6 ? 'ipv6' : 'ipv4' });
  if (Object.values(interfaces).some((items = []) => items.some((item) => item.address === address))) return null;
  return {
    message: `apiListen in ${settingsFile} has ${host}, which is not an address of this machine, so commands go to another machine`,
    fix: 'If the address has changed, edit apiListen and raftListen in that file, and restart the node. If this machine is a clone, do not start its node: move its settings and data away, and join it as a new one.',
  };
}
