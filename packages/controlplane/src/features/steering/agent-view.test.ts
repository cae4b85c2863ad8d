/** What the reports of the nodes and the state of its lease mean for the holder of an address. */
import { expect, it } from 'vitest';
import { addressLease, planAddresses } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { type Standing, steeredAddresses } from './agent-view.ts';

const ADDRESS = { name: 'web', address: '10.0.0.100/24' };
const LEASE = addressLease(ADDRESS.address);

it('an address of another program is given back, and taken again once the program has removed it or that node is dead', () => {
  const log = new TestLog();
  log.join('n1', 'n2');
  log.run({ type: 'config.replace', document: { steering: { addresses: [ADDRESS] } } });
  const report = (id: string, more: object) => {
    log.run({ type: 'member.status', id, ready: true, reasons: [] });
    log.run({ type: 'steerer.report', id, session: id, can: [], reasons: [], secretHash: 'aa', ...more });
  };
  const taskOf = (nodeId: string) => {
    const own = { nodeId, session: nodeId, returned: new Set<number>() };
    return steeredAddresses(log.state, { ...own, ready: true, leaving: false, takesOrphans: false })[0]?.task;
  };
  report('n1', { can: ['web'] });
  expect(taskOf('n1')).toBe('hold');

  report('n2', { foreign: ['web'] });
  expect(taskOf('n1')).toBe('yield');
  log.run({ type: 'lease.release', name: LEASE, token: log.state.leases.get(LEASE)?.token ?? 0, link: 'aa:bb' });
  expect(log.state.leases.has(LEASE)).toBe(false);

  log.run({ type: 'member.liveness', items: [{ id: 'n2', alive: false }] });
  log.run({ type: 'tick' });
  expect(taskOf('n1')).toBe('hold');
  log.run({ type: 'member.liveness', items: [{ id: 'n2', alive: true }] });
  expect(taskOf('n1')).toBe('yield');
  report('n2', {});
  expect(planAddresses(log.state).get('web')).toBe('n1');
  expect(taskOf('n1')).toBe('hold');
});

function preferringN1() {
  const log = new TestLog();
  log.join('n1', 'n2');
  log.run({
    type: 'config.replace',
    document: { steering: { leaseMs: 60_000, addresses: [{ ...ADDRESS, prefer: ['n1'] }] } },
  });
  const report = (id: string, more: object = {}) => {
    log.run({ type: 'member.status', id, ready: true, reasons: [] });
    log.run({ type: 'steerer.report', id, session: id, can: ['web'], reasons: [], secretHash: 'aa', ...more });
  };
  const release = () =>
    log.run({ type: 'lease.release', name: LEASE, token: log.state.leases.get(LEASE)?.token ?? 0, link: 'aa:bb' });
  for (const id of ['n1', 'n2']) report(id);
  for (let passedMs = 0; passedMs < 5_000; passedMs += 1_000) {
    log.pass(1_000);
    log.run({ type: 'tick' });
  }
  return { log, report, release };
}

it('an address leaves a node that has lost its network, and stays where it is while all nodes have', () => {
  const { log, report, release } = preferringN1();
  const planned = () => planAddresses(log.state).get('web');
  report('n1', { unreachable: ['web'] });
  expect(planned()).toBe('n2');
  release();
  report('n2', { unreachable: ['web'] });
  expect(planned()).toBe('n2');
  report('n1');
  expect(planned()).toBe('n1');
});

it('the new holder passes packets on until the previous one has no connections, has left or is dead', () => {
  const ends: Record<string, (cluster: ReturnType<typeof preferringN1>) => unknown> = {
    drained: ({ report }) => report('n1', { can: [], drained: ['web'] }),
    left: ({ log }) => log.run({ type: 'steerer.leave', id: 'n1', session: 'n1' }),
    dead: ({ log }) => log.run({ type: 'member.liveness', items: [{ id: 'n1', alive: false }] }),
  };
  for (const [name, end] of Object.entries(ends)) {
    const cluster = preferringN1();
    const own = {
      nodeId: 'n2',
      session: 'n2',
      returned: new Set<number>(),
      ready: true,
      leaving: false,
      takesOrphans: false,
    };
    const formerLink = () => steeredAddresses(cluster.log.state, own)[0]?.formerLink;
    cluster.report('n1', { can: [] });
    cluster.release();
    expect(formerLink(), name).toBe('aa:bb');
    end(cluster);
    expect(formerLink(), name).toBeNull();
  }
});

it('a node that gets its own address back passes nothing on to itself', () => {
  const { log, release } = preferringN1();
  release();
  expect(log.state.leases.get(LEASE)).toMatchObject({ holder: 'n1', former: { node: 'n1' } });
  const own = { nodeId: 'n1', session: 'n1', returned: new Set<number>() };
  const [address] = steeredAddresses(log.state, { ...own, ready: true, leaving: false, takesOrphans: false });
  expect(address).toMatchObject({ task: 'hold', formerLink: null });
});

it.each<[takeWithoutQuorum: boolean, standing: Standing, takesOrphans: boolean, result: string]>([
  [true, 'overdue', false, 'orphan'],
  [false, 'overdue', false, 'hold'],
  [true, 'valid', true, 'hold'],
  [true, 'lapsed', false, 'none'],
  [true, 'lapsed', true, 'orphan'],
  [true, 'lost', true, 'none'],
])('takeWithoutQuorum %s, lease %s, long without a quorum %s: %s', (...row) => {
  const [takeWithoutQuorum, standing, takesOrphans, result] = row;
  const log = new TestLog();
  log.join('n1');
  log.run({ type: 'config.replace', document: { steering: { addresses: [ADDRESS], takeWithoutQuorum } } });
  log.run({ type: 'steerer.report', id: 'n1', session: 's', can: ['web'], reasons: [], secretHash: 'aa' });
  const standings = new Map([[log.state.leases.get(LEASE)?.token ?? 0, standing]]);
  const own = { nodeId: 'n1', session: 's', returned: new Set<number>(), ready: true, leaving: false };
  const [address] = steeredAddresses(log.state, { ...own, takesOrphans, standings });
  expect(address?.isOrphan === true ? 'orphan' : address?.task).toBe(result);
});
