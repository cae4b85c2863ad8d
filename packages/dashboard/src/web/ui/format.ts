/** Formats numbers, times and lists of names. */

const SECOND_MS = 1000;
const MINUTE_S = 60;
const HOUR_S = 3600;
const DAY_S = 86_400;

// Creating a formatter is slow, and `toLocaleString` does that on every call.
const INTEGER = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const SMALL = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 });
const TIME = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
const DAY = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });

/** Formats a number with separators, and with decimals only below 10. */
export const figure = (value: number): string => (Math.abs(value) < 10 ? SMALL : INTEGER).format(value);

const pluralOf = (noun: string): string => (/(s|ch)$/.test(noun) ? `${noun}es` : `${noun}s`);

export const count = (value: number, singular: string, plural = pluralOf(singular)): string =>
  `${figure(value)} ${value === 1 ? singular : plural}`;

export const rate = (perSecond: number): string => `${figure(perSecond)}/s`;

export const latency = (ms: number): string =>
  Math.round(ms) < SECOND_MS ? `${figure(ms)} ms` : `${figure(ms / SECOND_MS)} s`;

/** Formats a ratio, with one decimal below 10 % so that small shares stay visible. */
export function percent(ratio: number): string {
  if (ratio > 0 && ratio < 0.001) return '< 0.1 %';
  return `${(ratio * 100).toFixed(ratio > 0 && ratio < 0.1 ? 1 : 0)} %`;
}

export const listed = (names: readonly string[]): string =>
  names.length < 2 ? names.join() : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;

/** Lists the first few names and counts the rest. */
export const abbreviated = (names: readonly string[], most = 4): string =>
  names.length <= most ? listed(names) : `${names.slice(0, most).join(', ')} and ${figure(names.length - most)} more`;

export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / SECOND_MS));
  if (seconds < MINUTE_S) return `${seconds} s`;
  if (seconds < HOUR_S) return `${Math.floor(seconds / MINUTE_S)} min`;
  if (seconds < DAY_S) return `${Math.floor(seconds / HOUR_S)} h ${Math.floor((seconds % HOUR_S) / MINUTE_S)} min`;
  return `${Math.floor(seconds / DAY_S)} d ${Math.floor((seconds % DAY_S) / HOUR_S)} h`;
}

/** Formats a time, with the date only if it is not today. */
export function clock(ms: number): string {
  const isToday = new Date(ms).toDateString() === new Date().toDateString();
  return isToday ? TIME.format(ms) : `${DAY.format(ms)} ${TIME.format(ms)}`;
}

/** Compares names so that `b2` comes before `b10`. */
export const compareNames: (a: string, b: string) => number = new Intl.Collator('en', { numeric: true }).compare;
