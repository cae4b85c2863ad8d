/** Tests when the planner reports problems, second by second, with the real state machine. */
import type { Problem } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { Planner } from './planner.ts';
import { queueOf } from './state/outbox.ts';
import { logWith, problem, warning } from './testing/problems.ts';

const SITE = problem('site-failing:shop', { causeId: 'pool-down:api' });
const POOL = problem('pool-down:api', { causeId: 'backend-down:b1' });
const OVERLOAD = problem('pool-overloaded:api');
const BACKEND = warning('backend-down:b1');

function leader() {
  const log = logWith('hook');
  let planner = new Planner();
  let nowMs = 0;
  let seenCount = 0;
  const down = new Set<string>();
  return {
    log,
    elect: () => void (planner = new Planner()),
    down,
    /** Shows the same list for some seconds, and returns the new messages as `+begun -ended`. */
    run(seconds: number, items: readonly Problem[], isComplete = true): string[] {
      for (let second = 0; second < seconds; second++) {
        nowMs += 1_000;
        const times = { isDown: (node: string) => down.has(node), nowMs, wallMs: nowMs };
        const update = planner.plan({ items, isComplete, recorded: log.state.problems, ...times });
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
  [OVERLOAD, 10],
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
  for (let round = 0; round < 5; round++) expect([...run(8, [OVERLOAD]), ...run(25, [])]).toEqual([]);
});

it('records for the next leader what a problem waits for, without its path and without another message', () => {
  const { run, log } = leader();
  expect(run(20, [{ ...SITE, awaits: ['pool api'] }])).toEqual(['+shop']);
  expect(run(20, [{ ...SITE, awaits: ['POST /cart in pool api', 'pool api'] }])).toEqual([]);
  expect(log.state.problems.get(SITE.id)?.awaits).toEqual([expect.stringMatching(/^#\w+ in pool api$/), 'pool api']);
});

it('reports a problem that has short gaps', () => {
  const { run } = leader();
  expect(Array.from({ length: 10 }, () => [...run(6, [OVERLOAD]), ...run(3, [])]).flat()).toEqual(['+api']);
});

it('sends few messages about a problem that keeps returning', () => {
  const { run } = leader();
  const messages = Array.from({ length: 20 }, () => [...run(15, [OVERLOAD]), ...run(45, [])]).flat();
  expect(messages).toEqual(['+api', '-api', '+api']);
  expect(run(300, [])).toEqual(['-api']);
});

it('ends nothing while the list is incomplete, also under a new leader', () => {
  const { run, elect } = leader();
  expect(run(15, [OVERLOAD], false)).toEqual(['+api']);
  expect(run(100, [], false)).toEqual([]);
  elect();
  expect(run(100, [], false)).toEqual([]);
  expect(run(15, [])).toEqual([]);
  expect(run(60, [OVERLOAD])).toEqual([]);
});

it('does not end a problem that is muted, but only one that has gone', () => {
  const { run } = leader();
  expect(run(60, [SITE])).toEqual(['+shop']);
  expect([...run(600, [{ ...SITE, severity: 'planned' }]), ...run(60, [SITE])]).toEqual([]);
  expect([...run(60, [{ ...SITE, severity: 'planned' }]), ...run(30, [])]).toEqual(['-shop']);
});

it('does not end the problem of a node while that node is down', () => {
  const { run, down } = leader();
  expect(run(60, [warning('disk-full:n2')])).toEqual(['+n2']);
  down.add('n2');
  expect(run(600, [])).toEqual([]);
  down.clear();
  expect(run(30, [])).toEqual(['-n2']);
});

it('stores the problems of a message in the order of feature level 9, which does not know later codes', () => {
  const { run, log } = leader();
  run(
    15,
    ['site-failing:a', 'no-quorum:b', 'node-unreachable:d', 'address-unreachable:c'].map((id) => problem(id)),
  );
  expect(queueOf(log.state, 'hook')[0]?.problems.map(({ subject }) => subject)).toEqual(['c', 'd', 'b', 'a']);
});

it('reports each time that a warning becomes critical, but not the reverse', () => {
  const { run } = leader();
  const eased = { ...OVERLOAD, severity: 'warning' } as const;
  expect(run(40, [eased])).toEqual(['+api']);
  expect([...run(3, [OVERLOAD]), ...run(30, [eased])]).toEqual([]);
  expect(run(15, [OVERLOAD])).toEqual(['+api']);
  expect(run(30, [eased])).toEqual([]);
  expect(run(15, [OVERLOAD])).toEqual(['+api']);
});

it('puts a cause and its effects into one message, although they begin and end at different times', () => {
  const { run } = leader();
  const other = warning('disk-full:n1');
  // A dead pool is a warning until the traffic shows that its site fails.
  expect([...run(1, [BACKEND]), ...run(18, [{ ...POOL, severity: 'warning' }, BACKEND])]).toEqual([]);
  expect(run(12, [SITE, POOL, BACKEND])).toEqual(['+shop +api +b1']);
  expect(run(35, [SITE, POOL, BACKEND, other])).toEqual(['+n1']);
  // The site is listed until it has served enough requests, and meanwhile has no cause.
  const recovering = { ...SITE, causeId: null };
  expect([...run(22, [recovering, other]), ...run(60, [other])]).toEqual(['-shop -api -b1']);
});

it('reports the end of a cause although its effect stays', () => {
  const { run } = leader();
  expect(run(30, [SITE, POOL])).toEqual(['+shop +api']);
  expect(run(45, [{ ...SITE, causeId: null }])).toEqual(['-api']);
});

it('puts unrelated problems that begin together into one message', () => {
  const { run } = leader();
  expect([...run(3, [OVERLOAD]), ...run(60, [OVERLOAD, warning('node-down:n2')])]).toEqual(['+api +n2']);
});

it('reports a critical problem although warnings fill the table, and bounds the message', () => {
  const { run, log } = leader();
  const many = Array.from({ length: 1_000 }, (_, at) => warning(`backend-down:b${at}`, { summary: 'x'.repeat(5_000) }));
  expect(run(40, many)).toHaveLength(1);
  expect(queueOf(log.state, 'hook')[0]).toMatchObject({ problems: { length: 30 }, omittedCount: 170 });
  expect(run(15, [problem('pool-overloaded:db'), ...many])).toEqual(['+db']);
});

it('does not report that clients no longer give up while their site fails', () => {
  const { run } = leader();
  const leaving = warning('clients-giving-up:shop');
  expect(run(60, [leaving])).toEqual(['+shop']);
  expect(run(100, [SITE])).toEqual(['+shop']);
  expect(run(100, [leaving])).toEqual(['-shop']);
  expect(run(100, [])).toEqual(['-shop']);
});
