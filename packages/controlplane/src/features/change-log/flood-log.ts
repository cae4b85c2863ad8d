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
  /** For a change that all nodes see: a value that is the same on each, and differs when the change happens again. */
  readonly occurrence?: string | number | undefined;
}

export type WriteLine = (line: ChangeLine) => void;

interface Window {
  readonly endMs: number;
  readonly subjects: Set<string>;
  count: number;
  firstOmitted: ChangeLine | null;
  lastReason: string;
  isWarning: boolean;
}

export class FloodLog {
  readonly #log: Pick<Logger, 'info' | 'warn'>;
  readonly #onLine: WriteLine;
  readonly #windows = new Map<string, Window>();

  /** `onLine` gets each line that is logged, including the summaries. */
  constructor(log: Pick<Logger, 'info' | 'warn'>, onLine: WriteLine) {
    this.#log = log;
    this.#onLine = onLine;
  }

  write(line: ChangeLine, nowMs: number): void {
    const { event, subject, text, reason, isWarning, fields } = line;
    this.flush(nowMs);
    const window = this.#windows.getOrInsertComputed(event, () => ({
      endMs: nowMs + WINDOW_MS,
      subjects: new Set(),
      count: 0,
      firstOmitted: null,
      lastReason: '',
      isWarning: false,
    }));
    if (++window.count <= WINDOW_LINES_MAX_COUNT) {
      this.#onLine(line);
      return this.#log[isWarning ? 'warn' : 'info']({ event, ...fields }, reason === '' ? text : `${text}: ${reason}`);
    }
    window.firstOmitted ??= line;
    if (window.subjects.size < NAMES_MAX_COUNT) window.subjects.add(subject);
    window.lastReason = reason;
    window.isWarning ||= isWarning;
  }

  /** Writes the summaries of the windows that have ended by `nowMs`. */
  flush(nowMs: number): void {
    for (const [event, { endMs, subjects, count, firstOmitted, lastReason, isWarning }] of this.#windows) {
      if (nowMs < endMs) continue;
      this.#windows.delete(event);
      const omitted = count - WINDOW_LINES_MAX_COUNT;
      if (firstOmitted === null) continue;
      const text = `${omitted} more ${event} events within ${WINDOW_MS / 1000} s, including ${[...subjects].join(', ')}`;
      this.#log[isWarning ? 'warn' : 'info']({ event, omitted, lastReason }, text);
      this.#onLine({ ...firstOmitted, text, reason: '', isWarning });
    }
  }
}
