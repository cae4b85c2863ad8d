/** Tests when the avoidance of a backend counts as harm. */
import { expect, it } from 'vitest';
import { Avoidances } from './harm-rule.ts';

/** The second of the latest attempt if that was bad, `good` if it was not, or null if the backend is not avoided. */
type Course = (second: number) => number | 'good' | null;

function secondOfHarm(course: Course): number | null {
  const avoidances = new Avoidances();
  for (let second = 0; second <= 60; second++) {
    const latest = course(second);
    const badAgoMs = typeof latest === 'number' ? (second - latest) * 1_000 : null;
    const report = { node: 'n1', avoided: latest === null ? null : ('errors' as const), badAgoMs, limit: 2 };
    avoidances.add(new Map([['b1', [report]]]), second * 1_000);
    if (avoidances.current.some(({ isHarm }) => isHarm)) return second;
  }
  return null;
}

it.each<[string, Course, number | null]>([
  ['fails a trial every ten seconds', (second) => second - ((second + 1) % 10), 20],
  ['fails only some trials', (second) => (second % 7 === 0 ? second : 'good'), 21],
  ['relapses within seconds of each recovery', (second) => (second % 8 < 5 ? second : null), 20],
  ['has two short bad periods', (second) => (second % 30 < 15 ? second : null), null],
  ['has recovered, but needs long for its trials', (second) => (second < 15 ? second : 'good'), null],
  ['gets no more requests after a bad start', (second) => Math.min(second, 3), null],
  ['is only overloaded', () => null, null],
])('evaluates the avoidance of a backend that %s', (_, course, expected) => {
  expect(secondOfHarm(course)).toBe(expected);
});
