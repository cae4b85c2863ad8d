/** Tests the rule for sparing a node with examples, and checks its promises for every small cluster. */
import { expect, it } from 'vitest';
import { LEAVING_REASON, STALLED_REASON, STOPPING_REASON } from './member-condition.ts';
import {
  clusterFacts,
  countVotes,
  type ListedMember,
  type MemberFacts,
  type SpareAction,
  spareObstacle,
} from './spare.ts';

const ACTIONS: readonly SpareAction[] = ['stop', 'drain', 'remove', 'replace'];
const STATES = {
  up: { ready: true },
  unready: {},
  drained: { drain: { phase: 'drained', reason: '' } },
  draining: { drain: { phase: 'draining', reason: '' } },
  leaving: { drain: { phase: 'draining', reason: LEAVING_REASON } },
  stopping: { reasons: [STOPPING_REASON] },
  stalled: { reasons: [STALLED_REASON] },
  dead: { alive: false },
} satisfies Record<string, Partial<ListedMember>>;

/** Builds the members n1, n2 and so on from their states. A state in parentheses belongs to a non-voter. */
function clusterOf(states: readonly string[], hasExternalLog = false) {
  const members = states.map((state, at) => ({
    id: `n${at + 1}`,
    voter: !state.startsWith('('),
    alive: true,
    ready: false,
    reasons: [],
    ...STATES[state.replaceAll(/[()]/g, '') as keyof typeof STATES],
  }));
  return clusterFacts(members, hasExternalLog);
}

const verdicts = (states: string, hasExternalLog = false): string =>
  ACTIONS.map((action) => spareObstacle(action, 'n1', clusterOf(states.split(' '), hasExternalLog))?.kind ?? 'ok').join(
    ' ',
  );

it.each([
  ['up', 'quorum none-ready quorum ok'],
  ['up up', 'quorum quorum ok ok'],
  ['up up up', 'ok ok ok ok'],
  ['dead up up', 'ok ok ok ok'],
  ['up up unready', 'ok ok ok ok'],
  ['up unready unready', 'ok none-ready ok ok'],
  ['up up dead', 'quorum quorum quorum quorum'],
  ['up up stopping', 'quorum quorum quorum quorum'],
  ['up up stalled', 'quorum quorum quorum quorum'],
  ['up up leaving', 'quorum other-drain quorum quorum'],
  ['up up drained', 'ok quorum ok quorum'],
  ['up up up dead', 'quorum quorum ok quorum'],
  ['up up up up dead', 'ok ok ok quorum'],
  ['up up up up draining', 'ok other-drain ok quorum'],
  ['up up up up up up dead', 'ok ok ok ok'],
  ['up up dead (up) (up)', 'quorum quorum quorum quorum'],
  ['(up) up up dead', 'ok ok ok ok'],
  ['(up) up up up (draining)', 'ok ok ok ok'],
  ['(up) up up unready (draining) (draining)', 'ok other-drain ok ok'],
])('decides on a stop, drain, removal and replacement of the first of "%s": %s', (states, expected) => {
  expect(verdicts(states)).toBe(expected);
});

it('needs no votes with an external log, but still a node for the traffic', () => {
  expect([verdicts('up up dead', true), verdicts('up dead', true)]).toEqual(['ok ok ok ok', 'ok none-ready ok ok']);
});

it('counts the votes without several nodes, and counts unlisted voters as down', () => {
  const cluster = { ...clusterOf('up up up up stopping (up)'.split(' ')), unlistedVotersCount: 1 };
  expect(countVotes('stop', ['n1', 'n6'], cluster)).toEqual({
    totalCount: 6,
    leftCount: 3,
    spareCount: -1,
    missing: ['n5'],
  });
});

/** Yields each list of `count` items once, regardless of its order. */
function* multisets(items: readonly string[], count: number): Generator<string[]> {
  if (count === 0) yield [];
  else
    for (const [at, item] of items.entries())
      for (const rest of multisets(items.slice(at), count - 1)) yield [item, ...rest];
}

/** Plays out the worst future that the members have announced, and returns whether the log can still commit. */
function survives(action: SpareAction, others: readonly string[]): boolean {
  const voters = others.filter((state) => !state.startsWith('('));
  const stopsDrained = action === 'drain' || action === 'replace';
  const running = voters.filter(
    (state) => /^(up|unready)$/.test(state) || (!stopsDrained && state.startsWith('drain')),
  );
  const goneCount = voters.length - running.length;
  if (action === 'replace') return goneCount === 0 || running.length - 1 > goneCount + 1;
  return running.length > goneCount + (action === 'remove' ? 0 : 1);
}

it('refuses for the quorum exactly if the worst announced future loses it, in all clusters of up to seven nodes', () => {
  const seen = new Set<string>();
  const wrong: string[] = [];
  for (const count of [0, 1, 2, 3, 4, 5, 6])
    for (const others of multisets([...Object.keys(STATES), '(up)', '(draining)'], count)) {
      const cluster = clusterOf(['up', ...others]);
      for (const action of ACTIONS) {
        const kind = spareObstacle(action, 'n1', cluster)?.kind ?? 'ok';
        seen.add(`${action} ${kind}`);
        const isWrong = kind === (survives(action, others) ? 'quorum' : 'ok');
        if (isWrong) wrong.push(`${action} beside ${others.join(' ')}: ${kind}`);
      }
    }
  expect(wrong.slice(0, 10)).toEqual([]);
  expect(seen.size).toBe(2 * ACTIONS.length + 2);
});

it('never allows an action because another member has failed, in all clusters of up to five nodes', () => {
  let refusalsCount = 0;
  for (const count of [1, 2, 3, 4])
    for (const others of multisets([...Object.keys(STATES), '(up)', '(draining)'], count))
      for (const action of ACTIONS) {
        const cluster = clusterOf(['up', ...others]);
        if (spareObstacle(action, 'n1', cluster) === null) continue;
        refusalsCount++;
        const failed = cluster.members.map((member): MemberFacts[] =>
          cluster.members.map((each) => (each === member ? { ...each, condition: 'down' } : each)),
        );
        expect(failed.filter((members) => spareObstacle(action, 'n1', { members }) === null)).toEqual([]);
      }
  expect(refusalsCount).toBeGreaterThan(1_000);
});
