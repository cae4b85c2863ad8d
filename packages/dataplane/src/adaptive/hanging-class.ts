/**
 * Implements `reserveWorkers`. The order of the queue cannot protect other requests from a class that hangs, because it
 * would take each worker that is idle for a moment, and keep it. Such a class therefore gets one request after each pause.
 *
 * A class hangs if one of its requests keeps a worker for long, while the same backend serves later ones in time. It ceases
 * to hang with its next timely response.
 */
import { CONDITION } from '@flotilla/shared';
import type { Backend } from '../routing/table.ts';
import type { AdaptivePool } from './adaptive-pool.ts';
import { CLASS } from './traffic-table.ts';
import { HANGING_PAUSE_MS } from './tuning.ts';

/** A request of a class. `sentMs` is on the clock of the shared tables. */
export interface ClassRequest {
  readonly cell: number;
  readonly backend: Backend;
  readonly sentMs: number;
}

const hangs = ({ table, nowMs }: AdaptivePool, cell: number): boolean =>
  cell >= 0 && (table[cell + CLASS.hangsUntilMs] as number) > nowMs;

export function isHeld(pool: AdaptivePool, cell: number): boolean {
  if (!hangs(pool, cell)) return false;
  const { table, nowMs } = pool;
  return nowMs < (table[cell + CLASS.admittedMs] as number) + (table[cell + CLASS.pauseMs] as number);
}

export function noteAdmitted(pool: AdaptivePool, cell: number): void {
  if (hangs(pool, cell)) pool.table[cell + CLASS.admittedMs] = pool.nowMs;
}

/** Takes a request that has waited for its response for long. */
export function noteLongWait(pool: AdaptivePool, { cell, backend, sentMs }: ClassRequest): void {
  const { table, nowMs } = pool;
  const waitedMs = Math.min(HANGING_PAUSE_MS, nowMs - sentMs);
  if (pool.lacksWorkers) table[cell + CLASS.pauseMs] = Math.max(waitedMs, table[cell + CLASS.pauseMs] as number);
  const hasWorker = backend.runtime.record.get(CONDITION.timelySentMs) > sentMs;
  if (!hasWorker || (table[cell + CLASS.timelySentMs] as number) > sentMs) return;
  if (!hangs(pool, cell)) {
    table[cell + CLASS.pauseMs] = HANGING_PAUSE_MS;
    table[cell + CLASS.admittedMs] = nowMs;
  }
  table[cell + CLASS.hangsUntilMs] = nowMs + 2 * HANGING_PAUSE_MS;
}

/** `isPage` is false for what may be an asset. If only those are timely, all pages are slow, and holding them helps none. */
export function noteTimely({ table }: AdaptivePool, { cell, backend, sentMs }: ClassRequest, isPage: boolean): void {
  const { record } = backend.runtime;
  table[cell + CLASS.timelySentMs] = Math.max(sentMs, table[cell + CLASS.timelySentMs] as number);
  table[cell + CLASS.hangsUntilMs] = 0;
  if (isPage) record.set(CONDITION.timelySentMs, Math.max(sentMs, record.get(CONDITION.timelySentMs)));
}

/** A class whose requests do end gets at least one worker. Each response adds half of one, unless others lack workers. */
export function noteSlowResponse(pool: AdaptivePool, cell: number, latencyMs: number): void {
  const pauseMs = pool.table[cell + CLASS.pauseMs] as number;
  const nextMs = pool.lacksWorkers ? pauseMs : 1 / (1 / pauseMs + 1 / (2 * latencyMs));
  pool.table[cell + CLASS.pauseMs] = Math.min(latencyMs, nextMs);
}
