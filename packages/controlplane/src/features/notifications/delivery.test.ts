/** Tests the queues and the courier with the real planner and state machine, in virtual time. */
import { setImmediate as immediate } from 'node:timers/promises';
import { rounds } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { TestLog } from '../../state-machine/testing/log.ts';
import { Courier } from './courier.ts';
import { Planner } from './planner.ts';
import type { SendResult } from './send.ts';
import { MESSAGE_KEPT_MS, QUEUE_MAX_COUNT } from './state/limits.ts';
import { queueOf } from './state/outbox.ts';
import type { Message } from './state/tables.ts';
import { documentWith, logWith, problem, warning } from './testing/problems.ts';

type Send = (webhook: string, message: Message) => Promise<SendResult>;

function courierOf(log: TestLog, send: Send, commits = () => true): Courier {
  return new Courier({
    next: (webhook) => queueOf(log.state, webhook)[0],
    send,
    async report(report) {
      if (!commits()) throw new Error('no quorum');
      log.run({ type: 'cluster.delivery', ...report });
    },
    onError: () => undefined,
    nowMs: () => log.nowMs,
  });
}

async function deliver(log: TestLog, courier: Courier, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    courier.run(log.state.webhooks.sortedKeys());
    await immediate();
    log.pass(1_000);
  }
}

const begin = (log: TestLog, subject: string) =>
  log.run({ type: 'cluster.problems', lasting: [problem(`pool-down:${subject}`)], ended: [] });

it('backs off up to a minute, follows Retry-After, and records a webhook that keeps failing', async () => {
  const log = logWith('dead', 'busy');
  begin(log, 'api');
  const startMs = log.nowMs;
  const seconds: Record<string, number[]> = { dead: [], busy: [] };
  const courier = courierOf(log, async (webhook) => {
    seconds[webhook]!.push((log.nowMs - startMs) / 1_000);
    return webhook === 'dead' ? { error: 'status 500' } : { error: 'status 429', retryAfterMs: 90_000 };
  });
  await deliver(log, courier, 3);
  expect(log.state.webhooks.get('dead')?.error).toBeNull();
  await deliver(log, courier, 190);
  expect(seconds).toEqual({ dead: [0, 1, 3, 7, 15, 31, 63, 123, 183], busy: [0, 90, 180] });
  expect(log.state.webhooks.get('dead')?.error).toBe('status 500');
});

it('delivers to one webhook while another hangs', async () => {
  const log = logWith('hung', 'live');
  for (const subject of ['a', 'b']) begin(log, subject);
  const attempts: string[] = [];
  const courier = courierOf(log, (webhook, { problems }) => {
    attempts.push(`${webhook} ${problems[0]?.subject}`);
    return webhook === 'hung' ? new Promise(() => undefined) : Promise.resolve({ error: null });
  });
  await deliver(log, courier, 5);
  expect(attempts).toEqual(['hung a', 'live a', 'live b']);
});

it('drops a rejected message, and then sends the problems that still last', async () => {
  const log = logWith('hook');
  for (const subject of ['a', 'b']) begin(log, subject);
  const rejectedId = queueOf(log.state, 'hook')[0]?.id;
  const accepted: Message[] = [];
  const courier = courierOf(log, async (_webhook, message) => {
    if (message.id === rejectedId) return { error: 'status 400', isRejected: true };
    accepted.push(message);
    return { error: null };
  });
  await deliver(log, courier, 15);
  expect(accepted).toMatchObject([
    { problems: [{ subject: 'b' }], droppedCount: 0 },
    { problems: [{ subject: 'a' }, { subject: 'b' }], droppedCount: 1 },
  ]);
  expect(log.state.webhooks.get('hook')).toEqual({ error: null, droppedCount: 0 });
});

