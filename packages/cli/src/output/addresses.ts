/** Describes which nodes serve the virtual addresses. `status` and `doctor` both use this, so that they agree. */
import type { ApiResponse } from '@flotilla/shared';
import { FLOTILLA } from '../invocation.ts';
import { nodesText } from './member-summary.ts';

export interface AddressSummary {
  readonly address: string;
  /** The nodes that serve the address, in words. */
  readonly where: string;
  /** Null if a node serves the address. */
  readonly problem: { readonly message: string; readonly fix: string } | null;
}

export const STEERING_FIX = `Correct the node's settings or network, or the address. For details, run: ${FLOTILLA} steering`;

export function summarizeAddresses(steering: ApiResponse<'GET /v1/steering'>): AddressSummary[] {
  const { addresses, nodes, isObserved = false } = steering;
  return addresses.map(({ name, address, holders, reason, isUnserved = false, fix = STEERING_FIX }) => {
    // A node keeps the lease of an address that it cannot hold if no other node can hold it either.
    const serving = holders.filter(
      (holder) => isObserved || nodes.some(({ id, can }) => id === holder && can.includes(name)),
    );
    const message = `${address}: ${isUnserved ? 'clients cannot connect: ' : ''}${reason}`;
    return { address, where: nodesText(serving), problem: serving.length > 0 ? null : { message, fix } };
  });
}
