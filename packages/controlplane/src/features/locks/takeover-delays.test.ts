/** Tests that a lease is not used early if the timestamps of its previous holder lagged. */
import { expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { withSlackMs } from './state/leases.ts';
import { TakeoverDelays } from './takeover-delays.ts';

const TTL_MS = 1_500;
const LAG_MS = 300;

function start(ttlMs = TTL_MS) {
  const log = new TestLog();
  const clock = { nowMs: 0 };
  const delays = new TakeoverDelays(() => clock.nowMs);
  log.machine.onApplied(({ changes }) => delays.record(changes.notices.leaseEvents ?? []));
  log.join('n1');
  const take = (holder: string) => log.run({ type: 'lease.take', name: 'job', holder, session: holder, ttlMs });
  take('first');
  return { log, clock, delays, take, lease: { name: 'job', token: log.state.leases.get('job')!.token } };
}

it.each(['pass', 'wait'] as const)('delays the next holder by the lag of the last renewal (%s)', (advance) => {
  const { log, clock, delays, take, lease } = start();
  clock.nowMs = LAG_MS;
  log.run({ type: 'lease.renew', items: [lease] });
  clock.nowMs = withSlackMs(TTL_MS);
  log[advance](withSlackMs(TTL_MS));
  expect(take('second').ok).toBe(true);
  expect(delays.remainingMs('job')).toBe(LAG_MS);
  clock.nowMs += LAG_MS;
  expect(delays.remainingMs('job')).toBe(0);
});

it('does not delay the next holder after a release', () => {
  const { log, delays, take, lease } = start();
  log.run({ type: 'lease.release', ...lease });
  expect(take('second').ok).toBe(true);
  expect(delays.remainingMs('job')).toBe(0);
});

it('does not wait for a whole lease whose expiry it has replayed', () => {
  const { log, delays } = start(60_000);
  log.wait(61_000);
  expect(delays.remainingMs('job')).toBe(2_000);
});

it('waits for a long renewal even if a later, shorter one has expired', () => {
  let clockMs = 0;
  const successor = new TakeoverDelays(() => clockMs);
  successor.record([{ type: 'renewed', name: 'web', validForMs: 1_550 }]);
  // The holder's log time has caught up by 200 ms, which the log deducts from the rest of the lease.
  clockMs = 250;
  successor.record([{ type: 'renewed', name: 'web', validForMs: 1_070 }]);
  clockMs = 1_320;
  successor.record([{ type: 'ended', name: 'web', validForMs: 1_070 }]);
  expect(successor.remainingMs('web')).toBe(230);
});
