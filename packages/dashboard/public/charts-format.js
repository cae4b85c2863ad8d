// @ts-check
/** Compact formatting of numbers, durations and times for the charts. */

export const NONE = '–';

/** @param {number | null | undefined} value @param {(value: number) => string} format */
const known = (value, format) => (value === null || value === undefined ? NONE : format(value));

/** @param {number} value */
function short(value) {
  if (value >= 1e6) return `${Number((value / 1e6).toPrecision(3))}M`;
  if (value >= 1e4) return `${Number((value / 1e3).toPrecision(3))}k`;
  return value >= 100 ? Math.round(value).toLocaleString('en') : String(Number(value.toPrecision(2)));
}

/** @param {number | null | undefined} value */
export const countText = (value) => known(value, short);

/** @param {number | null | undefined} ms */
export const durationText = (ms) =>
  known(ms, (value) =>
    value >= 1000 ? `${Number((value / 1000).toPrecision(2))} s` : `${Number(value.toPrecision(2))} ms`,
  );

/** @param {number | null | undefined} ratio */
export const shareText = (ratio) => known(ratio, (value) => `${Math.round(value * 100)}%`);

/** @param {number} seconds since the Unix epoch */
export const timeText = (seconds) => new Date(seconds * 1000).toLocaleTimeString('en-GB');
