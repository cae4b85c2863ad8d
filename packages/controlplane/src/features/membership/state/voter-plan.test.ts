/** Tests the choice of voters on generated clusters, and the rules of the state that depend on it. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { wantedVoterCount } from './autopilot.ts';
import { FAILED_AFTER_MS, planVoters, REBALANCE_AFTER_MS, STABLE_AFTER_MS, type VoterFacts } from './voter-plan.ts';

const CONDITIONS = {
  healthy: {},
  new: { stableMs: STABLE_AFTER_MS - 1 },
  returned: { stableMs: REBALANCE_AFTER_MS - 1 },
  restarting: { isCurrent: false, stableMs: null, failedMs: FAILED_AFTER_MS - 1 },
  dead: { isCurrent: false, stableMs: null, failedMs: FAILED_AFTER_MS },
  lagging: { isCurrent: false },
  drained: { isDrained: true, stableMs: null },
  full: { stableMs: null, failedMs: FAILED_AFTER_MS },
} satisfies Record<string, Partial<VoterFacts>>;
type Condition = keyof typeof CONDITIONS;

const HEALTHY = { isCurrent: true, isDrained: false, stableMs: REBALANCE_AFTER_MS, failedMs: 0 };
const votersOf = (members: readonly VoterFacts[]) => members.filter(({ isVoter }) => isVoter);

function member(at: number, facts: Partial<VoterFacts>): VoterFacts {
  return { replica: `n${at}`, isLeader: at === 0, isVoter: at < 5, isWitness: false, zone: '', ...HEALTHY, ...facts };
}

function tolerated(members: readonly VoterFacts[]): number {
  const voters = votersOf(members);
  return voters.filter(({ isCurrent }) => isCurrent).length - Math.floor(voters.length / 2) - 1;
}

/** Applies changes until there are none. Each must be safe, and no member may regain a vote that it has lost. */
function settle(start: readonly VoterFacts[], wanted: number, reasons = new Set<string>()): readonly VoterFacts[] {
  const demoted = new Set<string>();
  for (let members = start; ; ) {
    const change = planVoters(members, wanted);
    if (change === null) return members;
    const { id, op } = change.step;
    const isVoter = op === 'add-voter';
    expect(members.find(({ replica }) => replica === id)).toMatchObject({ isLeader: false, isVoter: !isVoter });
    expect(demoted).not.toContain(id);
    if (!isVoter) demoted.add(id);
    const needed = Math.max(0, Math.min(tolerated(members), (wanted - 1) / 2));
    members = members.map((each) => (each.replica === id ? { ...each, isVoter } : each));
    expect(tolerated(members)).toBeGreaterThanOrEqual(needed);
    reasons.add(change.reason);
  }
}

it('reaches the wanted number of well-placed voters without endangering the quorum or flapping', () => {
  const facts = fc.record({
    isVoter: fc.boolean(),
    isWitness: fc.nat(11).map((value) => value === 5),
    zone: fc.constantFrom('a', 'b', 'c'),
    condition: fc.oneof(
      fc.constant<Condition>('healthy'),
      fc.constantFrom(...(Object.keys(CONDITIONS) as Condition[])),
    ),
  });
  const reasons = new Set<string>();
  const clusters = fc.array(facts, { minLength: 1, maxLength: 16, size: 'max' });
  const property = fc.property(clusters, fc.constantFrom(3, 5, 7), (drawn, wanted) => {
    const start = drawn.map(({ condition, ...rest }, at) =>
      member(at, { ...rest, ...(at === 0 ? { isVoter: true } : CONDITIONS[condition]) }),
    );
    const healed = settle(start, wanted, reasons).map((each) => ({ ...each, ...HEALTHY }));
    const members = settle(healed, wanted, reasons);
    const voters = votersOf(members);
    expect(voters).toHaveLength(Math.min(wanted, members.length));
    const votesAt = ({ zone }: VoterFacts) => voters.filter((voter) => voter.zone === zone).length;
    for (const learner of members.filter(({ isVoter }) => !isVoter)) {
      for (const voter of voters.filter(({ isLeader }) => !isLeader)) {
        const gain = voter.zone === learner.zone ? 0 : votesAt(voter) - votesAt(learner) - 1;
        expect(gain).toBeLessThan(learner.isWitness && !voter.isWitness ? 0 : 1);
      }
    }
  });
  fc.assert(property, { numRuns: 500 });
  expect(reasons.size).toBe(5);
});

