/**
 * The rule for memory pressure. It compares the available memory with what traffic holds, not with the limit: slowing
 * or refusing clients cannot free what a large configuration or another program uses.
 */
import type { MemoryReading } from '@flotilla/shared/runtime';

const MIB = 1_048_576;
/** Each step begins when the available memory falls below this part of the margin. */
const STEP_RATIOS = [1, 3 / 4, 1 / 3];
/** Clients that hold too much lose connections before the last step affects all clients. */
const EVICTION_RATIO = 1 / 2;
/** A step ends only when this many times as much is available. */
const RECOVERY_RATIO = 1.2;
/** So little traffic is served however full the memory is. */
const TRAFFIC_MIN_BYTES = 8 * MIB;
const MARGIN_MAX_RATIO = 0.4;
const MARGIN_MAX_BYTES = 1_024 * MIB;

const marginBytes = ({ limitBytes }: MemoryReading, trafficBytes: number): number =>
  Math.min(trafficBytes - TRAFFIC_MIN_BYTES, limitBytes * MARGIN_MAX_RATIO, MARGIN_MAX_BYTES);

/** Returns an index into `MEMORY_PRESSURES`. `current` is the step that is in effect. */
export function memoryStep(reading: MemoryReading, trafficBytes: number, current: number): number {
  const bytes = marginBytes(reading, trafficBytes);
  return STEP_RATIOS.filter((ratio, at) => reading.availableBytes < bytes * ratio * (at < current ? RECOVERY_RATIO : 1))
    .length;
}

/** Whether so little memory is available that enough traffic would cause a step. */
export const isTight = (reading: MemoryReading, current: number): boolean => memoryStep(reading, Infinity, current) > 0;

export const needsEviction = (reading: MemoryReading, trafficBytes: number): boolean =>
  reading.availableBytes < marginBytes(reading, trafficBytes) * EVICTION_RATIO;
