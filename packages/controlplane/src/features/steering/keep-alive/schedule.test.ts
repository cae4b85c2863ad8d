/** Tests how many renewals a holder writes to the log. */
import { expect, it } from 'vitest';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { isLogRenewalDue, loggedAfterStoreMs, logRenewalEveryMs } from './schedule.ts';

it.each([
  [5, 4],
  [10, 2],
  [50, 1],
])('lets each of %i holders renew in the log %i times a second, and four times without keep-alives', (count, rate) => {
  const log = new TestLog();
  log.isChecked = false;
  const ids = Array.from({ length: count }, (_, at) => `n${at}`);
  log.join(...ids);
  const addresses = ids.map((name, at) => ({ name, address: `10.0.0.${100 + at}/24` }));
  log.run({ type: 'config.replace', document: { steering: { addresses } } });
  for (const id of ids) log.run({ type: 'steerer.report', id, session: id, can: [id], reasons: [], secretHash: 'aa' });
  const items = [...log.state.leases.entries()].map(([name, { token }]) => ({ name, token, epoch: 0 }));
  log.run({ type: 'lease.terms', terms: { voters: ['n0#1'], ackCount: 1, ttlMs: 1_500, limitMs: 0 }, items });
  const renewals = (ageMs: number): number => {
    const timesMs = [0];
    for (let nowMs = 250; nowMs < 1_000; nowMs += 250) {
      const last = { proposedMs: timesMs.at(-1)!, keptAliveMs: nowMs - ageMs };
      if (isLogRenewalDue(last, 250, nowMs, logRenewalEveryMs(log.state))) timesMs.push(nowMs);
    }
    return timesMs.length;
  };
  expect([renewals(250), renewals(Infinity)]).toEqual([rate, 4]);
});

it('counts a renewal that was stored but not applied only if the lease cannot have reached its limit', () => {
  expect(loggedAfterStoreMs(1_000, 2_000, 2_010)).toBe(2_000);
  expect(loggedAfterStoreMs(1_000, 2_000, 31_000)).toBe(1_000);
  expect(loggedAfterStoreMs(-Infinity, 2_000, 2_010)).toBe(-Infinity);
});
