/** Tests leases and the assignment of virtual addresses in the state machine. */
import { beforeEach, describe, expect, it } from 'vitest';
import { leaseFreeMs } from './leases.ts';
import { LEASE_SLACK_MS, STEER_BACK_MS } from '../../../state/limits.ts';
import { addressLease, planAddresses } from '../../steering/state/address-plan.ts';
import { TestLog } from '../../../state-machine/testing/log.ts';

const TTL_MS = 1_500;
const web = (at: number, more: object = {}) => ({ name: `web-${at}`, address: `10.0.0.${100 + at}/24`, ...more });

let log: TestLog;
beforeEach(() => {
  log = new TestLog();
  log.join('n1', 'n2', 'n3');
});

function configure(...addresses: object[]): void {
  expect(log.run({ type: 'config.replace', document: { steering: { addresses } } })).toMatchObject({ ok: true });
}

function startNode(id: string, can: readonly string[] = ['web-0', 'web-1', 'web-2'], session = `${id}-1`): void {
  log.run({ type: 'member.status', id, ready: true, reasons: [] });
  log.run({ type: 'steerer.report', id, session, can, reasons: [], secretHash: 'aa' });
}

function leaseOf(at: number) {
  return log.state.leases.get(addressLease(web(at).address));
}

/** Renews all leases held by the given nodes, as running nodes do periodically. */
function renew(...ids: string[]): void {
  for (const id of ids) {
    const held = [...log.state.leases.entries()].filter(([, row]) => row.holder === id);
    log.run({ type: 'lease.renew', items: held.map(([name, { token }]) => ({ name, token })) });
  }
}

describe('virtual addresses', () => {
  it('spreads addresses evenly and moves as few as possible when a node joins or leaves', () => {
    configure(web(0), web(1), web(2));
    startNode('n1');
    expect([0, 1, 2].map((at) => leaseOf(at)?.holder)).toEqual(['n1', 'n1', 'n1']);
    startNode('n2');
    startNode('n3');
    expect(new Set(planAddresses(log.state).values())).toEqual(new Set(['n1']));
    for (let passed = 0; passed < STEER_BACK_MS; passed += 500) {
      log.pass(500);
      renew('n1');
    }
    expect(new Set(planAddresses(log.state).values())).toEqual(new Set(['n1', 'n2', 'n3']));

    const plan = planAddresses(log.state);
    const planned = [0, 1, 2].map((at) => plan.get(web(at).name));
    for (const [at, id] of planned.entries())
      if (id !== 'n1')
        log.run({ type: 'lease.release', name: addressLease(web(at).address), token: leaseOf(at)?.token ?? 0 });
    expect([0, 1, 2].map((at) => leaseOf(at)?.holder)).toEqual(planned);
    log.run({ type: 'steerer.leave', id: 'n3', session: 'n3-1' });
    const after = planAddresses(log.state);
    expect(
      planned.filter((id, at) => after.get(web(at).name) !== id),
      'nodes that lose an address',
    ).toEqual(['n3']);
  });

  it('moves an address to its preferred node once that node is stable', () => {
    configure(web(0, { prefer: ['n2', 'n3'] }));
    startNode('n1');
    expect(leaseOf(0)?.holder).toBe('n1');
    startNode('n2');
    expect(planAddresses(log.state).get('web-0')).toBe('n1');
    log.pass(STEER_BACK_MS);
    renew('n1');
    expect(planAddresses(log.state).get('web-0')).toBe('n2');
    const { token = 0 } = leaseOf(0) ?? {};
    log.run({ type: 'lease.release', name: addressLease(web(0).address), token, link: 'aa:bb' });
    expect(leaseOf(0)).toMatchObject({ holder: 'n2', former: { node: 'n1', link: 'aa:bb' } });
    expect(leaseOf(0)?.token).toBeGreaterThan(token);
  });

  it('grants an address to another node only after the previous lease expires', () => {
    configure(web(0, { prefer: ['n1'] }));
    startNode('n1');
    startNode('n2');
    log.run({ type: 'member.liveness', items: [{ id: 'n1', alive: false }] });
    log.pass(TTL_MS + LEASE_SLACK_MS - 1);
    log.run({ type: 'tick' });
    expect(leaseOf(0)?.holder).toBe('n1');
    log.pass(1);
    log.run({ type: 'tick' });
    expect(leaseOf(0)?.holder).toBe('n2');
  });

  it('does not return an address to a holder whose lease expired, even if it is still marked alive', () => {
    configure(web(0, { prefer: ['n1'] }));
    startNode('n1');
    startNode('n2');
    log.pass(TTL_MS + LEASE_SLACK_MS);
    log.run({ type: 'tick' });
    expect(leaseOf(0)?.holder).toBe('n2');
    expect(log.state.steerers.has('n1')).toBe(false);
  });

  it('records the reason for each address move in the audit log', () => {
    configure(web(0));
    for (const id of ['n1', 'n2', 'n3']) startNode(id);
    log.run({ type: 'drain.set', id: 'n1', force: true });
    log.run({ type: 'lease.release', name: addressLease(web(0).address), token: leaseOf(0)?.token ?? 0 });
    log.run({ type: 'drain.cancel', id: 'n1' });
    log.run({ type: 'steerer.leave', id: 'n2', session: 'n2-1' });
    log.pass(TTL_MS + LEASE_SLACK_MS);
    log.run({ type: 'tick' });
    const lines = [...log.state.audit.entries()].map(([, { target, summary }]) => `${target} ${summary}`);
    expect(lines.filter((line) => line.includes(' holds '))).toEqual([
      'n1 holds 10.0.0.100/24 (web-0): no node had it',
      'n2 holds 10.0.0.100/24 (web-0): n1 gave it back',
      'n1 holds 10.0.0.100/24 (web-0): the process of n2 ended',
      'n3 holds 10.0.0.100/24 (web-0): n1 did not renew its lease',
    ]);
  });

  it('ties an address lease to one process, so a restarted node waits until it is released', () => {
    configure(web(0));
    startNode('n1');
    const { token } = leaseOf(0) ?? {};
    startNode('n1', ['web-0'], 'n1-2');
    expect(leaseOf(0)).toMatchObject({ session: 'n1-1', token });
    log.run({ type: 'steerer.leave', id: 'n1', session: 'n1-1' });
    expect(leaseOf(0)).toMatchObject({ holder: 'n1', session: 'n1-2' });
  });

  it('moves addresses off a draining node unless no other node is ready', () => {
    configure(web(0));
    startNode('n1');
    startNode('n2');
    log.run({ type: 'drain.set', id: 'n1', force: true });
    expect(planAddresses(log.state).get('web-0')).toBe('n2');
    log.run({ type: 'member.status', id: 'n2', ready: false, reasons: ['x'] });
    expect(planAddresses(log.state).get('web-0')).toBe('n1');
  });

  it('keeps the lease when an address is renamed, and rejects duplicate addresses', () => {
    configure(web(0));
    startNode('n1', ['web-0', 'other']);
    const { token } = leaseOf(0) ?? {};
    configure({ ...web(0), name: 'other' });
    log.run({ type: 'tick' });
    expect(leaseOf(0)?.token).toBe(token);
    const document = { steering: { addresses: [web(0), { name: 'again', address: '10.0.0.100/32' }] } };
    expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: false, code: 'INVALID_CONFIG' });
  });
});

