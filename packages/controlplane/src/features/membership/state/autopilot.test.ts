/** Tests the autopilot with members that answer heartbeats but store no entries, as on a disk that hangs. */
import type { RaftStatus } from '@flotilla/raft';
import { expect, it } from 'vitest';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { Autopilot } from './autopilot.ts';

const IDS = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7'];

it.each([
  { dead: 'n4 n5', hung: '', wanted: 5, expected: 'n1 n2 n3 n6 n7' },
  { dead: 'n4 n5', hung: 'n6 n7', wanted: 5, expected: 'n1 n2 n3 n4 n5' },
  { dead: '', hung: 'n2 n6', wanted: 5, expected: 'n1 n3 n4 n5 n7' },
  { dead: '', hung: 'n2 n3', wanted: 3, expected: 'n1 n4 n5' },
])('lets $expected vote if $dead are dead and $hung hang', ({ dead, hung, wanted, expected }) => {
  const log = new TestLog();
  log.join(...IDS);
  const replicaOf = (id: string) => log.state.members.get(id)!.replica;
  const autopilot = new Autopilot(() => false);
  let voters = IDS.slice(0, 5);
  const works = (id: string) => !dead.includes(id) && !hung.includes(id);
  for (let nowMs = -6_000; nowMs < 20_000; nowMs += 500) {
    if (nowMs === 0) log.run({ type: 'config.replace', document: { settings: { voters: wanted } } });
    const commit = nowMs < 0 ? 1 : 2;
    const status = {
      role: 'leader',
      self: replicaOf('n1'),
      term: 1,
      commit,
      lastIndex: commit,
      transferringTo: null,
      conf: { voters: voters.map(replicaOf), learners: IDS.filter((id) => !voters.includes(id)).map(replicaOf) },
      linked: IDS.filter((id) => !dead.includes(id)).map(replicaOf),
      peers: IDS.slice(1).map((id) => ({
        id: replicaOf(id),
        state: 'replicate',
        silentMs: 0,
        match: works(id) ? commit : 1,
      })),
    };
    const step = autopilot.next(status as unknown as RaftStatus, log.state, nowMs)?.step;
    const before = voters;
    voters = IDS.filter((id) => (replicaOf(id) === step?.id ? step.op === 'add-voter' : before.includes(id)));
    expect(voters.filter(works).length * 2).toBeGreaterThan(voters.length);
  }
  expect(voters.join(' ')).toBe(expected);
});

it('waits for the terms of leases between promotions, even if all seven members are to vote', () => {
  const log = new TestLog();
  log.join(...IDS);
  const steering = { addresses: [{ name: 'web', address: '10.0.0.100/24' }] };
  log.run({ type: 'config.replace', document: { settings: { voters: 7 }, steering } });
  log.run({ type: 'steerer.report', id: 'n2', session: 's', can: ['web'], reasons: [], secretHash: 'aa' });
  const replicas = IDS.map((id) => log.state.members.get(id)!.replica);
  const items = [...log.state.leases.entries()].map(([name, { token }]) => ({ name, token, epoch: 0 }));
  const terms = { voters: replicas.slice(0, 3), ackCount: 2, ttlMs: 1_500, limitMs: 0 };
  log.run({ type: 'lease.terms', terms, items });
  const peers = replicas.slice(1).map((id) => ({ id, state: 'replicate', silentMs: 0, match: 1 }));
  const leader = { role: 'leader', self: replicas[0], commit: 1, lastIndex: 1, transferringTo: null };
  const steps = [3, 4].map((count) => {
    const conf = { voters: replicas.slice(0, count), learners: replicas.slice(count) };
    const status = { ...leader, conf, linked: replicas, peers } as unknown as RaftStatus;
    return new Autopilot(() => false).next(status, log.state, 0)?.step.op;
  });
  expect(steps).toEqual(['add-voter', undefined]);
});

it.each([
  [3, undefined],
  [4, 'add-learner'],
])('demotes the dead one of four voters only if leases name them all: with %d named, plans %s', (named, expected) => {
  const log = new TestLog();
  const ids = IDS.slice(0, 4);
  log.join(...ids);
  log.run({ type: 'config.replace', document: { steering: { addresses: [{ name: 'web', address: '10.0.0.1/24' }] } } });
  log.run({ type: 'steerer.report', id: 'n2', session: 's', can: ['web'], reasons: [], secretHash: 'aa' });
  const voters = ids.map((id) => log.state.members.get(id)!.replica);
  const items = [...log.state.leases.entries()].map(([name, { token }]) => ({ name, token, epoch: 0 }));
  const terms = { voters: voters.slice(0, named), ackCount: named - 1, ttlMs: 1_500, limitMs: 0 };
  log.run({ type: 'lease.terms', terms, items });
  const linked = [voters[1], voters[3]];
  const peers = linked.map((id) => ({ id, state: 'replicate', silentMs: 0, match: 1 }));
  const leader = { role: 'leader', self: voters[0], term: 1, commit: 1, lastIndex: 1, transferringTo: null };
  const status = { ...leader, conf: { voters, learners: [] }, linked, peers } as unknown as RaftStatus;
  const autopilot = new Autopilot(() => false);
  expect([0, 20_000].map((nowMs) => autopilot.next(status, log.state, nowMs)?.step.op)).toEqual([undefined, expected]);
});
