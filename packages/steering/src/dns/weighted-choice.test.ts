/** Tests that weighted selection gives each address its share of clients, and how many addresses it picks. */
import { expect, it } from 'vitest';
import { WeightedChoice } from './weighted-choice.ts';

/** Measures the share of each weight. It uses evenly spaced numbers instead of random ones, so the result is exact. */
function shares(weights: readonly number[], max: number) {
  const choice = new WeightedChoice(
    weights.map((weight, value) => ({ value, weight })),
    max,
  );
  const counts = weights.map(() => 0);
  const rounds = 10_000;
  const sizes = new Set<number>();
  for (let round = 0; round < rounds; round++) {
    const picked = choice.pick(() => (round + 0.5) / rounds);
    expect(new Set(picked).size).toBe(picked.length);
    sizes.add(picked.length);
    // A client is equally likely to use any address in the answer.
    for (const value of picked) counts[value] = (counts[value] ?? 0) + 1 / picked.length;
  }
  return { sizes: [...sizes], shares: counts.map((count) => Number((count / rounds).toFixed(2))) };
}

it('distributes clients by weight, regardless of the number of addresses per answer', () => {
  expect(shares([1, 1, 1, 1, 1, 1], 4)).toEqual({ sizes: [4], shares: Array(6).fill(0.17) });
  expect(shares([1, 1, 1], 4)).toEqual({ sizes: [3], shares: [0.33, 0.33, 0.33] });
  expect(shares([100, 100, 50], 4)).toEqual({ sizes: [2], shares: [0.4, 0.4, 0.2] });
  expect(shares([90, 10], 4)).toEqual({ sizes: [1], shares: [0.9, 0.1] });
});

it('varies which address comes first in an answer', () => {
  const choice = new WeightedChoice(
    ['a', 'b', 'c'].map((value) => ({ value, weight: 5 })),
    3,
  );
  const first = [0.1, 0.5, 0.9].map((at) => choice.pick(() => at)[0]);
  expect(new Set(first).size).toBe(3);
});

it('picks nothing from an empty list', () => {
  expect(new WeightedChoice([], 4).pick(() => 0)).toEqual([]);
});
