/** Tests when a rejected connection becomes a warning. */
import { expect, it } from 'vitest';
import { silentLogger } from '../driver/system.ts';
import type { RefusalCode } from './options.ts';
import { Refusals } from './refusals.ts';

/** Returns the log lines for rejections at these seconds. */
function linesFor(code: RefusalCode, seconds: readonly number[]): string[] {
  const lines: string[] = [];
  let nowMs = 0;
  const at = (level: string) => (_: object, message: string) => void lines.push(`${level} ${message}`);
  const refusals = new Refusals({ ...silentLogger, info: at('info'), warn: at('warn') }, {}, () => nowMs);
  for (const second of seconds) {
    nowMs = second * 1_000;
    refusals.note(code, 'out', { peer: 'n2#1' });
  }
  return lines;
}

const levelsOf = (lines: readonly string[]): string => lines.map((line) => line.slice(0, 4)).join(' ');

it('does not warn about a peer that rejects this node briefly at each of its starts', () => {
  expect(levelsOf(linesFor('NOT_MEMBER', [0, 1, 2, 20, 21, 40, 41, 3_600]))).toBe('info info info info');
});

it('warns once a node stays unlisted, and leaves the advice to discard data to a confirmed removal', () => {
  const lines = linesFor('NOT_MEMBER', [...Array(41).keys()]);
  expect(levelsOf(lines)).toBe('info info info warn warn');
  expect(lines.join()).not.toContain('data directory');
});

it('warns at once about a rejection that does not end by itself', () => {
  expect(levelsOf(linesFor('BAD_SECRET', [0, 1, 10]))).toBe('warn warn');
});
