/** Tests when the leader runs probes, and when their results are a problem. */
import type { ProbeOutcome, Problem } from '@flotilla/shared';
import { expect, it } from 'vitest';
import type { ProbePlan } from '../apps/index.ts';
import { RUNNING_APPS_MAX_COUNT } from './limits.ts';
import { Schedule } from './schedule.ts';

const RECORDED = { id: 'probe-failing:shop.test', severity: 'critical', summary: 'It fails.' } as Problem;
const PLAN = { id: 'a', site: 'shop.test', host: 'shop.test', probe: { path: '/reset/Xy12?key=abc' } } as ProbePlan;
const plan = () => ({ routes: [], pools: new Set<string>(), probes: [PLAN] });

function leaderWith(recorded: Problem[] = []) {
  let nowMs = 1;
  let result: ProbeOutcome['result'] = 'passed';
  const pools: (string | null)[] = [];
  const recoveries: string[] = [];
  const schedule = new Schedule({
    plan,
    onRecovery: (app) => recoveries.push(app),
    run(_app, pool) {
      pools.push(pool);
      return Promise.resolve([{ id: 'a', result, detail: 'status 500', pool: 'shop' } as ProbeOutcome]);
    },
    recorded: () => recorded,
    nowMs: () => nowMs,
  });
  /** Lets the probe get this result for some seconds. Returns the severity of the problem then, if there is one. */
  async function after(seconds: number, next: typeof result, eachRound = (): void => undefined) {
    result = next;
    for (let round = 0; round < seconds; round++, nowMs += 1_000) {
      eachRound();
      schedule.advance(['shop'], '1');
      await Promise.resolve();
    }
    return schedule.findings().map(({ severity = 'critical' }) => severity)[0];
  }
  return { schedule, after, pools, recoveries };
}

it('reports a probe that has failed for 30 s without the IDs of its path, until it passes', async () => {
  const { schedule, after } = leaderWith();
  expect([await after(30, 'failed'), await after(1, 'failed')]).toEqual([undefined, 'critical']);
  expect(schedule.findings()).toMatchObject([
    { subject: 'shop.test', summary: 'The probe GET shop.test/reset/* of app shop fails: status 500' },
  ]);
  expect([await after(60, 'unsent'), await after(5, 'passed')]).toEqual(['critical', undefined]);
});

it.each(['passed', 'paused'] as const)('counts the time afresh after a probe has %s', async (result) => {
  const { after } = leaderWith();
  await after(25, 'failed');
  await after(5, result);
  expect(await after(40, 'failed')).toBeUndefined();
});

it('does not report two failures between which no node could send the probe', async () => {
  const { after } = leaderWith();
  await after(1, 'failed');
  await after(60, 'unsent');
  expect(await after(5, 'failed')).toBeUndefined();
});

it('only warns of a probe that cannot be sent', async () => {
  expect(await leaderWith().after(60, 'invalid')).toBe('warning');
});

it("keeps the previous leader's problem until the probe passes", async () => {
  const { after } = leaderWith([RECORDED]);
  expect([await after(20, 'unsent'), await after(20, 'failed')]).toEqual(['critical', 'critical']);
  expect([await after(5, 'passed'), await after(20, 'failed')]).toEqual([undefined, undefined]);
});

it('reports a repair once, and only if the probes had failed, also under the previous leader', async () => {
  const [{ after, recoveries }, successor] = [leaderWith(), leaderWith([RECORDED])];
  for (const result of ['passed', 'failed', 'paused'] as const) await after(20, result);
  expect(recoveries).toEqual([]);
  await Promise.all([after(60, 'passed'), successor.after(60, 'passed')]);
  expect([recoveries, successor.recoveries]).toEqual([['shop'], ['shop']]);
});

it('runs probes more often, and on the new pool, only while a guard asks for it', async () => {
  const { schedule, after, pools } = leaderWith();
  await after(7, 'passed', () => schedule.hurry('shop', 'next'));
  await after(30, 'passed');
  expect(pools).toEqual([null, 'next', 'next', 'next', null, null]);
});

it('runs a bounded number of apps at a time', () => {
  const started: string[] = [];
  const run = (app: string) => new Promise<never>(() => started.push(app));
  const schedule = new Schedule({ plan, run, recorded: () => [], onRecovery: () => undefined, nowMs: () => 1 });
  const names = Array.from({ length: 100 }, (_, at) => `app-${at}`);
  for (const version of ['1', '2']) schedule.advance(names, version);
  expect(started).toEqual(names.slice(0, RUNNING_APPS_MAX_COUNT));
});
