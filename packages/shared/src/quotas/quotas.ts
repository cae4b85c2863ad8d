/** The layout of the shared memory for cluster-wide limits. Its pages take no physical memory until a limit uses them. */
import { BACKEND_SLOTS_MAX } from '../contract/index.ts';
import { ConnectionTable, connectionTableBytes } from './connection-table.ts';
import { RateCells, rateCellsBytes } from './rate-cells.ts';
import { RateTable } from './rate-table.ts';
import { QuotaShares, SHARES_BYTES } from './shares.ts';

const RATE_KEYS_COUNT = 2 ** 20;
const RATES_OFFSET = SHARES_BYTES + connectionTableBytes(BACKEND_SLOTS_MAX);

export interface Quotas {
  readonly shares: QuotaShares;
  readonly rates: RateTable;
  readonly connections: ConnectionTable;
}

/** `keysCount` is a power of two, and at least 64. */
export function allocateQuotas(keysCount = RATE_KEYS_COUNT): SharedArrayBuffer {
  return new SharedArrayBuffer(RATES_OFFSET + rateCellsBytes(keysCount));
}

/**
 * Whether this version can use the memory. After an in-place upgrade it comes from the supervisor of the previous release,
 * so a change of the layout must also change the size.
 */
export function isQuotaMemory(memory: SharedArrayBuffer | undefined): memory is SharedArrayBuffer {
  return memory?.byteLength === RATES_OFFSET + rateCellsBytes(RATE_KEYS_COUNT);
}

export function openQuotas(memory: SharedArrayBuffer): Quotas {
  const shares = new QuotaShares(memory);
  const keysCount = (memory.byteLength - RATES_OFFSET) / rateCellsBytes(1);
  return {
    shares,
    rates: new RateTable(new RateCells(memory, RATES_OFFSET, keysCount), shares),
    connections: new ConnectionTable(memory, SHARES_BYTES, BACKEND_SLOTS_MAX, shares),
  };
}
