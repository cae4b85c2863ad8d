/**
 * Detects that another program on this machine has configured a virtual address. A copy on the loopback interface is
 * not a conflict, because direct server return backends have the address there. Nor is a copy that has failed duplicate
 * address detection, which serves no client.
 */
import { type Address, type Link, LOOPBACK_INDEX } from '../system/machine.ts';
import { FOREIGN_GONE_MS } from './limits.ts';

/** Another program's copy of the address. */
export interface ForeignAddress {
  readonly link: Link;
  readonly sinceMs: number;
  readonly seenMs: number;
  /** False while the copy is tentative, and after it has been removed. */
  readonly isPresent: boolean;
}

interface ConflictObservation {
  readonly links: readonly Link[];
  /** The kernel's addresses with this IP address. */
  readonly instances: readonly Address[];
  /** The interface that should have the address. */
  readonly ownLink: Link | null;
  /** False for an anycast address. */
  readonly isSingle: boolean;
  readonly nowMs: number;
}

export class AddressConflict {
  /** Set if another program has the same address on this machine, or had it within `FOREIGN_GONE_MS`. */
  foreign: ForeignAddress | null = null;
  /** Whether another program's copy of the address has failed duplicate address detection on the link. */
  hasDuplicate = false;
  /** Whether this is an anycast address that the machine's own configuration already puts on the loopback interface. */
  isPreinstalled = false;

  observe({ links, instances, ownLink, isSingle, nowMs }: ConflictObservation): void {
    const configured = instances.filter(({ owner }) => owner === 'machine');
    const usable = configured.filter(({ isDuplicate }) => isDuplicate !== true);
    this.hasDuplicate = configured.some((copy) => copy.isDuplicate === true && copy.linkIndex === ownLink?.index);
    this.isPreinstalled = !isSingle && usable.some(({ linkIndex }) => linkIndex === LOOPBACK_INDEX);

    const other = usable.find(({ linkIndex }) => linkIndex !== LOOPBACK_INDEX || linkIndex === ownLink?.index);
    const link = links.find(({ index }) => index === other?.linkIndex);
    // If the only copy has failed duplicate address detection, the conflict ends without the usual delay.
    const previous = this.hasDuplicate && other === undefined ? null : this.foreign;
    if (isSingle && link !== undefined) {
      const sinceMs = previous?.sinceMs ?? nowMs;
      this.foreign = { link, sinceMs, seenMs: nowMs, isPresent: other?.isTentative === false };
    } else if (previous === null || nowMs - previous.seenMs >= FOREIGN_GONE_MS) {
      this.foreign = null;
    } else {
      this.foreign = { ...previous, isPresent: false };
    }
  }
}
