/**
 * Measures the node's memory, and sets a proxy thread's budget and pressure. Each thread does this itself, so that the
 * protection also works while the control thread is busy or down.
 */
import {
  allocateMemoryReports,
  countOpenItems,
  MEMORY_PRESSURES,
  type MemoryReports,
  type SharedMemory,
} from '@flotilla/shared';
import { MemoryGauge, type MemoryReading } from '@flotilla/shared/runtime';
import { MemoryBudget } from '../base/memory-budget.ts';
import { type BlockedConnection, evictExcess } from '../listeners/tcp/eviction.ts';
import { onBulkRead } from '../wire/read-meter.ts';
import { setThrottled } from '../wire/throttle.ts';
import { tlsConnectionsCount } from '../wire/tls-count.ts';
import { BufferCollector } from './buffer-collector.ts';
import { memoryStep, needsEviction } from './memory-steps.ts';

const MIB = 1_048_576;
/** All budgets together get this part of the limit, and can grow by at most this part of the available memory. */
const BUDGET_LIMIT_RATIO = 0.2;
const BUDGET_AVAILABLE_RATIO = 0.5;
/** The part of the available memory that dead Buffers may take. */
const GARBAGE_RATIO = 0.25;
const GARBAGE_MIN_BYTES = 2 * MIB;
/**
 * What an idle connection or an open request takes in the process and the kernel, and what TLS adds. They follow the
 * measurements of `bench/connections.ts`. Higher values would blame idle clients for the memory of other programs.
 */
const OPEN_ITEM_BYTES = 8_192;
const TLS_CONNECTION_BYTES = 22_528;
/** The part of the limit that the blocked transfers of one client can hold without being evicted. */
const CLIENT_SHARE_RATIO = 0.1;
/** The search for such clients visits every connection, so it pauses for this long for each if it found none. */
const SEARCH_PAUSE_PER_ITEM_MS = 0.01;
/** Several times the rate at which a thread can fill memory. It determines when the next check is due. */
const FILL_PER_MS_BYTES = 8 * MIB;
const CHECK_MAX_MS = 1_000;
/** How often an idle thread checks whether the pressure has ended. */
const RECOVERY_CHECK_MS = 250;
/** Counting the open requests visits every backend slot, which is too slow for each check. */
const COUNT_EVERY_MS = 100;
/** A step lasts for this long after it was last needed. */
const HOLD_MS = 1_000;

export class MemoryWatch {
  readonly budget = new MemoryBudget();
  /** Private until the control thread provides the arrays that all threads share. */
  reports: MemoryReports;
  blockedConnections: () => BlockedConnection[] = () => [];
  readonly #threadId: number;
  readonly #memory: SharedMemory;
  readonly #gauge: Pick<MemoryGauge, 'read'>;
  readonly #buffers = new BufferCollector();
  #step = 0;
  #dueMs = 0;
  #neededMs = 0;
  #skippedMs = -Infinity;
  #countedMs = -Infinity;
  #openCount = 0;
  #nextSearchMs = 0;
  #recovery: NodeJS.Timeout | undefined;

  /** The watch lasts as long as its thread, whose end closes the files of the gauge. */
  constructor(memory: SharedMemory, threadId: number, gauge: Pick<MemoryGauge, 'read'> = new MemoryGauge()) {
    this.#threadId = threadId;
    this.#memory = memory;
    this.#gauge = gauge;
    this.reports = allocateMemoryReports(Math.max(threadId + 1, new Int32Array(memory.connections).length));
    onBulkRead(() => this.check());
    this.check();
  }

  /** Call this on each tick of the thread's timers, so that an idle thread needs no wake-ups for it. */
  check(nowMs = performance.now()): void {
    if (nowMs < this.#dueMs) return;
    const { budget, reports } = this;
    const threadCount = reports.steps.length;
    const read = (): MemoryReading => this.#gauge.read(() => this.#countOpen(nowMs));
    const reading = read();
    const availableBytes = reading.availableBytes / threadCount;
    const isTight = memoryStep(reading, Infinity, this.#step) > 0;
    if (isTight) this.#buffers.collect(Math.max(GARBAGE_MIN_BYTES, availableBytes * GARBAGE_RATIO), this.#step > 0);
    reports.heldBytes[this.#threadId] =
      this.#buffers.bytes + budget.reservedBytes + tlsConnectionsCount() * TLS_CONNECTION_BYTES;
    if (isTight) this.#relieve(read(), nowMs);
    else this.#enter(0, nowMs);
    budget.maxBytes = Math.min(
      (reading.limitBytes / threadCount) * BUDGET_LIMIT_RATIO,
      budget.reservedBytes + availableBytes * BUDGET_AVAILABLE_RATIO,
    );
    const isLow = this.#report(nowMs) > 0;
    this.#dueMs = isLow ? 0 : nowMs + Math.min(CHECK_MAX_MS, availableBytes / FILL_PER_MS_BYTES);
    clearTimeout(this.#recovery);
    if (isLow) this.#recovery = setTimeout(() => this.check(), RECOVERY_CHECK_MS).unref();
  }

  #countOpen(nowMs: number): number {
    if (nowMs - this.#countedMs >= COUNT_EVERY_MS) {
      this.#countedMs = nowMs;
      this.#openCount = countOpenItems(this.#memory);
    }
    return this.#openCount;
  }

  #relieve(reading: MemoryReading, nowMs: number): void {
    const heldBytes = this.reports.heldBytes.reduce((total, bytes) => total + bytes, reading.socketBytes);
    const trafficBytes = heldBytes + this.#countOpen(nowMs) * OPEN_ITEM_BYTES;
    this.#enter(memoryStep(reading, trafficBytes, this.#step), nowMs);
    if (nowMs < this.#nextSearchMs || !needsEviction(reading, trafficBytes)) return;
    const shareBytes = (reading.limitBytes / this.reports.steps.length) * CLIENT_SHARE_RATIO;
    if (evictExcess(this.blockedConnections(), shareBytes)) this.#buffers.expectGarbage();
    else this.#nextSearchMs = nowMs + this.#openCount * SEARCH_PAUSE_PER_ITEM_MS;
  }

  #enter(step: number, nowMs: number): void {
    if (step < this.#step && nowMs - this.#neededMs < HOLD_MS) return;
    this.#neededMs = nowMs;
    this.#step = step;
    this.budget.pressure = MEMORY_PRESSURES[step] ?? 'refusing';
    setThrottled(step >= MEMORY_PRESSURES.indexOf('slowed'));
  }

  /** A budget that has no room for a compressor has the effect of the first step, and is reported as that. */
  #report(nowMs: number): number {
    if (this.budget.hasSkippedCompression) this.#skippedMs = nowMs;
    this.budget.hasSkippedCompression = false;
    return (this.reports.steps[this.#threadId] = Math.max(this.#step, Number(nowMs - this.#skippedMs < HOLD_MS)));
  }
}