describe('address leases', () => {
  const HOUR_MS = 3_600_000;
  const steer = (steering: object) => log.run({ type: 'config.replace', document: { steering } });

  it('does not expire a lease when log time jumps after a full outage', () => {
    configure(web(0));
    startNode('n1');
    const { token } = leaseOf(0) ?? {};
    log.leap(HOUR_MS);
    expect(leaseOf(0)?.token).toBe(token);
    log.leap(TTL_MS + LEASE_SLACK_MS);
    expect(leaseOf(0)?.token).not.toBe(token);
  });

  it('applies a new leaseMs without shortening a lease that was already granted', () => {
    steer({ addresses: [web(0)] });
    startNode('n1');
    steer({ leaseMs: 20_000, addresses: [web(0)] });
    renew('n1');
    expect(leaseOf(0)?.ttlMs).toBe(20_000);
    const until = leaseFreeMs(leaseOf(0) ?? { renewedMs: 0, ttlMs: 0 });
    steer({ addresses: [web(0)] });
    log.pass(500);
    renew('n1');
    expect(leaseFreeMs(leaseOf(0) ?? { renewedMs: 0, ttlMs: 0 })).toBe(until);
    for (let passed = 0; passed < 20_000; passed += 1_000) {
      log.pass(1_000);
      renew('n1');
    }
    expect(leaseOf(0)?.ttlMs).toBe(TTL_MS);
  });

  it('ends the lease of a removed address without penalizing its holder', () => {
    configure(web(0), web(1));
    startNode('n1');
    configure(web(1));
    const [name, token] = [addressLease(web(1).address), leaseOf(1)?.token ?? 0];
    for (let passed = 0; passed < 2_000; passed += 500) {
      log.pass(500);
      log.run({ type: 'lease.renew', items: [{ name, token }] });
    }
    log.run({ type: 'tick' });
    expect(log.state.leases.size).toBe(1);
    expect(log.state.steerers.has('n1')).toBe(true);
  });
});

describe('user leases', () => {
  it('adds slack for clock drift in proportion to the lease duration', () => {
    const row = { renewedMs: 0, ttlMs: 3_600_000 };
    expect(leaseFreeMs(row) - row.ttlMs).toBeGreaterThanOrEqual(row.ttlMs / 1_000);
  });

  const take = (session: string) =>
    log.run({ type: 'lease.take', name: 'cron', holder: `job-${session}`, session, ttlMs: 2_000 });

  it('grants a lock to one holder at a time, with increasing fencing tokens', () => {
    const first = take('a');
    expect(first).toMatchObject({ ok: true, created: true });
    expect(take('b')).toMatchObject({ ok: false, code: 'CONFLICT', message: 'cron is held by job-a' });
    log.pass(1_900);
    log.run({ type: 'lease.renew', items: [{ name: 'cron', token: first.index }] });
    log.pass(1_900);
    expect(take('b')).toMatchObject({ ok: false });
    log.pass(100 + LEASE_SLACK_MS);
    const second = take('b');
    expect(second).toMatchObject({ ok: true });
    expect(log.run({ type: 'lease.renew', items: [{ name: 'cron', token: first.index }] })).toMatchObject({
      changed: false,
    });
    expect(log.run({ type: 'lease.release', name: 'cron', token: first.index })).toMatchObject({ changed: false });
    expect(log.state.leases.get('cron')?.token).toBe(second.index);
    log.run({ type: 'lease.release', name: 'cron', token: second.index });
    expect(log.state.leases.has('cron')).toBe(false);
  });

  it('rejects a user lock with the name of an address lease', () => {
    const name = addressLease('10.0.0.1/24');
    expect(log.run({ type: 'lease.take', name, holder: 'x', session: 'x', ttlMs: 2_000 })).toMatchObject({ ok: false });
  });
});
