/** What the chains, sets and counters of a listener are called in the kernel, and the conditions that several of its rules share. */
import { createHash } from 'node:crypto';
import type { KernelService } from '@flotilla/shared';

export type Block = readonly [name: string, lines: readonly string[]];

/** Added to the mark where the place has, or had lately, another backend. Slots are below it. */
export const MOVED = 0x1_0000;

export const BEGINS = 'tcp flags & (syn | ack) == syn ';
export const ENDS = 'tcp flags & (fin | rst) != 0 ';

const CONTENT_NAME_CHARS = 16;

/** For sets and maps whose elements never change: other elements get another name. */
export function nameOfContent(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, CONTENT_NAME_CHARS);
}

export function keyOf({ listener, isV6 }: Pick<KernelService, 'listener' | 'isV6'>): string {
  return `l_${listener.replaceAll('-', '_')}_${isV6 ? 'v6' : 'v4'}`;
}

/** Names of the counters of a backend: of all that it got, of connections that began, and of those that a limit kept from it. */
export function counterNames(service: KernelService, slot: number): Record<'all' | 'begun' | 'limited', string> {
  const name = `${keyOf(service)}_${slot}`;
  return { all: name, begun: `${name}_begun`, limited: `${name}_limited` };
}

export function flowsName(service: Pick<KernelService, 'listener' | 'isV6'>): string {
  return `${keyOf(service)}_flows`;
}

export function openName(service: Pick<KernelService, 'listener' | 'isV6'>): string {
  return `${keyOf(service)}_open`;
}
