/** The nftables names of a listener's chains, sets and counters, and the matches that several rules share. */
import { createHash } from 'node:crypto';
import type { KernelService } from '@flotilla/shared';

export type Block = readonly [name: string, lines: readonly string[]];

/** A flag in the packet mark for buckets whose backend has recently changed. All slots are below this value. */
export const MOVED = 0x1_0000;

export const BEGINS = 'tcp flags & (syn | ack) == syn ';
export const ENDS = 'tcp flags & (fin | rst) != 0 ';

const CONTENT_NAME_CHARS = 16;

/** Derives a name from the content of an immutable set or map, so that different content gets a different name. */
export function nameOfContent(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, CONTENT_NAME_CHARS);
}

export function keyOf({ listener, isV6 }: Pick<KernelService, 'listener' | 'isV6'>): string {
  return `l_${listener.replaceAll('-', '_')}_${isV6 ? 'v6' : 'v4'}`;
}

/** Returns the names of a backend's counters: all packets, new connections, and packets dropped by a limit. */
export function counterNames(service: KernelService, slot: number): Record<'all' | 'begun' | 'limited', string> {
  const name = `${keyOf(service)}_${slot}`;
  return { all: name, begun: `${name}_begun`, limited: `${name}_limited` };
}

/**
 * Returns the set key that identifies a connection of a listener. It includes the virtual address, because a client may
 * use one port for connections to several addresses.
 */
export function connectionKey({ isV6, protocol }: KernelService): { readonly type: string; readonly fields: string } {
  const [family, address] = isV6 ? ['ip6', 'ipv6_addr'] : ['ip', 'ipv4_addr'];
  return {
    type: `type ${address} . inet_service . ${address}`,
    fields: `${family} saddr . ${protocol} sport . ${family} daddr`,
  };
}

export function flowsName(service: Pick<KernelService, 'listener' | 'isV6'>): string {
  return `${keyOf(service)}_flows`;
}

export function openName(service: Pick<KernelService, 'listener' | 'isV6'>): string {
  return `${keyOf(service)}_open`;
}
