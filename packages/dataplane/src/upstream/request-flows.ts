/** The flows of one request in an adaptive pool, and its part in their counts. */
import { sharedClockMs } from '@flotilla/shared';
import { type Cells, cellsOf, clientCell, type Fairness, type Rank } from '../balancing/flows.ts';
import { clientNetwork } from '../routing/address.ts';
import type { PoolWatch } from './pool-watch.ts';

/** How long a request is held on the mere suspicion that its flow hangs. */
const TENTATIVE_HOLD_MS = 2_000;
/** If this many clients in a row give up, a flow hangs even though a patient one gets a response now and then. */
const FUTILE_COUNT = 8;

/** `orphaned`: its client has left, but the backend probably still works on it. */
export type Phase = 'queued' | 'open' | 'orphaned';

interface Counted {
  readonly fairness: Fairness;
  readonly epoch: number;
  readonly phase: Phase;
  readonly includesTargets: boolean;
}

export class RequestFlows {
  readonly #watch: PoolWatch;
  readonly #cells: Cells;
  /** Where, in which epoch and how the request is counted. */
  #counted: Counted | null = null;

  constructor(watch: PoolWatch, { clientIp, host, path }: { clientIp: string; host: string; path: string }) {
    this.#watch = watch;
    this.#cells = cellsOf({ pool: watch.pool.spec.name, client: clientNetwork(clientIp), host, path });
    watch.fairness.noteSeen(this.#cells, this.#nowMs);
  }

  /** A hash of the client's address. It is never 0, which stands for no client in a track record. */
  get client(): number {
    return clientCell(this.#cells) + 1;
  }

  get rank(): Rank {
    return this.#watch.fairness.rank(this.#cells, this.#nowMs);
  }

  /**
   * Returns the cell of the flow for which the request must wait, or null. Holding a request that would succeed can make
   * it fail, so the first of these rules that applies decides:
   *
   * - the pool reserves workers, or nearly all clients of the flow give up: it waits;
   * - its path responds in the end, as one for long polls does: it passes;
   * - a client of the flow has given up, or many of the pool do: it waits;
   * - otherwise it waits only briefly.
   */
  heldCell(ageMs: number): number | null {
    const { fairness, freeRatio, clientTimeouts, pool } = this.#watch;
    const cell = fairness.heldCell(this.#cells, freeRatio, this.#nowMs);
    if (cell === null || pool.spec.reserveWorkers === true) return cell;
    const gaveUpCount = fairness.gaveUpCount(cell, this.#nowMs);
    if (gaveUpCount >= FUTILE_COUNT) return cell;
    if (this.isMerelySlow) return null;
    return gaveUpCount > 0 || clientTimeouts.areManyLeaving || ageMs < TENTATIVE_HOLD_MS ? cell : null;
  }

  noteGaveUp(): void {
    this.#watch.fairness.noteGaveUp(this.#cells, this.#nowMs);
  }

  get isMerelySlow(): boolean {
    return this.#watch.fairness.isMerelySlow(this.#cells, this.#nowMs);
  }

  get isStuck(): boolean {
    return this.#watch.fairness.isStuck(this.#cells, this.#nowMs);
  }

  takeDiversion(sentMs: number): boolean {
    return this.#watch.fairness.takeDiversion(this.#cells, sharedClockMs(sentMs), this.#nowMs);
  }

  /** Returns false if the request is already counted like that. */
  count(phase: Phase): boolean {
    const { fairness } = this.#watch;
    const { epoch } = fairness.table;
    const counted = this.#counted;
    if (counted?.fairness === fairness && counted.epoch === epoch && counted.phase === phase) return false;
    this.uncount();
    this.#counted = { fairness, epoch, phase, includesTargets: fairness.countsForTargets(this.#cells, this.#nowMs) };
    this.#add(this.#counted, 1);
    return true;
  }

  uncount(): void {
    const counted = this.#counted;
    this.#counted = null;
    if (counted !== null && counted.epoch === counted.fairness.table.epoch) this.#add(counted, -1);
  }

  noteLate(slot: number): void {
    this.#counted?.fairness.noteLate(this.#cells, slot);
  }

  noteTimely(sentMs: number): void {
    this.#counted?.fairness.noteTimely(this.#cells, sharedClockMs(sentMs));
  }

  noteLatency(latencyMs: number): void {
    this.#watch.fairness.noteLatency(this.#cells, latencyMs);
  }

  noteSlow(): void {
    this.#counted?.fairness.noteSlow(this.#cells, this.#nowMs);
  }

  noteStuck(sentMs: number): void {
    this.#counted?.fairness.noteStuck(this.#cells, sharedClockMs(sentMs), this.#nowMs);
  }

  #add({ fairness, phase, includesTargets }: Counted, by: number): void {
    if (phase !== 'orphaned') fairness.count(this.#cells, 'present', by, includesTargets);
    if (phase !== 'queued') fairness.count(this.#cells, 'open', by);
  }

  get #nowMs(): number {
    return sharedClockMs(this.#watch.nowMs);
  }
}
