/** Tests that the load cap is enforced and never excludes every backend. */
import { hash32 } from '@flotilla/shared';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { boundedSkip } from './bounded-load.ts';
import { rendezvous } from './rendezvous.ts';

test('a hot key spills over to other backends once its backend reaches the load cap', () => {
  const ids = ['a', 'b', 'c', 'd'];
  const weights = [1, 1, 1, 1];
  const loads = [0, 0, 0, 0];
  const chooser = rendezvous(ids, weights);
  for (let turn = 0; turn < 400; turn++) {
    const index = chooser.choose(
      hash32('hot', 1),
      boundedSkip({ ratio: 1.25, weights, loadOf: (candidateIndex) => loads[candidateIndex]! }, null),
    );
    loads[index]!++;
  }
  expect(Math.max(...loads)).toBeLessThanOrEqual(Math.ceil(1.25 * 100) + 1);
});

test('a backend remains if the counts of a peer arrive during the choice', () => {
  const loads = [0, 0];
  const skip = boundedSkip({ ratio: 1.25, weights: [1, 1], loadOf: (index) => loads[index]! }, null);
  loads.fill(50);
  expect(rendezvous(['a', 'b'], [1, 1]).choose(0, skip)).not.toBe(-1);
});

test('at least one backend is always below the load cap', () => {
  const candidate = fc.record({ weight: fc.integer({ min: 1, max: 1000 }), load: fc.nat(500), skip: fc.boolean() });
  fc.assert(
    fc.property(
      fc.array(candidate, { minLength: 1, maxLength: 20 }),
      fc.double({ min: 1, max: 3, noNaN: true }),
      (pool, ratio) => {
        fc.pre(pool.some(({ skip }) => !skip));
        const bound = {
          ratio,
          weights: pool.map(({ weight }) => weight),
          loadOf: (candidateIndex: number) => pool[candidateIndex]!.load,
        };
        const skip = boundedSkip(bound, (candidateIndex) => pool[candidateIndex]!.skip);
        expect(pool.some((_, candidateIndex) => !skip(candidateIndex))).toBe(true);
      },
    ),
  );
});
