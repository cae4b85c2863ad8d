/** Tests what the Nodes page shows about a node, and which actions it considers possible. */
import type { DrainStatus, MemberStatus } from '@flotilla/shared/api';
import { expect, it } from 'vitest';
import { STOPPING_REASON } from '@flotilla/shared';
import { type ClusterView, logText, nodeRows, quorumText } from './node-text.ts';
import { drainRisk, obstacle } from './rules.ts';

const NOW_MS = 100_000;
const HEALTHY: MemberStatus = {
  id: 'n1',
  incarnation: '0a1b',
  raft: 'host:7400',
  api: 'host:7500',
  role: 'follower',
  voter: true,
  alive: true,
  ready: true,
  operational: true,
  reasons: [],
  matchIndex: 990,
  lagMs: 0,
  version: '0.3.0',
  featureLevel: 5,
  drain: null,
  witness: false,
  healed: null,
};
const DOWN = { alive: false, ready: false, operational: false };
const STOPPING = { ready: false, operational: false, reasons: [STOPPING_REASON] };

function inDrain(phase: DrainStatus['phase'], fields: Partial<DrainStatus> = {}): Partial<MemberStatus> {
  const times = { since: NOW_MS - 2000, startedAt: 0, propagationMs: 5000, deadlineMs: 30_000, resolversUntil: null };
  const drain = { id: '', phase, reason: '', connections: null, waitsFor: null, addresses: [], fence: null };
  return { ready: false, operational: false, drain: { ...drain, ...times, ...fields } };
}
const FENCED = inDrain('drained', { reason: 'fenced', fence: { index: 1, differs: 'pools', healing: false } });

/** Builds a cluster of the nodes n1, n2 and so on. The last one leads and serves the page. */
function cluster(nodes: readonly Partial<MemberStatus>[], status: Partial<ClusterView['status']> = {}): ClusterView {
  const node = { id: `n${nodes.length}`, api: '' };
  return {
    status: { quorum: true, leader: node, node, store: null, appliedIndex: 1000, ...status },
    members: nodes.map((fields, index) => ({ ...HEALTHY, id: `n${index + 1}`, ...fields })),
    isStale: false,
  };
}
const NO_QUORUM = { quorum: false };
const ETCD = { store: { name: 'etcd', fault: null } };
const STALE = { ...cluster([{}]), isStale: true };

it.each([
  ['ready | leader | up to date | ', cluster([{}])],
  ['ready | follower | 1,000 behind | ', cluster([{ matchIndex: 0 }, {}])],
  [
    'not ready | learner | up to date | a; b',
    cluster([{ voter: false, ready: false, operational: false, reasons: ['a', 'b'] }, {}]),
  ],
  ['down | voter | unknown | ', cluster([{ ...DOWN, reasons: ['starting'] }])],
  ['no quorum | voter | unknown | ', cluster([{ role: 'leader' }], NO_QUORUM)],
  ['no quorum | member | unknown | ', cluster([{ role: 'leader' }], { ...NO_QUORUM, ...ETCD })],
  ['unknown | voter | unknown | Last known state: ready', STALE],
  ['witness | leader | up to date | Votes only, carries no traffic', cluster([{ witness: true, ready: false }])],
  ['fenced | leader | up to date | fenced; differs in pools', cluster([FENCED])],
])('shows a node as "%s"', (expected, view) => {
  const { state, role, behind, details } = nodeRows(view, NOW_MS)[0]!;
  expect([state.word, role, logText(behind), details].join(' | ')).toBe(expected);
});

it.each([
  [
    'Moving clients to other nodes: 3 s, 1 address to move, 2 connections left.',
    cluster([inDrain('withdrawing', { addresses: ['web'], connections: 2 })]),
  ],
  ['1 connection left; deadline in 28 s.', cluster([inDrain('draining', { connections: 1 })])],
  ['Connections are finishing; deadline in 30 s.', cluster([inDrain('draining', { since: NOW_MS * 9 })])],
  ['Connections are finishing; deadline in 0 s.', cluster([inDrain('draining', { since: 0 })])],
  ['The drain finishes after the quorum has returned.', cluster([inDrain('draining')], NO_QUORUM)],
  ['Can be restarted or stopped. Reason: kernel', cluster([inDrain('drained', { reason: 'kernel' })])],
  ['Stays out of service when it starts again.', cluster([{ ...inDrain('drained'), ...DOWN }])],
])('describes a drain as "%s"', (expected, view) => {
  expect(nodeRows(view, NOW_MS)[0]!.details).toBe(expected);
});

