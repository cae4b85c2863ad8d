/**
 * Measures the work that a pool, class, client or host causes, now and normally. A request counts with the usual latency of
 * its class. That work fades out of the *usage* within seconds, and into the *normal* usage, where it stays for a minute.
 */
import { USAGE } from './traffic-table.ts';
import { NORMAL_PERIOD_MS, USAGE_PERIOD_MS } from './tuning.ts';

const ageOf = (table: Float64Array, cell: number, nowMs: number): number =>
  Math.max(0, nowMs - (table[cell + USAGE.atMs] as number));

export function usageOf(table: Float64Array, cell: number, nowMs: number): number {
  return (table[cell + USAGE.workMs] as number) * Math.exp(-ageOf(table, cell, nowMs) / USAGE_PERIOD_MS);
}

/** Is comparable only with that of other cells. */
export const normalWorkOf = (table: Float64Array, cell: number): number => table[cell + USAGE.normalWorkMs] as number;

export interface Charge {
  readonly workMs: number;
  readonly nowMs: number;
  /** False during a flood, which must not become normal. */
  readonly isNormal: boolean;
}

export function addUsage(table: Float64Array, cell: number, { workMs, nowMs, isNormal }: Charge): void {
  const usage = usageOf(table, cell, nowMs);
  if (isNormal) {
    const keptMs = normalWorkOf(table, cell) * Math.exp(-ageOf(table, cell, nowMs) / NORMAL_PERIOD_MS);
    table[cell + USAGE.normalWorkMs] = keptMs + (table[cell + USAGE.workMs] as number) - usage;
  }
  table[cell + USAGE.workMs] = usage + workMs;
  table[cell + USAGE.atMs] = nowMs;
}
