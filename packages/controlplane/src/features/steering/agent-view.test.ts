/** Tests how the nodes' reports and the status of a lease determine what the holder of an address does. */
import { STALLED_REASON } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { type LeaseStatus, steeredAddresses } from './agent-view.ts';
import { addressLease, planAddresses } from './state/address-plan.ts';

const ADDRESS = { name: 'web', address: '10.0.0.100/24' };
const LEASE = addressLease(ADDRESS.address);

it('releases an address that another program holds, and takes it again once it is removed there or that node dies', () => {
  const log = new TestLog();
  log.join('n1', 'n2');
  log.run({ type: 'config.replace', document: { steering: { addresses: [ADDRESS] } } });
  const report = (id: string, overrides: object) => {
    log.run({ type: 'member.status', id, ready: true, reasons: [] });
    log.run({ type: 'steerer.report', id, session: id, can: [], reasons: [], secretHash: 'aa', ...overrides });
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

it('keeps the address of a running node that the leader has declared dead, unless it is not ready', () => {
  const { log } = preferringN1();
  const own = { nodeId: 'n1', session: 'n1', returned: new Set<number>(), leaving: false, takesOrphans: false };
  log.run({ type: 'member.liveness', items: [{ id: 'n1', alive: false }] });
  expect(planAddresses(log.state).get('web')).toBe('n2');
  expect([true, false].map((ready) => steeredAddresses(log.state, { ...own, ready })[0]?.task)).toEqual([
    'hold',
    'yield',
  ]);
});

it('keeps the address of a ready node whose report of that is committed after those of its peers', () => {
  const { log } = preferringN1();
  const own = { nodeId: 'n1', session: 'n1', returned: new Set<number>(), leaving: false, takesOrphans: false };
  log.run({ type: 'member.status', id: 'n1', ready: false, reasons: ['waiting for the first health checks'] });
  expect(planAddresses(log.state).get('web')).toBe('n2');
  const tasks = [true, false].map((ready) => steeredAddresses(log.state, { ...own, ready })[0]?.task);
  expect(tasks).toEqual(['hold', 'yield']);
});

it('does not hold an address while its previous holder may rely on the lease', () => {
  const { log } = preferringN1();
  const own = { nodeId: 'n1', session: 'n1', returned: new Set<number>(), leaving: false, takesOrphans: false };
  const taskOf = (delayed: string) =>
    steeredAddresses(log.state, { ...own, ready: true, isDelayed: (lease) => lease === delayed })[0]?.task;
  expect([LEASE, 'other'].map(taskOf)).toEqual(['none', 'hold']);
});

it('restores the balance by moving a new address instead of an older one', () => {
  const { log, report } = preferringN1();
  const added = { name: 'new', address: '10.0.0.101/24' };
  log.run({ type: 'config.replace', document: { steering: { leaseMs: 60_000, addresses: [ADDRESS, added] } } });
  for (const id of ['n1', 'n2']) report(id, { can: ['web', 'new'] });
  expect(log.state.leases.get(addressLease(added.address))?.holder).toBe('n1');
  expect(Object.fromEntries(planAddresses(log.state))).toEqual({ web: 'n1', new: 'n2' });
});

function preferringN1() {
  const log = new TestLog();
  log.join('n1', 'n2');
  log.run({
    type: 'config.replace',
    document: { steering: { leaseMs: 60_000, addresses: [{ ...ADDRESS, prefer: ['n1'] }] } },
  });
  const report = (id: string, overrides: object = {}) => {
    log.run({ type: 'member.status', id, ready: true, reasons: [] });
    log.run({ type: 'steerer.report', id, session: id, can: ['web'], reasons: [], secretHash: 'aa', ...overrides });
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

it('moves an address off a node that has lost its network, unless all nodes have', () => {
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

it('forwards packets to the previous holder until it has no connections, leaves or dies', () => {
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

const RUNNING = { returned: new Set<number>(), ready: true, leaving: false, takesOrphans: false };

it('forwards packets to the previous holder at each step of a stall and of the recovery', () => {
  const { log, release } = preferringN1();
  const steps = [
    { type: 'member.liveness', items: [{ id: 'n1', alive: false }] },
    { type: 'member.liveness', items: [{ id: 'n1', alive: true }] },
    { type: 'member.status', id: 'n1', ready: true, reasons: [] },
  ] as const;
  log.run({ type: 'member.status', id: 'n1', ready: false, reasons: [STALLED_REASON] });
  release();
  const links = steps.map((step) => {
    log.run(step);
    return steeredAddresses(log.state, { ...RUNNING, nodeId: 'n2', session: 'n2' })[0]?.formerLink;
  });
  expect(links).toEqual(['aa:bb', 'aa:bb', 'aa:bb']);
});

it('postpones a move while the previous holder finishes its requests, unless the holder is unfit', () => {
  const { log, report, release } = preferringN1();
  const task = () => steeredAddresses(log.state, { ...RUNNING, nodeId: 'n2', session: 'n2' })[0]?.task;
  log.join('n3');
  report('n3');
  report('n1', { can: [] });
  release();
  const addresses = [{ ...ADDRESS, prefer: ['n3'] }];
  log.run({ type: 'config.replace', document: { steering: { leaseMs: 60_000, addresses } } });
  while (planAddresses(log.state).get('web') === 'n2') {
    log.pass(1_000);
    log.run({ type: 'tick' });
  }
  expect(task()).toBe('hold');
  report('n2', { unreachable: ['web'] });
  expect(task()).toBe('yield');
  report('n2');
  report('n1', { can: [], reasons: ['web: interface eth0 is down'] });
  expect(task()).toBe('yield');
});

it('keeps an address after its listeners have closed only if no other node can take it', () => {
  const { log, report } = preferringN1();
  const own = { ...RUNNING, nodeId: 'n1', session: 'n1', leaving: true, areListenersClosing: true };
  expect(steeredAddresses(log.state, own)[0]?.task).toBe('yield');
  for (const id of ['n2', 'n1']) report(id, { can: [] });
  expect(steeredAddresses(log.state, own)[0]?.task).toBe('hold');
});

it('does not forward packets to itself when a node regains its own address', () => {
  const { log, release } = preferringN1();
  release();
  expect(log.state.leases.get(LEASE)).toMatchObject({ holder: 'n1', former: { node: 'n1' } });
  const own = { nodeId: 'n1', session: 'n1', returned: new Set<number>() };
  const [address] = steeredAddresses(log.state, { ...own, ready: true, leaving: false, takesOrphans: false });
  expect(address).toMatchObject({ task: 'hold', formerLink: null });
});

it.each<[takeWithoutQuorum: boolean, standing: LeaseStatus, takesOrphans: boolean, result: string]>([
  [true, 'overdue', false, 'orphan'],
  [false, 'overdue', false, 'hold'],
  [true, 'valid', true, 'hold'],
  [true, 'lapsed', false, 'none'],
  [true, 'lapsed', true, 'orphan'],
  [true, 'lost', true, 'none'],
])('with takeWithoutQuorum=%s, a %s lease and prolonged quorum loss=%s, sets the address to %s', (...row) => {
  const [takeWithoutQuorum, status, takesOrphans, result] = row;
  const log = new TestLog();
  log.join('n1');
  log.run({ type: 'config.replace', document: { steering: { addresses: [ADDRESS], takeWithoutQuorum } } });
  log.run({ type: 'steerer.report', id: 'n1', session: 's', can: ['web'], reasons: [], secretHash: 'aa' });
  const leaseStatuses = new Map([[log.state.leases.get(LEASE)?.token ?? 0, status]]);
  const own = { nodeId: 'n1', session: 's', returned: new Set<number>(), ready: true, leaving: false };
  const [address] = steeredAddresses(log.state, { ...own, takesOrphans, leaseStatuses });
  expect(address?.isOrphan === true ? 'orphan' : address?.task).toBe(result);
});
