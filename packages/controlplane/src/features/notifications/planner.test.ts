/** Tests when the planner reports problems, second by second, with the real state machine. */
import type { Problem } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { Planner } from './planner.ts';
import { queueOf } from './state/outbox.ts';
import { logWith, problem, warning } from './testing/problems.ts';

const SITE = problem('site-failing:shop', { causeId: 'pool-down:api' });
const POOL = problem('pool-down:api', { causeId: 'backend-down:b1' });
const BACKEND = warning('backend-down:b1');

function leader() {
  const log = logWith('hook');
  let planner = new Planner();
  let nowMs = 0;
  let seenCount = 0;
  return {
    log,
    elect: () => void (planner = new Planner()),
    /** Shows the same list for some seconds, and returns the new messages as `+begun -ended`. */
    run(seconds: number, items: readonly Problem[], isComplete = true): string[] {
      for (let second = 0; second < seconds; second++) {
        nowMs += 1_000;
        const update = planner.plan({ items, isComplete, recorded: log.state.problems, nowMs, wallMs: nowMs });
        if (update !== null) log.run({ type: 'cluster.problems', ...update });
      }
      const messages = queueOf(log.state, 'hook').slice(seenCount);
      seenCount += messages.length;
      return messages.map(({ problems, ended }) =>
        [...problems.map(({ subject }) => `+${subject}`), ...ended.map(({ subject }) => `-${subject}`)].join(' '),
      );
    },
  };
}

it.each([
  [POOL, 10],
  [BACKEND, 30],
])('reports a problem once after its delay, and its end after 20 s (%#)', (item, seconds) => {
  const { run } = leader();
  expect(run(seconds, [item])).toEqual([]);
  expect(run(1, [item])).toEqual([`+${item.subject}`]);
  expect(run(100, [item])).toEqual([]);
  expect(run(20, [])).toEqual([]);
  expect(run(100, [])).toEqual([`-${item.subject}`]);
});

it('reports neither planned work nor short problems that are far apart', () => {
  const { run } = leader();
  expect(run(100, [problem('node-drained:n1', { severity: 'planned' })])).toEqual([]);
  for (let round = 0; round < 5; round++) expect([...run(8, [POOL]), ...run(25, [])]).toEqual([]);
});

it('reports a problem that has short gaps', () => {
  const { run } = leader();
  expect(Array.from({ length: 10 }, () => [...run(6, [POOL]), ...run(3, [])]).flat()).toEqual(['+api']);
});

it('sends few messages about a problem that keeps returning', () => {
  const { run } = leader();
  const messages = Array.from({ length: 20 }, () => [...run(15, [POOL]), ...run(45, [])]).flat();
  expect(messages).toEqual(['+api', '-api', '+api']);
  expect(run(300, [])).toEqual(['-api']);
});

it('ends nothing while the list is incomplete, also under a new leader', () => {
  const { run, elect } = leader();
  expect(run(15, [POOL], false)).toEqual(['+api']);
  expect(run(100, [], false)).toEqual([]);
  elect();
  expect(run(100, [], false)).toEqual([]);
  expect(run(15, [])).toEqual([]);
  expect(run(60, [POOL])).toEqual([]);
});

it('reports each time that a warning becomes critical, but not the reverse', () => {
  const { run } = leader();
  const eased = { ...POOL, severity: 'warning' } as const;
  expect(run(40, [eased])).toEqual(['+api']);
  expect([...run(3, [POOL]), ...run(30, [eased])]).toEqual([]);
  expect(run(15, [POOL])).toEqual(['+api']);
  expect(run(30, [eased])).toEqual([]);
  expect(run(15, [POOL])).toEqual(['+api']);
});

it('puts a cause and its effects into one message, although they begin and end at different times', () => {
  const { run } = leader();
  const other = warning('disk-full:n1');
  expect([...run(10, [BACKEND, other]), ...run(7, [POOL, BACKEND, other])]).toEqual([]);
  expect(run(5, [SITE, POOL, BACKEND, other])).toEqual(['+shop +api +b1']);
  expect(run(30, [SITE, POOL, BACKEND, other])).toEqual(['+n1']);
  expect([...run(12, [SITE, other]), ...run(60, [other])]).toEqual(['-shop -api -b1']);
});

it('puts unrelated problems that begin together into one message', () => {
  const { run } = leader();
  expect([...run(3, [POOL]), ...run(60, [POOL, warning('node-down:n2')])]).toEqual(['+api +n2']);
});

it('reports a critical problem although warnings fill the table, and bounds the message', () => {
  const { run, log } = leader();
  const many = Array.from({ length: 1_000 }, (_, at) => warning(`backend-down:b${at}`, { summary: 'x'.repeat(5_000) }));
  expect(run(40, many)).toHaveLength(1);
  expect(queueOf(log.state, 'hook')[0]).toMatchObject({ problems: { length: 30 }, omittedCount: 170 });
  expect(run(15, [problem('pool-down:db'), ...many])).toEqual(['+db']);
});
