/** Limits the rate of log lines, and summarizes the ones that it leaves out. */
import type { Logger } from '@flotilla/shared/runtime';

export const WINDOW_MS = 10_000;
export const WINDOW_LINES_MAX_COUNT = 20;
const NAMES_MAX_COUNT = 10;

export interface ChangeLine {
  /** One of a fixed set. Each has its own limit, so that a thousand recoveries cannot hide one failure. */
  readonly event: string;
  /** The name under which a summary lists the change. */
  readonly subject: string;
  readonly text: string;
  readonly reason: string;
  readonly isWarning: boolean;
  readonly fields: object;
}

export type WriteLine = (line: ChangeLine) => void;

interface Window {
  readonly endMs: number;
  readonly subjects: Set<string>;
  count: number;
  lastReason: string;
  isWarning: boolean;
}

export class FloodLog {
  readonly #log: Pick<Logger, 'info' | 'warn'>;
  readonly #windows = new Map<string, Window>();

  constructor(log: Pick<Logger, 'info' | 'warn'>) {
    this.#log = log;
  }

  write({ event, subject, text, reason, isWarning, fields }: ChangeLine, nowMs: number): void {
    this.flush(nowMs);
    const window = this.#windows.getOrInsertComputed(event, () => ({
      endMs: nowMs + WINDOW_MS,
      subjects: new Set(),
      count: 0,
      lastReason: '',
      isWarning: false,
    }));
    if (++window.count <= WINDOW_LINES_MAX_COUNT)
      return this.#log[isWarning ? 'warn' : 'info']({ event, ...fields }, reason === '' ? text : `${text}: ${reason}`);
    if (window.subjects.size < NAMES_MAX_COUNT) window.subjects.add(subject);
    window.lastReason = reason;
    window.isWarning ||= isWarning;
  }

  /** Writes the summaries of the windows that have ended by `nowMs`. */
  flush(nowMs: number): void {
    for (const [event, { endMs, subjects, count, lastReason, isWarning }] of this.#windows) {
      if (nowMs < endMs) continue;
      this.#windows.delete(event);
      const omitted = count - WINDOW_LINES_MAX_COUNT;
      if (omitted <= 0) continue;
      const text = `${omitted} more ${event} events within ${WINDOW_MS / 1000} s, including ${[...subjects].join(', ')}`;
      this.#log[isWarning ? 'warn' : 'info']({ event, omitted, lastReason }, text);
    }
  }
}
