/** Tests the problems of members and of the quorum, and how the reports of several nodes are merged. */
import { DRAINING_REASON, STALLED_REASON, STOPPING_REASON, WITNESS_REASON } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { type Finding, RESTART_GRACE_MS, WORK_GRACE_MS } from '../../node/finding.ts';
import { mergeProblems, Onsets } from './assemble.ts';
import { type ClusterFacts, type MemberFacts, nodeFindings } from './node-rules.ts';

const NOW_MS = 10_000_000;
const LOSS = { sinceMs: NOW_MS, isBlocked: false, storeName: null };
type Changes = Partial<MemberFacts>;

/** Returns the problems once the given conditions of n1, n2 and n3 have lasted for `afterMs`. */
function problemsOf(changes: readonly Changes[], afterMs = 0, quorumLoss: ClusterFacts['quorumLoss'] = null) {
  const healthy = { alive: true, aliveSinceMs: NOW_MS, ready: true, reasons: [], isVoter: true, isReachable: true };
  const members = ['n1', 'n2', 'n3'].map((id, at) => ({ id, ...healthy, drain: undefined, ...changes[at] }));
  const onsets = new Onsets();
  const at = (nowMs: number) => {
    const facts = { nodeId: 'n1', members, logTimeMs: nowMs, quorumLoss, hasServices: true, hasAddresses: false };
    return onsets.complete(nodeFindings(facts), { nowMs, logOffsetMs: 0 });
  };
  at(NOW_MS);
  return mergeProblems({ common: at(NOW_MS + afterMs), byNode: new Map(), memberCount: 3, hasQuorum: !quorumLoss });
}

const unready = (...reasons: string[]): Changes => ({ ready: false, reasons });
const drain = { id: 'n1', reason: '', author: 'admin', startedMs: NOW_MS };
const fence = { replica: 'n1#1', index: 1, digest: 'a', itsDigest: 'b' };
const DRAINED = { ...unready(DRAINING_REASON), drain };
const STOPPED = { ...unready(STOPPING_REASON), alive: false };
const STARTING = unready('waiting for the first health checks: api/b1');
const GONE = { isReachable: false };

it.each<[string, Changes[], number, string[]]>([
  ['is a healthy witness', [unready(WITNESS_REASON)], WORK_GRACE_MS, []],
  ['has died', [{ alive: false }], 0, ['warning node-down:n1']],
  ['is stopping', [unready(STOPPING_REASON)], 0, ['planned node-restarting:n1']],
  ['was just stopped', [STOPPED], 1_000, ['planned node-restarting:n1']],
  ['was stopped and stays away', [STOPPED], WORK_GRACE_MS, ['warning node-down:n1']],
  ['is drained', [DRAINED], WORK_GRACE_MS, ['planned node-drained:n1']],
  ['is drained and reboots', [{ ...DRAINED, alive: false }], 1_000, ['planned node-drained:n1']],
  ['is drained and stays away', [{ ...DRAINED, alive: false }], WORK_GRACE_MS, ['warning node-down:n1']],
  ['has not yet reported the end of its drain', [unready(DRAINING_REASON)], 0, ['planned node-not-ready:n1']],
  ['is fenced', [{ ...DRAINED, drain: { ...drain, fence } }], 0, ['warning node-not-ready:n1']],
  ['is starting', [STARTING], 1_000, ['planned node-not-ready:n1']],
  ['never finishes its start', [STARTING], RESTART_GRACE_MS, ['warning node-not-ready:n1']],
  ['cannot open a port', [unready('listener web cannot open port 80: EACCES')], 0, ['warning node-not-ready:n1']],
  ['has a stalled disk', [{ ...unready(STALLED_REASON), alive: false }], 0, ['warning disk-stalled:n1']],
  [
    'dies while the others are drained or a witness',
    [{ alive: false }, DRAINED, unready(WITNESS_REASON)],
    0,
    ['critical node-not-ready:cluster', 'warning node-down:n1', 'planned node-drained:n2'],
  ],
])('lists the right problems if a node %s', (_, changes, afterMs, expected) => {
  expect(problemsOf(changes, afterMs).map(({ severity, id }) => `${severity} ${id}`)).toEqual(expected);
});

it.each<[Changes[], Partial<ClusterFacts['quorumLoss']>, string]>([
  [[{}, GONE, GONE], {}, 'n1 cannot reach n2, n3; start 1 of them'],
  [[{}, GONE], {}, 'enough voters are running'],
  [[], { isBlocked: true }, 'check the disks'],
  [[], { storeName: 'etcd' }, 'n1 cannot use etcd'],
])('explains a lost quorum by its cause (%#)', (changes, loss, advice) => {
  expect(problemsOf(changes, 0, { ...LOSS, ...loss })[0]?.summary).toContain(advice);
});

it('suggests no command that needs a quorum while there is none', () => {
  expect(problemsOf([DRAINED])).toMatchObject([{ next: 'flotilla undrain n1' }]);
  expect(problemsOf([DRAINED, GONE, GONE], 0, LOSS)).toMatchObject([
    { id: 'no-quorum:cluster', next: 'flotilla doctor' },
    { id: 'node-down:n2', causeId: 'no-quorum:cluster' },
    { id: 'node-down:n3', causeId: 'no-quorum:cluster' },
    { id: 'node-drained:n1', next: 'flotilla doctor' },
  ]);
});

it('merges the reports of nodes into one problem with the worst severity and the earliest start', () => {
  const report = (nowMs: number, fields: Partial<Finding>) =>
    new Onsets().complete([{ code: 'pool-overloaded', subject: 'api', summary: 'busy', ...fields }], {
      nowMs,
      logOffsetMs: 0,
    });
  const byNode = new Map([
    ['n2', report(2_000, { severity: 'critical', summary: 'it is full\n' })],
    ['n1', report(1_000, {})],
  ]);
  expect(mergeProblems({ common: [], byNode, memberCount: 3, hasQuorum: true })).toMatchObject([
    { severity: 'critical', since: new Date(1_000).toISOString(), summary: 'It is full\\n (seen on n1, n2).' },
  ]);
});
