/** The network namespace in which tests run the steering process, and what its kernel shows. */
import { execFileSync, spawnSync } from 'node:child_process';

export const NAMESPACE = `fl-steer-${process.pid}`;
export const isPossible =
  spawnSync('ip', ['netns', 'add', NAMESPACE]).status === 0 &&
  spawnSync('ip', ['netns', 'exec', NAMESPACE, 'nft', 'list', 'tables']).status === 0;
spawnSync('ip', ['netns', 'del', NAMESPACE]);

export function within(...command: readonly string[]): string {
  return execFileSync('ip', ['netns', 'exec', NAMESPACE, ...command], { encoding: 'utf8' });
}

/** Asked for once for all of them: leases are renewed by the same thread. */
export function areOn(addresses: readonly string[], device = 'eth0'): boolean {
  const shown = within('ip', '-o', 'addr', 'show', 'dev', device);
  return addresses.every((address) => shown.includes(` ${address} `));
}

export const isOn = (address: string, device?: string): boolean => areOn([address], device);

/** Answers how many announcements of an address the other end of the cable has got from now on. */
export function countAnnouncements(ip: string): () => number {
  const table = `netdev heard_${ip.replace(/\W/g, '_')}`;
  const frame = ip.includes(':') ? `ip6 saddr ${ip} icmpv6 type nd-neighbor-advert` : `arp saddr ip ${ip}`;
  within(
    'nft',
    `table ${table} { chain frames { type filter hook ingress device far0 priority 0; ${frame} counter; }; }`,
  );
  return () => Number(/packets (\d+)/.exec(within('nft', `list table ${table}`))?.[1]);
}
