/** Parses time arguments, which are either relative to now or absolute. */
import { InvalidArgumentError } from 'commander';

const UNIT_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Converts `2h` (two hours ago) or `2026-01-31T09:00Z` to an ISO 8601 timestamp. */
export function parseWhen(text: string): string {
  const [, count, unit = ''] = /^(\d{1,6})([smhd])$/.exec(text) ?? [];
  const ms = count === undefined ? Date.parse(text) : Date.now() - Number(count) * (UNIT_MS[unit] ?? 0);
  if (Number.isNaN(ms))
    throw new InvalidArgumentError('must be an age such as 2h or 7d, or a time such as 2026-01-31T09:00Z');
  return new Date(ms).toISOString();
}
