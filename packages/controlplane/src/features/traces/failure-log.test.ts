/** Tests the search in the log of failed requests. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { FailureLog, FailureLogs } from './failure-log.ts';
import { FAILURES_KEPT_COUNT } from './limits.ts';

const LINE = { listener: 'web', client: '10.0.0.1', requestId: 'a', status: 502, reason: '', outcome: 'server-error' };

it.each([
  ['shop.test', 'Shop.Test:8080', true],
  ['SHOP.test:8080', 'shop.test:8080', true],
  ['[fd00::1]', '[fd00::1]:443', true],
  ['shop.test:80', 'shop.test:8080', false],
  ['shop.test', 'shop.test.example', false],
  ['shop.test', undefined, false],
])('compares the filter %s with the host %s, ignoring case and an unspecified port', (wanted, host, isMatch) => {
  const log = new FailureLog('n1');
  log.add(host === undefined ? LINE : { ...LINE, host });
  expect(log.find({ host: wanted }, 1)).toHaveLength(Number(isMatch));
});

it('reports its start, and the time of its oldest request once it has replaced one', async () => {
  const log = new FailureLog('n1');
  const started = log.since;
  await waitFor('the clock to advance', () => new Date().toISOString() > started);
  for (let at = 0; at < FAILURES_KEPT_COUNT; at++) log.add(LINE);
  expect(log.since).toBe(started);
  log.add(LINE);
  expect(log.since).toBe(log.find({}, FAILURES_KEPT_COUNT).at(-1)?.time);
});

it('finds a request by the ID of its response, even after a flood of failed connections and retried attempts', () => {
  const logs = new FailureLogs('n1');
  logs.add({ ...LINE, method: 'GET', responseRequestId: 'theirs' });
  for (let at = 0; at <= FAILURES_KEPT_COUNT; at++) {
    logs.add({ ...LINE, status: 0 });
    logs.add({ ...LINE, method: 'GET', retried: true });
  }
  expect(logs.requests.find({ requestId: 'theirs' }, 9)).toHaveLength(1);
  expect([logs.requests, logs.connections, logs.retried].map((log) => log.find({}, Infinity).length)).toEqual([
    1, 2_000, 2_000,
  ]);
});

it('finds a failure from the start of a period up to, but not including, its end', () => {
  const log = new FailureLog('n1');
  log.add(LINE);
  const ms = Date.parse(log.find({}, 1)[0]!.time);
  const periods = [{ sinceMs: ms, untilMs: ms + 1 }, { sinceMs: ms + 1 }, { untilMs: ms }];
  expect(periods.map((period) => log.find(period, 1).length)).toEqual([1, 0, 0]);
});
