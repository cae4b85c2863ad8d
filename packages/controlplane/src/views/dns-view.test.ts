/** What DNS answers with, from the replicated state: who is in, who is not, and when the serial grows. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { featureLevel } from '../limits.ts';
import { ClusterStateMachine } from '../state-machine.ts';
import { readConfig } from '../state/index.ts';
import { step, WORLD } from '../state/testing/arbitrary.ts';
import { TEST_PINS_MAX_COUNT, type TestCommand, TestLog } from '../state/testing/log.ts';
import { answersChanges, dnsNameOf, dnsView } from './dns-view.ts';

const ROUNDS_COUNT = 60;
const RECORDS = [
  { name: 'www', nodes: true },
  { name: 'api', pool: 'api' },
];

function setZone(log: TestLog, more: object = {}): void {
  const dns = { zones: [{ name: 'LB.example.com.', ttlSeconds: 30, records: RECORDS, ...more }] };
  const document = { ...readConfig(log.state), steering: { dns } };
  expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
}

const announce = (id: string, address: string): TestCommand => ({
  type: 'member.announce',
  id,
  replica: `${id}#1`,
  raft: 'r',
  api: 'a',
  version: '1',
  featureLevel,
  publicAddresses: [address],
});

function cluster(): TestLog {
  const log = new TestLog();
  for (const command of WORLD) log.run(command);
  for (const [at, id] of ['n1', 'n2', 'n3'].entries()) log.run(announce(id, `192.0.2.${at + 1}`));
  setZone(log);
  return log;
}

function available(log: TestLog, set: string): string[] {
  return (dnsView(log.state)?.sets[set] ?? []).flatMap(({ id, available: isIn }) => (isIn ? [id] : []));
}

describe('answers', () => {
  it('have ready nodes only, and all of them where none is ready', () => {
    const log = cluster();
    expect(available(log, 'nodes')).toEqual(['n1', 'n2', 'n3']);
    log.run({ type: 'drain.set', id: 'n2', force: true });
    expect(available(log, 'nodes')).toEqual(['n1', 'n3']);
    log.run({ type: 'member.liveness', items: [{ id: 'n1', alive: false }] });
    expect(available(log, 'nodes')).toEqual(['n3']);
    log.run({ type: 'member.status', id: 'n3', ready: false, reasons: [] });
    expect(available(log, 'nodes')).toEqual(['n1', 'n2', 'n3']);
  });

  it('never have backends that are disabled', () => {
    const log = cluster();
    log.run({ type: 'backend.set', pool: 'api', id: 'b1', state: 'maintenance' });
    log.run({ type: 'backend.set', pool: 'api', id: 'b2', weight: 0 });
    expect(available(log, 'pool api')).toEqual(['b3']);
    log.run({ type: 'backend.set', pool: 'api', id: 'b3', weight: 0 });
    expect(available(log, 'pool api')).toEqual([]);
  });

  it('have a name for each node as a name server', () => {
    const [first] = dnsView(cluster().state)?.zones ?? [];
    expect(first).toMatchObject({ name: 'lb.example.com', contact: 'hostmaster@lb.example.com' });
    expect(first?.nameServers[0]).toBe('n1.ns.lb.example.com');
  });
});

it('the serial is that of the answers, however entries come together', () => {
  const property = fc.property(fc.array(step, { minLength: 1, maxLength: 25 }), (steps) => {
    const log = cluster();
    const seen = new Map<number, string>();
    let last = 0;
    for (const { command, waitMs } of steps) {
      log.pass(waitMs);
      log.run(command);
      const view = dnsView(log.state);
      if (view === null) continue;
      const { serial } = view;
      const text = JSON.stringify(view);
      expect(seen.get(serial) ?? text).toBe(text);
      expect(serial).toBeGreaterThanOrEqual(last);
      seen.set(serial, text);
      last = serial;
    }
    const other = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
    other.apply(log.entries);
    expect(other.digest()).toBe(log.machine.digest());
  });
  fc.assert(property, { numRuns: ROUNDS_COUNT });
});

describe('a drain', () => {
  const propagationMs = (log: TestLog): number | undefined => log.state.drains.get('n1')?.propagationMs;

  it('waits until resolvers have forgotten the node, unless it is forced not to', () => {
    const log = cluster();
    log.run({ type: 'drain.set', id: 'n1', propagationMs: 100 });
    expect(propagationMs(log)).toBe(35_000);
    log.run({ type: 'drain.set', id: 'n1', propagationMs: 60_000 });
    expect(propagationMs(log)).toBe(60_000);
    log.run({ type: 'drain.set', id: 'n1', propagationMs: 100, force: true });
    log.run({ type: 'drain.set', id: 'n1', reason: 'still' });
    expect(propagationMs(log)).toBe(100);
  });

  it('does not wait for names that have no nodes', () => {
    const log = cluster();
    setZone(log, { records: [{ name: 'api', pool: 'api' }] });
    log.run({ type: 'drain.set', id: 'n1' });
    expect(propagationMs(log)).toBe(3_000);
  });
});

it('tells which names have gained or lost what, and nothing of records that are new', () => {
  const log = cluster();
  setZone(log, { records: [...RECORDS, { name: '@', nodes: true }] });
  const before = dnsView(log.state)!;
  expect(answersChanges({}, before)).toEqual([]);
  log.run({ type: 'drain.set', id: 'n2', force: true });
  const after = dnsView(log.state)!;
  const names = ['www.lb.example.com', 'lb.example.com'];
  expect(answersChanges(before.sets, after)).toEqual([{ names, added: [], removed: ['n2'] }]);
  expect(answersChanges(after.sets, before)).toEqual([{ names, added: ['n2'], removed: [] }]);
});

it.each([
  ['WWW.lb.test.', 'www.lb.test'],
  ['a.b.lb.test', '*.lb.test'],
  ['a.www.lb.test', undefined],
  ['eu.lb.test', undefined],
  ['example.org', undefined],
  ['', undefined],
])('finds the record for "%s"', (host, found) => {
  const names = ['www.lb.test', '*.lb.test', 'api.eu.lb.test'].map((name) => ({ name, answers: [], missing: [] }));
  expect(dnsNameOf(names, host)?.name).toBe(found);
});