it('bounds a queue in length and age, and counts what it drops', () => {
  const log = logWith('hook');
  for (let at = 0; at < QUEUE_MAX_COUNT + 2; at++) begin(log, `p${at}`);
  expect(queueOf(log.state, 'hook')).toHaveLength(QUEUE_MAX_COUNT);
  expect(queueOf(log.state, 'hook')[0]?.problems[0]?.subject).toBe('p2');
  log.leap(MESSAGE_KEPT_MS);
  log.wait(QUEUE_MAX_COUNT * 1_000);
  expect(log.state.outbox.size).toBe(0);
  expect(log.state.webhooks.get('hook')?.droppedCount).toBe(QUEUE_MAX_COUNT + 2);
});

it('gives a new webhook the problems that last, and forgets the queue of a removed one', () => {
  const log = logWith('old');
  begin(log, 'api');
  log.run({ type: 'config.replace', document: documentWith('new') });
  log.wait(3_000);
  expect([...log.state.outbox.entries()].map(([, row]) => row)).toMatchObject([
    { pending: ['new'], message: { problems: [{ subject: 'api' }] } },
  ]);
  expect(log.state.webhooks.sortedKeys()).toEqual(['new']);
});

const PROBLEMS = [
  problem('pool-down:a'),
  problem('site-failing:b', { causeId: 'pool-down:a' }),
  warning('node-down:c'),
];
const WEBHOOKS = ['one', 'two'];
const CALM = { isComplete: true, isNewLeader: false, isDown: false, lost: 'nothing' } as const;

const phase = fc.record({
  seconds: fc.integer({ min: 1, max: 45 }),
  items: fc.subarray(PROBLEMS),
  isComplete: fc.constantFrom(true, true, false),
  isNewLeader: fc.boolean(),
  isDown: fc.constantFrom(false, false, true),
  lost: fc.constantFrom('nothing', 'proposals', 'reports', 'responses'),
});

it('loses no message and keeps their order through failures and new leaders, and repeats one only with its id', async () => {
  const seen = { duplicates: 0, ends: 0, inherited: 0 };
  const property = fc.asyncProperty(fc.array(phase, { minLength: 6, maxLength: 12 }), async (phases) => {
    const log = logWith(...WEBHOOKS);
    const committed = new Map<string, Message>();
    const received = new Map(WEBHOOKS.map((name) => [name, [] as Message[]]));
    let now: (typeof phases)[number];
    const send: Send = async (webhook, message) => {
      if (now.isDown && webhook === 'one') return { error: 'connection refused' };
      received.get(webhook)!.push(message);
      return { error: now.lost === 'responses' ? 'connection reset' : null };
    };
    const elect = () => ({ planner: new Planner(), courier: courierOf(log, send, () => now.lost !== 'reports') });
    let leader = elect();
    const last = { ...CALM, items: phases.at(-1)!.items, seconds: 450 };
    for (now of [...phases, last]) {
      if (now.isNewLeader) leader = elect();
      if (now.isNewLeader && log.state.outbox.size > 0) seen.inherited++;
      for (let second = 0; second < now.seconds; second++) {
        const times = { isDown: () => false, nowMs: log.nowMs, wallMs: 0 };
        const update = leader.planner.plan({ ...now, recorded: log.state.problems, ...times });
        if (update !== null && now.lost !== 'proposals') log.run({ type: 'cluster.problems', ...update });
        for (const [id, { message }] of log.state.outbox.entries()) committed.set(id, message);
        if (log.state.outbox.size > 0) await deliver(log, leader.courier, 1);
        else log.pass(1_000);
      }
    }
    for (const messages of received.values()) {
      const distinct = messages.filter((message, at) => JSON.stringify(message) !== JSON.stringify(messages[at - 1]));
      expect(distinct).toEqual([...committed.values()]);
      seen.duplicates += messages.length - distinct.length;
      // Begins and ends alternate, and leave the receiver with the true list.
      const open = new Set<string>();
      for (const { problems, ended } of distinct) {
        for (const { id } of ended) expect(open.delete(id)).toBe(true);
        for (const { id } of problems) expect(open.size + 1).toBe(open.add(id).size);
        seen.ends += ended.length;
      }
      expect(open).toEqual(new Set(last.items.map(({ id }) => id)));
    }
  });
  await fc.assert(property, { numRuns: rounds(60, 1_000) });
  for (const count of Object.values(seen)) expect(count).toBeGreaterThan(0);
});
