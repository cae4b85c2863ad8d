/** Parses durations and times. For compatibility, a duration without a suffix is read in the option's original unit. */
import { InvalidArgumentError, Option } from 'commander';
import { parseDurationMs } from '@flotilla/shared';
import { warn } from '../output/index.ts';

/** A bare number of milliseconds below this was probably meant as seconds. */
const PLAUSIBLE_MIN_MS = 100;

interface DurationRange {
  readonly minMs?: number;
  readonly maxMs?: number;
  /** The unit of a number that has no suffix. */
  readonly unitMs?: number;
  readonly plausibleMinMs?: number;
}

/** Returns a parser whose result is in milliseconds. */
export function duration(range: DurationRange = {}): (text: string) => number {
  const { minMs = 0, maxMs = Infinity, unitMs = 1, plausibleMinMs = PLAUSIBLE_MIN_MS } = range;
  return (text) => {
    const isBare = /^\d+$/.test(text);
    const ms = isBare ? Number(text) * unitMs : parseDurationMs(text);
    if (ms === null) throw new InvalidArgumentError('must be a duration such as 500ms, 30s or 5m');
    if (ms < minMs || ms > maxMs)
      throw new InvalidArgumentError(`must be between ${withUnit(minMs)} and ${withUnit(maxMs)}`);
    if (isBare && ms > 0 && ms < plausibleMinMs) warn(`${text} means ${text} ms; for seconds, write ${text}s`);
    return ms;
  };
}

export function durationOption(flags: string, description: string, defaultMs: number, range?: DurationRange): Option {
  return new Option(flags, description).default(defaultMs, withUnit(defaultMs)).argParser(duration(range));
}

function withUnit(ms: number): string {
  if (ms >= 3_600_000) return `${ms / 3_600_000}h`;
  if (ms >= 120_000) return `${ms / 60_000}m`;
  return ms >= 1_000 ? `${ms / 1_000}s` : `${ms}ms`;
}

const CLOCK_TIME = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/;

/** Returns the last time up to `nowMs` at which the clocks of this machine showed `text`, moved by some days. */
function clockTime(text: string, nowMs: number, laterDays = 0): string | null {
  const [, hours, minutes, seconds = 0] = CLOCK_TIME.exec(text) ?? [];
  if (hours === undefined) return null;
  const now = new Date(nowMs);
  const inDays = (days: number): Date =>
    new Date(now.getFullYear(), now.getMonth(), now.getDate() + days, Number(hours), Number(minutes), Number(seconds));
  return inDays((inDays(0) > now ? -1 : 0) + laterDays).toISOString();
}

/** Converts `2h` (two hours ago), `22:00` (its last occurrence) or `2026-01-31T09:00Z` to an ISO 8601 timestamp. */
export const parseWhen = (text: string): string => timeAt(text, Date.now());

function timeAt(text: string, nowMs: number): string {
  const clock = clockTime(text, nowMs);
  if (clock !== null) return clock;
  const ageMs = parseDurationMs(text);
  // Without a year, `Date.parse` reads even "5" as a date in 2001.
  const dateMs = /\d{4}|\d+\/\d+\/\d+/.test(text) ? Date.parse(text) : NaN;
  const ms = ageMs === null ? dateMs : new Date(nowMs - ageMs).getTime();
  if (Number.isNaN(ms))
    throw new InvalidArgumentError('must be an age such as 2h or 7d, or a time such as 22:00 or 2026-01-31T09:00Z');
  return new Date(ms).toISOString();
}

export interface PeriodOptions {
  readonly since?: string | undefined;
  readonly until?: string | undefined;
}

/** Converts the options `--since` and `--until` to ISO 8601 timestamps. */
export function periodOf(options: PeriodOptions, nowMs = Date.now()): PeriodOptions {
  const [since, until] = [options.since, options.until].map((text) =>
    text === undefined ? text : timeAt(text, nowMs),
  );
  if (since === undefined || until === undefined || since < until) return { since, until };
  // At 05:00, the night from 22:00 to 06:00 has not ended yet.
  const next = clockTime(options.until ?? '', nowMs, 1);
  if (next === null || next <= since) throw new InvalidArgumentError('--until must be later than --since');
  return { since, until: next };
}
