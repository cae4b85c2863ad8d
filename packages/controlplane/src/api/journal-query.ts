/** Filters for the history, the audit trail and the event list: by author, time and count. */
import { FlotillaError } from '@flotilla/shared';
import Type from 'typebox';
import { ReadQuery } from './exchange.ts';

const TIME_MAX_CHARS = 40;
const AUTHOR_MAX_CHARS = 256;

const time = (description: string) =>
  Type.Optional(Type.String({ minLength: 1, maxLength: TIME_MAX_CHARS, description }));

export const JOURNAL_PARAMETERS = {
  ...ReadQuery.properties,
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 1_000 })),
  author: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: AUTHOR_MAX_CHARS,
      description: 'Only entries of this author: `admin@alice`, or `alice` for any role.',
    }),
  ),
  since: time('Only entries from this time on: ISO 8601, or ms since 1970.'),
  until: time('Only entries before this time.'),
};

export interface JournalQuery {
  readonly limit?: number;
  readonly author?: string;
  readonly since?: string;
  readonly until?: string;
}

const LIMIT_DEFAULT_COUNT = 100;

/** Applies the filters and the limit. `rows` must be sorted newest first. */
export function filterRows<T extends { readonly author: string; readonly timeMs: number }>(
  rows: readonly T[],
  query: JournalQuery,
): T[] {
  const { author, limit = LIMIT_DEFAULT_COUNT } = query;
  const [from, to] = [timeOf('since', query.since) ?? -Infinity, timeOf('until', query.until) ?? Infinity];
  const isBy = (row: T): boolean => author === undefined || row.author === author || row.author.endsWith(`@${author}`);
  return rows.filter((row) => row.timeMs >= from && row.timeMs < to && isBy(row)).slice(0, limit);
}

/** Returns the value of a time parameter in milliseconds, or null if it is absent. */
export function timeOf(name: string, text: string | undefined): number | null {
  if (text === undefined) return null;
  const ms = /^\d+$/.test(text) ? Number(text) : Date.parse(text);
  if (Number.isNaN(ms))
    throw new FlotillaError('BAD_REQUEST', `${name} is not a time`, {
      hint: 'Use ISO 8601, such as 2026-01-31T09:00:00Z, or milliseconds since 1970.',
    });
  return ms;
}
