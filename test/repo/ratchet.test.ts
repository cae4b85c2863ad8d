/** Tests the rule by which bench/ratchet.ts accepts or rejects a release. */
import { expect, test } from 'vitest';
import { estimate, exitCodeOf, withInterval } from '../../bench/harness/verdict.ts';

test.each([
  ['a steady loss of 4 %', 'pass', [1.039, 1.04, 1.041]],
  ['a large gain that varies', 'pass', [0.5, 0.6, 0.7]],
  ['many ratios that vary around 1', 'pass', Array.from({ length: 40 }, (_, at) => (at % 2 === 0 ? 0.9 : 1.1))],
  ['a steady loss of 6 %', 'loss', [1.059, 1.06, 1.061]],
  ['a few ratios that vary around 1', 'inconclusive', [0.9, 1, 1.1]],
  ['a loss that noise could explain', 'inconclusive', [1, 1.1, 1.2]],
  ['a single ratio', 'inconclusive', [0.5]],
  ['no ratios', 'inconclusive', []],
  ['a cost of zero', 'inconclusive', [0, 1, 1]],
  ['a failed measurement', 'inconclusive', [NaN, 1, 1]],
])('the ratchet rates %s as %s', (_, verdict, ratios) => {
  expect(estimate(ratios).verdict).toBe(verdict);
});

test("the ratchet's bounds are those of Student's t for the logarithms of the ratios", () => {
  const { ratio, low, high } = estimate([1, 2, 3].map(Math.exp));
  expect([low, ratio, high].map((value) => Math.log(value).toFixed(3))).toEqual(['0.314', '2.000', '3.686']);
});

test('the ratchet applies the limit of a measure in place of the usual one', () => {
  const ratios = [1.059, 1.06, 1.061];
  expect([1.07, 1.06, 1.055].map((limit) => estimate(ratios, limit).verdict)).toEqual(['pass', 'inconclusive', 'loss']);
});

test('a ratio is printed with an interval only if there were several measurements', () => {
  expect([withInterval([1.1, 1.2, 1.3]), withInterval([1.2])]).toEqual(['1.20 (1.04–1.38)', '1.20']);
});

test('the ratchet exits with 0 only if every measure has passed', () => {
  expect(exitCodeOf(['pass', 'pass'])).toBe(0);
  expect(exitCodeOf(['pass', 'inconclusive', 'loss'])).toBe(1);
  expect(exitCodeOf(['pass', 'inconclusive'])).toBe(2);
  expect(exitCodeOf([])).toBe(2);
});
