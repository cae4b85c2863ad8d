/** Counts the TLS connections of a thread, because an idle one takes more than twice the memory of a plain one. */
import type { Wire } from './wire.ts';

let openCount = 0;
const onClose = (): void => void openCount--;

export const tlsConnectionsCount = (): number => openCount;

/** Counts a connection until it closes. */
export function countedAsTls<T extends Wire>(wire: T): T {
  if (wire.destroyed) return wire;
  openCount++;
  wire.once('close', onClose);
  return wire;
}
