/**
 * Rules that notify peers of a TCP connection by broadcasting a copy of its packet, which all other machines ignore.
 *
 * The copy of a SYN carries the backend's slot in the acknowledgment number, which a SYN does not use. Receivers cannot
 * choose the backend themselves, because nodes do not load a change at the same moment.
 */
import type { Link } from '../system/machine.ts';
import { COPIES_MAX_PER_SECOND } from './limits.ts';
import { MOVED } from './rule-names.ts';

/** Sent instead of a slot if the connection follows the hash and needs no flow table entry. */
const NO_SLOT = 1;

/** Sets the packet mark to the slot in a copied SYN. It does not match if the copy carries no slot. */
export const NOTIFIED_SLOT = `tcp ackseq != ${NO_SLOT} meta mark set tcp ackseq meta mark set meta mark & ${MOVED - 1}`;

/**
 * Renders the copy rules. `begins`: rules for a SYN that has its bucket's mark. `ends`: statements for a FIN or RST.
 */
export function copyRules(paths: readonly { readonly slot: number; readonly device: Pick<Link, 'name' | 'mac'> }[]): {
  readonly begins: readonly string[];
  readonly ends: string;
} {
  if (paths.length === 0) return { begins: [], ends: '' };
  // With the client's hardware address as its source, a copy would make switches send the
  // client's packets to this node.
  const copies = new Set(paths.map(({ device }) => `ether saddr set ${device.mac} dup to "${device.name}"`));
  // Without a burst size, the kernel would copy only five of the connections that open at the same moment.
  const limit = `limit rate ${COPIES_MAX_PER_SECOND}/second burst ${COPIES_MAX_PER_SECOND} packets`;
  const send = `ether daddr set ff:ff:ff:ff:ff:ff ${[...copies].join(' ')}`;
  const numbers = paths.map(({ slot }) => `${slot + MOVED} : ${mirrored(slot)}, ${slot} : ${NO_SLOT}`);
  return {
    begins: [`${limit} tcp ackseq set meta mark map { ${numbers.join(', ')} } ${send} tcp ackseq set 0`],
    ends: `${limit} ${send}`,
  };
}

/**
 * Encodes a slot as four bytes that read the same in both byte orders. Some versions of `nft` swap them,
 * and others do not.
 */
function mirrored(slot: number): number {
  const swapped = (slot % 0x100) * 0x100 + Math.floor(slot / 0x100);
  return swapped * 0x1_0000 + slot;
}
