/**
 * Sizes the receive window of a stream by how much its consumer takes in one round trip. A distant peer can then send
 * at the consumer's speed, while near peers and slow consumers cost no more than the initial window.
 */
import { STREAM_WINDOW_BYTES, STREAM_WINDOW_MAX_BYTES } from './limits.ts';

/** A window holds the data of this many round trips, so it grows by this factor in each one that it limits. */
const ROUND_TRIPS_COUNT = 4;
/** About 1 Gbit/s. Without this limit, the socket buffers of a slow consumer would inflate the window of a near peer. */
const RATE_MAX_BYTES_PER_MS = 131_072;
/**
 * An idle stream cannot give its window back. So all windows together get only a part of the memory budget, and each
 * one gets only a part of what the others have left of that.
 */
const ALL_WINDOWS_RATIO = 0.5;
const ONE_WINDOW_RATIO = 0.25;

/** The part of the thread's memory budget that windows use. */
export interface WindowMemory {
  readonly pressure: string;
  readonly maxBytes: number;
  windowBytes: number;
  tryReserve(bytes: number): boolean;
  release(bytes: number): void;
}

/** The connection of a stream. */
export interface TunerHost {
  readonly memory: WindowMemory;
  readonly nowMs: () => number;
  /** 0 until it has been measured. */
  readonly roundTripMs: number;
  /** How much more the windows of the connection's streams may grow in total. */
  growthLeftBytes: number;
}

export class WindowTuner {
  readonly #host: TunerHost;
  /** The part of the window above its initial size, which is reserved in the memory budget. */
  #extraBytes = 0;
  /** A moving average of the bytes consumed per round trip. */
  #recentBytes = 0;
  #updatedMs: number;

  constructor(host: TunerHost) {
    this.#host = host;
    this.#updatedMs = host.nowMs();
  }

  /** Returns the increment for a WINDOW_UPDATE. Credit cannot be revoked, so a window shrinks by returning less. */
  credit(consumedBytes: number): number {
    const host = this.#host;
    const leftBytes = host.memory.maxBytes * ALL_WINDOWS_RATIO - host.memory.windowBytes + this.#extraBytes;
    const shareBytes = Math.floor(leftBytes * ONE_WINDOW_RATIO);
    const wantedBytes = Math.max(0, Math.min(shareBytes, this.#targetBytes(consumedBytes) - STREAM_WINDOW_BYTES));
    const changeBytes = Math.max(-consumedBytes, Math.min(wantedBytes - this.#extraBytes, host.growthLeftBytes));
    return consumedBytes + (this.#resize(changeBytes) ? changeBytes : 0);
  }

  release(): void {
    this.#resize(-this.#extraBytes);
  }

  #targetBytes(consumedBytes: number): number {
    const { roundTripMs, memory } = this.#host;
    const maxBytes = Math.min(STREAM_WINDOW_MAX_BYTES, roundTripMs * RATE_MAX_BYTES_PER_MS);
    if (maxBytes <= STREAM_WINDOW_BYTES || memory.pressure !== 'none') return 0;
    const nowMs = this.#host.nowMs();
    const roundTrips = (nowMs - this.#updatedMs) / roundTripMs;
    this.#updatedMs = nowMs;
    this.#recentBytes = this.#recentBytes * Math.exp(-roundTrips) + consumedBytes / Math.max(1, roundTrips);
    return Math.floor(Math.min(maxBytes, ROUND_TRIPS_COUNT * this.#recentBytes));
  }

  #resize(changeBytes: number): boolean {
    const host = this.#host;
    if (changeBytes > 0 && !host.memory.tryReserve(changeBytes)) return false;
    if (changeBytes < 0) host.memory.release(-changeBytes);
    this.#extraBytes += changeBytes;
    host.memory.windowBytes += changeBytes;
    host.growthLeftBytes -= changeBytes;
    return true;
  }
}
