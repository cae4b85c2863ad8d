/** Tests the fencing tokens of addresses that one log entry grants together, and those after a restore. */
import { expect, it } from 'vitest';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { leaseView } from '../keep-alive/view.ts';

const addresses = Array.from({ length: 8 }, (_, at) => ({ name: `a${at}`, address: `10.0.0.${at + 1}/24` }));

function grantAll(log: TestLog, session: string): number[] {
  const can = addresses.map(({ name }) => name);
  log.run({ type: 'steerer.report', id: 'n1', session, can, reasons: [], secretHash: 'aa' });
  return [...log.state.leases.entries()].map(([, { token }]) => token);
}

function configured(level: number): TestLog {
  const log = new TestLog(level);
  log.join('n1');
  log.run({ type: 'config.replace', document: { steering: { addresses } } });
  return log;
}

it('gives every lease its own token, which is higher than all earlier ones', () => {
  const log = configured(5);
  const first = grantAll(log, 'first');
  log.run({ type: 'steerer.leave', id: 'n1', session: 'first' });
  const tokens = [...first, ...grantAll(log, 'second')];
  expect(new Set(tokens).size).toBe(2 * addresses.length);
  expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
});

it('uses no keep-alives for leases that got a shared token before an upgrade', () => {
  const log = configured(4);
  expect(new Set(grantAll(log, 'first')).size).toBe(1);
  log.announce('n1', 5);
  expect(log.run({ type: 'features.raise', level: 5 })).toMatchObject({ changed: true });
  expect(log.state.leases.size).toBe(addresses.length);
  expect(leaseView(log.state, { nodeId: 'n1', raftVoters: ['n1#1'], isCaughtUp: true, own: [] }).leases).toEqual([]);
});

it.each([4, 5, 7])('continues above the tokens of a lost cluster at level %i, even if the clock goes back', (level) => {
  const lost = configured(level);
  grantAll(lost, 'first');
  lost.run({ type: 'steerer.leave', id: 'n1', session: 'first' });
  let highest = Math.max(...grantAll(lost, 'second'));
  const restored = configured(level);
  for (const nowMs of [Date.UTC(2026, 0), 0]) {
    restored.machine.prepareNewCluster(nowMs);
    const tokens = grantAll(restored, 'restored');
    expect(tokens).toHaveLength(addresses.length);
    expect(Math.min(...tokens)).toBeGreaterThan(highest);
    highest = Math.max(...tokens);
    restored.run({ type: 'steerer.leave', id: 'n1', session: 'restored' });
  }
});
