/**
 * The only loop in which the CLI waits: for a condition, through errors, or until the user stops it. It imports no other
 * package, because the watchdog process of `flotilla lock` must start quickly.
 */
import { setTimeout as sleep } from 'node:timers/promises';

/** A time limit on the monotonic clock. Several waits can share one. */
export class Deadline {
  #endMs: number;

  constructor(withinMs: number) {
    this.#endMs = performance.now() + withinMs;
  }

  /** Negative once the deadline has passed. */
  get leftMs(): number {
    return this.#endMs - performance.now();
  }

  get hasPassed(): boolean {
    return this.leftMs <= 0;
  }

  restart(withinMs: number): void {
    this.#endMs = performance.now() + withinMs;
  }
}

/** The result of an attempt that has to be repeated. */
export class NotYet {
  readonly reason: string;
  /** Set if the attempt has failed with an error that the wait retries. */
  readonly error: Error | undefined;

  constructor(reason = 'not yet', error?: Error) {
    this.reason = reason;
    this.error = error;
  }
}

export interface Waiting<T> {
  /** The pause between two attempts. */
  readonly everyMs: number;
  /** Checked after each attempt, so there is always one, and none is interrupted. The default is to wait forever. */
  readonly deadline?: Deadline;
  /** Selects the errors that count as {@link NotYet}. Any other error ends the wait. */
  readonly retries?: (error: Error) => boolean;
  /** Called before a pause if the reason differs from the one that it got last. */
  readonly onProgress?: (pending: NotYet) => void;
  /** Limits the calls of `onProgress`, for a reason that contains a changing number. */
  readonly progressEveryMs?: number;
  /** Gives the result, or throws, once the deadline has passed. The default throws the last error. */
  readonly onTimeout?: (pending: NotYet) => T;
  /** Ends the pauses, so that the next attempt can end the wait at once. */
  readonly signal?: AbortSignal;
}

/** Repeats `attempt` until it returns anything but {@link NotYet}. */
export async function waitFor<T>(attempt: () => Promise<T | NotYet> | T | NotYet, waiting: Waiting<T>): Promise<T> {
  const { everyMs, deadline, retries, onProgress, progressEveryMs = 0, onTimeout = throwTimeout, signal } = waiting;
  const nextProgress = new Deadline(0);
  let shownReason: string | undefined;
  for (;;) {
    let result: T | NotYet;
    try {
      result = await attempt();
    } catch (error) {
      if (!(error instanceof Error) || retries?.(error) !== true) throw error;
      result = new NotYet(error.message, error);
    }
    if (!(result instanceof NotYet)) return result;
    if (deadline?.hasPassed === true) return onTimeout(result);
    if (result.reason !== shownReason && nextProgress.hasPassed) {
      shownReason = result.reason;
      nextProgress.restart(progressEveryMs);
      onProgress?.(result);
    }
    // The pause rejects only if the signal has ended it.
    await sleep(everyMs, undefined, { signal }).catch(() => undefined);
  }
}

function throwTimeout({ reason, error }: NotYet): never {
  throw error ?? new Error(`timed out: ${reason}`);
}

interface Polling<T> extends Omit<Waiting<T>, 'onTimeout' | 'retries'> {
  readonly until: (value: T) => boolean;
  /** Gives the reason for `onProgress`. */
  readonly describe?: (value: T) => string;
}

/** Returns the first value that meets the condition, or the last one if the deadline passes. */
export function poll<T>(read: () => Promise<T> | T, { until, describe, ...waiting }: Polling<T>): Promise<T> {
  let last: T;
  const attempt = async (): Promise<T | NotYet> => {
    last = await read();
    return until(last) ? last : new NotYet(describe?.(last));
  };
  return waitFor<T>(attempt, { ...waiting, onTimeout: () => last });
}

/** Returns a signal for Ctrl-C, and for the end of the pipe into which a command prints. */
export function untilInterrupted(): AbortSignal {
  const stop = new AbortController();
  process.once('SIGINT', () => stop.abort());
  process.stdout.once('error', () => stop.abort());
  return stop.signal;
}
