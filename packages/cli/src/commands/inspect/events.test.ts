/** Tests the lines of `flotilla events`, and what it says about gaps in the record. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { localTime } from '../../output/index.ts';
import { runInThread } from '../../testing/index.ts';
import { serve } from '../../testing/stub-api.ts';

it('prints events, the durations of problems, authors, and what the record lacks', async () => {
  const [time, later] = ['2026-01-31T09:00:00.000Z', '2026-01-31T09:12:00.000Z'];
  const problem = { time, kind: 'problem', severity: 'critical', summary: 'Pool api is down.' };
  const journal = {
    live: true,
    items: [
      { time, kind: 'change', severity: 'info', summary: 'changed pool api', author: 'admin@alice' },
      { ...problem, endedAt: later },
      { ...problem, isOngoing: true },
      problem,
    ],
    coverage: Object.entries({ cluster: time, pools: time, checks: later }).map(([topic, since]) => ({ topic, since })),
    nodes: [{ id: 'n3', error: 'the node is down' }],
  };
  const server = await serve((_, response) => response.end(JSON.stringify(journal)));
  const run = (since: string) => runInThread({ args: ['events', '--since', since, '--server', server], env: {} });
  const { stdout, stderr } = await run('2026-01-31');
  expect(stdout.replaceAll(`${localTime(time)}  `, '').split('\n')).toEqual([
    'change    changed pool api (by admin@alice)',
    'critical  Pool api is down (lasted 12 min)',
    'critical  Pool api is down (ongoing)',
    'critical  Pool api is down (its end was not recorded)',
    '',
  ]);
  expect(stderr.split('\n')).toEqual([
    `the record reaches back only to ${localTime(time)}`,
    `the record of health checks reaches back only to ${localTime(later)}`,
    'missing the record of n3: the node is down',
    '',
  ]);
  expect((await run(later)).stderr).not.toContain('reaches back');
});

it.each([
  ['UTC', '2026-01-31T01:00:00Z'],
  ['Asia/Kolkata', '2026-01-31T06:30:00+05:30'],
  ['America/St_Johns', '2026-01-30T21:30:00-03:30'],
])('shows a time in the zone %s with its offset', (zone, text) => {
  vi.stubEnv('TZ', zone);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(localTime('2026-01-31T01:00:00Z')).toBe(text);
});
