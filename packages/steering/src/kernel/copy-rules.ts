/**
 * Rules that tell the other nodes of a TCP connection by a copy of its packet: a broadcast that all other machines ignore.
 *
 * The copy of a SYN names the backend in its acknowledgment number, which a SYN does not use. Those who hear it cannot choose the backend
 * themselves, because nodes do not load a change at the same moment.
 */
import type { Link } from '../system/machine.ts';
import { TOLD_MAX_PER_SECOND } from './limits.ts';
import { MOVED } from './rule-names.ts';

/** In place of a mirrored slot: the hash says where this connection is. */
const NO_SLOT = 1;

/** Sets the mark to the slot that the copy of a SYN names, and matches only if it names one. */
export const TOLD_SLOT = `tcp ackseq != ${NO_SLOT} meta mark set tcp ackseq meta mark set meta mark & ${MOVED - 1}`;

/** `begins`: rules for a SYN whose mark is that of its place. `ends`: statements for a FIN or a reset. */
export function copyRules(ways: readonly { readonly slot: number; readonly device: Pick<Link, 'name' | 'mac'> }[]): {
  readonly begins: readonly string[];
  readonly ends: string;
} {
  if (ways.length === 0) return { begins: [], ends: '' };
  // With the client's hardware address as its source, a copy would make switches send the client's packets to this node.
  const copies = new Set(ways.map(({ device }) => `ether saddr set ${device.mac} dup to "${device.name}"`));
  // Without a burst, the kernel would pass only five copies of connections that begin together.
  const limit = `limit rate ${TOLD_MAX_PER_SECOND}/second burst ${TOLD_MAX_PER_SECOND} packets`;
  const send = `ether daddr set ff:ff:ff:ff:ff:ff ${[...copies].join(' ')}`;
  const numbers = ways.map(({ slot }) => `${slot + MOVED} : ${mirrored(slot)}, ${slot} : ${NO_SLOT}`);
  return {
    begins: [`${limit} tcp ackseq set meta mark map { ${numbers.join(', ')} } ${send} tcp ackseq set 0`],
    ends: `${limit} ${send}`,
  };
}

/** Four bytes that read the same in both orders: whether `nft` swaps them on their way into the mark depends on its version. */
function mirrored(slot: number): number {
  const swapped = (slot % 0x100) * 0x100 + Math.floor(slot / 0x100);
  return swapped * 0x1_0000 + slot;
}
