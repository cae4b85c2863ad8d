// @ts-check
/** Formats numbers, times and states. Every state has a symbol and a word, so that color is never the only cue. */
import { element } from './dom.js';

const SECOND_MS = 1000;
const MINUTE_S = 60;
const HOUR_S = 3600;
const DAY_S = 86_400;

/** @param {number} count @param {string} singular @param {string} [plural] */
export const count = (count, singular, plural = `${singular}s`) =>
  `${count.toLocaleString('en')} ${count === 1 ? singular : plural}`;

/** Formats a ratio, with one decimal below 10% so that small shares stay visible. @param {number} ratio */
export const percent = (ratio) => `${(ratio * 100).toFixed(ratio > 0 && ratio < 0.1 ? 1 : 0)} %`;

/** @param {readonly string[]} names */
export const listed = (names) =>
  names.length < 2 ? names.join() : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;

/** Lists the first few names and counts the rest. @param {readonly string[]} names @param {number} [most] */
export const abbreviated = (names, most = 4) =>
  names.length <= most ? listed(names) : `${names.slice(0, most).join(', ')} and ${names.length - most} more`;

/** @param {number} ms */
export function duration(ms) {
  const seconds = Math.max(0, Math.round(ms / SECOND_MS));
  if (seconds < MINUTE_S) return `${seconds} s`;
  if (seconds < HOUR_S) return `${Math.floor(seconds / MINUTE_S)} min`;
  if (seconds < DAY_S) return `${Math.floor(seconds / HOUR_S)} h ${Math.floor((seconds % HOUR_S) / MINUTE_S)} min`;
  return `${Math.floor(seconds / DAY_S)} d ${Math.floor((seconds % DAY_S) / HOUR_S)} h`;
}

/** Formats a time, with the date only if it is not today. @param {number} ms */
export function clock(ms) {
  const at = new Date(ms);
  const time = at.toLocaleTimeString('en-GB');
  const isToday = at.toDateString() === new Date().toDateString();
  return isToday ? time : `${at.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })} ${time}`;
}

/** @param {number} ms */
export const timeTag = (ms) => element('time', { datetime: new Date(ms).toISOString(), class: 'num' }, clock(ms));

/** @typedef {'good' | 'warn' | 'bad' | 'quiet'} Tone */

const SIGNS = { good: '●', warn: '▲', bad: '✕', quiet: '○' };

/** @param {Tone} tone @param {string} word @param {string} [title] */
export function badge(tone, word, title) {
  const sign = element('span', { 'aria-hidden': 'true', class: 'sign' }, SIGNS[tone]);
  return element('span', { class: `badge ${tone}`, title }, sign, word);
}

/** Isolates untrusted text, so that bidi control characters cannot affect its surroundings. @param {string} text */
export const isolated = (text) => element('bdi', {}, text);
