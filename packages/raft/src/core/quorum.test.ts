/** Property tests that compare the quorum functions with naive definitions. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { majorityCount, majorityValue, majorityVote, quorumValue, quorumVote, type VoteResult } from './quorum.ts';
import { EMPTY_CONF, type ConfState } from './types.ts';

const name = fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i');
const ids = fc.uniqueArray(name, { maxLength: 7 });
const nonEmptyIds = fc.uniqueArray(name, { minLength: 1, maxLength: 7 });
const values = fc.dictionary(name, fc.nat(12));
const ballots = fc.array(fc.tuple(name, fc.boolean())).map((pairs) => new Map(pairs));

const joint = (voters: readonly string[], votersOutgoing: readonly string[]): ConfState => {
  return { ...EMPTY_CONF, voters, votersOutgoing };
};

/** Returns all combinations of `count` items. */
function choose<T>(items: readonly T[], count: number): T[][] {
  if (count === 0) return [[]];
  return items.flatMap((item, at) => choose(items.slice(at + 1), count - 1).map((rest) => [item, ...rest]));
}

describe('majority', () => {
  it('requires more than half of the voters, so that any two majorities overlap', () => {
    expect([1, 2, 3, 4, 5, 6, 7].map(majorityCount)).toEqual([1, 2, 2, 3, 3, 4, 4]);
    fc.assert(
      fc.property(nonEmptyIds, (voters) => {
        const majorities = choose(voters, majorityCount(voters.length));
        for (const majority of majorities) {
          for (const other of majorities) expect(majority.some((id) => other.includes(id))).toBe(true);
        }
      }),
      { numRuns: 40 },
    );
  });

  it('returns the highest value that every member of some majority has reached', () => {
    fc.assert(
      fc.property(nonEmptyIds, values, (voters, reached) => {
        const valueOf = (id: string): number => reached[id] ?? 0;
        const best = Math.max(...choose(voters, majorityCount(voters.length)).map((m) => Math.min(...m.map(valueOf))));
        expect(majorityValue(voters, valueOf)).toBe(best);
      }),
    );
  });

  it('wins a vote if a majority granted it, and loses if no majority is possible', () => {
    fc.assert(
      fc.property(nonEmptyIds, ballots, (voters, votes) => {
        const majorities = choose(voters, majorityCount(voters.length));
        const won = majorities.some((m) => m.every((id) => votes.get(id) === true));
        const open = majorities.some((m) => m.every((id) => votes.get(id) !== false));
        const expected: VoteResult = won ? 'won' : open ? 'pending' : 'lost';
        expect(majorityVote(voters, votes)).toBe(expected);
      }),
    );
  });
});

describe('joint quorum', () => {
  it('returns the lower value of the two halves of a joint configuration', () => {
    fc.assert(
      fc.property(nonEmptyIds, ids, values, (incoming, outgoing, reached) => {
        const valueOf = (id: string): number => reached[id] ?? 0;
        const both = Math.min(majorityValue(incoming, valueOf), majorityValue(outgoing, valueOf));
        expect(quorumValue(joint(incoming, outgoing), valueOf)).toBe(both);
      }),
    );
  });

  it('treats a joint configuration with equal halves as a simple one, in any order', () => {
    fc.assert(
      fc.property(nonEmptyIds, values, ballots, (voters, reached, votes) => {
        const valueOf = (id: string): number => reached[id] ?? 0;
        const mirrored = joint(voters, voters.toReversed());
        expect(quorumValue(mirrored, valueOf)).toBe(majorityValue(voters, valueOf));
        expect(quorumVote(mirrored, votes)).toBe(majorityVote(voters, votes));
      }),
    );
  });

  it('wins a joint vote only if both halves win, and loses if either loses', () => {
    fc.assert(
      fc.property(nonEmptyIds, nonEmptyIds, ballots, (incoming, outgoing, votes) => {
        const halves = [majorityVote(incoming, votes), majorityVote(outgoing, votes)];
        const expected = halves.includes('lost') ? 'lost' : halves.includes('pending') ? 'pending' : 'won';
        expect(quorumVote(joint(incoming, outgoing), votes)).toBe(expected);
      }),
    );
  });
});
