/**
 * Tells a thread that hangs from one that is slow because the machine is overloaded. Time counts against a blocked
 * thread while it runs or sleeps, but not while it waits for a CPU. Without Linux's /proc, all time counts.
 */
import { readFileSync, readlinkSync } from 'node:fs';

/** USER_HZ is 100 on all supported architectures. */
const CLOCK_TICK_MS = 10;

export interface ThreadSample {
  readonly isRunnable: boolean;
  readonly cpuMs: number;
}

/** Returns the file from which other threads can sample the calling one, or null if there is none. */
export function ownStatFile(): string | null {
  try {
    return `/proc/${readlinkSync('/proc/thread-self')}/stat`;
  } catch {
    return null;
  }
}

export function sampleThread(statFile: string | null): ThreadSample | null {
  if (statFile === null) return null;
  try {
    const text = readFileSync(statFile, 'latin1');
    // The fields are state, utime and stime of proc_pid_stat(5). The name before them may contain spaces.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    return { isRunnable: fields[0] === 'R', cpuMs: (Number(fields[11]) + Number(fields[12])) * CLOCK_TICK_MS };
  } catch {
    // The process may have run out of file descriptors.
    return null;
  }
}

/** Measures one stall. */
export class HangMeter {
  #countedMs = 0;
  #previous: ThreadSample | null = null;

  /** Adds an interval at whose end the thread was sampled, and returns the total. */
  add(intervalMs: number, sample: ThreadSample | null): number {
    this.#countedMs += sample?.isRunnable === true ? sample.cpuMs - (this.#previous ?? sample).cpuMs : intervalMs;
    this.#previous = sample;
    return this.#countedMs;
  }
}