it.each<[Condition, Condition, string]>([
  ['dead', 'returned', 'n5 n6'],
  ['drained', 'returned', 'n5 n6'],
  ['full', 'returned', 'n5 n6'],
  ['restarting', 'healthy', 'n3 n4'],
  ['dead', 'new', 'n3 n4'],
  ['dead', 'lagging', 'n3 n4'],
  ['dead', 'drained', 'n3 n4'],
])('with %s voters n3 and n4 and %s learners, lets %s vote', (voter, learner, expected) => {
  const conditions: Condition[] = ['healthy', 'healthy', 'healthy', voter, voter, learner, learner];
  const start = conditions.map((condition, at) => member(at, CONDITIONS[condition]));
  const voters = votersOf(settle(start, 5)).map(({ replica }) => replica);
  expect(voters.join(' ')).toBe(`n0 n1 n2 ${expected}`);
});

it.each<[number, Condition, number, number, string]>([
  [3, 'dead', 1, 5, 'n0 n2 n3'],
  [3, 'dead', 0, 5, 'n0 n1 n2'],
  [3, 'dead', 2, 5, 'n0 n1 n2 n3 n4'],
  [2, 'dead', 1, 5, 'n0 n1'],
  [5, 'dead', 1, 7, 'n0 n2 n3 n4 n5'],
  [3, 'restarting', 1, 5, 'n0 n1 n2 n3'],
  [3, 'full', 1, 5, 'n0 n1 n2 n3'],
  [3, 'dead', 1, Infinity, 'n0 n1 n2 n3'],
])('with %d voters, n1 %s, %d new members and %d wanted, lets %s vote', (...row) => {
  const [count, condition, added, wanted, expected] = row;
  const start = Array.from({ length: count + added }, (_, at) =>
    member(at, { isVoter: at < count, ...(at === 1 && CONDITIONS[condition]) }),
  );
  const voters = votersOf(settle(start, wanted)).map(({ replica }) => replica);
  expect(voters.join(' ')).toBe(expected);
});

it('moves the votes out of a failed zone, and returns one only after the zone has been stable', () => {
  let members: readonly VoterFacts[] = 'abcabcabc'.split('').map((zone, at) => member(at, { zone }));
  const zonesAfter = (condition: Condition) => {
    const changed = members.map((each) =>
      each.zone === 'b' ? { ...each, ...HEALTHY, ...CONDITIONS[condition] } : each,
    );
    members = settle(changed, 5);
    const zones = votersOf(members).map(({ zone }) => zone);
    return zones.sort().join('');
  };
  expect([zonesAfter('dead'), zonesAfter('returned'), zonesAfter('healthy')]).toEqual(['aaacc', 'aaacc', 'aabcc']);
});

const ids = (count: number) => Array.from({ length: count }, (_, at) => `n${at + 1}`);

it.each([
  [7, 9, 5],
  [6, 5, 5],
  [3, 6, Infinity],
  [4, 6, Infinity],
  [5, 6, Infinity],
  [6, 6, Infinity],
])('gives a cluster from level %d with %d members %d voters until the number is set', (level, count, expected) => {
  const log = new TestLog(level);
  log.join(...ids(count));
  expect(wantedVoterCount(log.state)).toBe(level < 7 ? Infinity : 5);
  for (const id of ids(count)) log.announce(id, 7);
  log.run({ type: 'features.raise', level: 7 });
  expect(wantedVoterCount(log.state)).toBe(expected);
  log.run({ type: 'config.replace', document: { settings: { voters: 3 } } });
  expect(wantedVoterCount(log.state)).toBe(3);
  log.run({ type: 'config.replace', document: {} });
  expect(wantedVoterCount(log.state)).toBe(5);
});

it('drains non-voters together while most members serve, and voters only while a quorum remains', () => {
  const log = new TestLog();
  log.join(...ids(9));
  const drain = (id: string) => log.run({ type: 'drain.set', id, voters: ids(3) });
  expect(['n1', 'n2', 'n4', 'n5', 'n6', 'n7'].filter((id) => drain(id).ok)).toEqual(['n1', 'n4', 'n5', 'n6']);
  for (const id of log.state.drains.sortedKeys()) log.run({ type: 'drain.phase', id, phase: 'drained' });
  expect(JSON.stringify(drain('n2'))).toContain('1 of 3 voters would be left');
  expect(drain('n7').ok).toBe(true);
});

it('replays a drain that is retried after the voters have changed', () => {
  const log = new TestLog();
  log.join(...ids(4));
  log.run({ type: 'drain.set', id: 'n1', key: 'k', voters: ids(3) });
  expect(log.run({ type: 'drain.set', id: 'n1', key: 'k', voters: ids(4) })).toMatchObject({ replayed: true });
});