it('lists unhealthy nodes first only in a large cluster, and the others in natural order', () => {
  const order = (nodes: Partial<MemberStatus>[]) => nodeRows(cluster(nodes), NOW_MS).map(({ member }) => member.id);
  expect(order([{}, {}, DOWN])).toEqual(['n1', 'n2', 'n3']);
  const fifty = Array.from({ length: 50 }, (_, index) => ({ 36: DOWN, 3: inDrain('drained') })[index] ?? {});
  expect(order(fifty).slice(0, 4)).toEqual(['n37', 'n4', 'n1', 'n2']);
});

it.each([
  ['Changes need 2 of the 3 voting nodes, so 1 more can fail.', cluster([{}, {}, {}, { voter: false }])],
  ['Changes need 2 of the 3 voting nodes, so the next failure stops them.', cluster([DOWN, {}, {}])],
  ['Changes need 2 of the 3 voting nodes, so the next failure stops them.', cluster([STOPPING, {}, {}])],
  ['Changes need 2 of the 3 voting nodes.', cluster([{}, {}, {}], NO_QUORUM)],
  ['The log is stored in etcd. Changes need etcd and one running node.', cluster([DOWN, {}], ETCD)],
])('describes the quorum as "%s"', (expected, view) => {
  expect(quorumText(view)).toBe(expected);
});

it.each([
  ['drain', null, cluster([{}, {}, {}])],
  ['drain', 'n1 does not respond.', cluster([DOWN, {}, {}])],
  ['drain', 'Not possible without a quorum.', cluster([{}, {}, {}], NO_QUORUM)],
  ['drain', 'Not possible while etcd cannot be used.', cluster([{}, {}], { ...NO_QUORUM, ...ETCD })],
  ['drain', 'n1, which serves this page, does not respond.', STALE],
  ['return', null, cluster([{ ...inDrain('drained'), ...DOWN }, {}, {}])],
  ['return', 'It is fenced, because its state differs from that of the other nodes.', cluster([FENCED, {}, {}])],
  ['lead', 'It is already the leader.', cluster([{}])],
  ['lead', 'Only a voting node can lead.', cluster([{ voter: false }, {}])],
  ['restart', 'Drain it first.', cluster([{}])],
  ['restart', 'Wait until the drain has finished.', cluster([inDrain('draining')])],
  ['restart', null, cluster([inDrain('drained'), DOWN, DOWN], NO_QUORUM)],
  ['stop', 'n1 does not respond.', cluster([{ ...inDrain('drained'), ...DOWN }, {}, {}])],
  ['remove', 'The last node cannot be removed.', cluster([{}])],
  ['remove', null, cluster([DOWN, {}, {}])],
  [
    'remove',
    'Only 1 of the other 2 voting nodes would be running. Start or remove the others first.',
    cluster([{}, DOWN, {}]),
  ],
  [
    'remove',
    'Only 1 of the other 2 voting nodes would be running. Start or remove the others first.',
    cluster([{}, STOPPING, {}]),
  ],
  ['remove', null, cluster([{}, DOWN, {}], ETCD)],
] as const)('finds for the action %s the obstacle %j', (action, expected, view) => {
  expect(obstacle(action, view.members[0]!, view)).toBe(expected);
});

it.each([
  [null, cluster([{}, {}, {}])],
  ['No other node is ready, so new clients will not be served.', cluster([{}])],
  ['n2 is still being drained. Nodes should be drained one at a time.', cluster([{}, inDrain('draining'), {}])],
  [
    'Only 1 of 3 nodes would stay in service. Stopping the drained nodes would end the quorum.',
    cluster([{}, inDrain('drained'), {}]),
  ],
  [
    'Only 1 of 3 nodes would stay in service. Stopping the drained nodes would end the quorum.',
    cluster([{}, STOPPING, {}]),
  ],
  [null, cluster([{}, {}], ETCD)],
  [null, cluster([{ voter: false }, inDrain('draining'), {}, {}, { voter: false }])],
  [
    'Only 1 of 3 voting nodes would stay in service. Stopping the drained nodes would end the quorum.',
    cluster([{}, DOWN, {}, { voter: false }, { voter: false }]),
  ],
])('finds the risk %j in a drain', (expected, view) => {
  expect(drainRisk('n1', view)).toBe(expected);
});
