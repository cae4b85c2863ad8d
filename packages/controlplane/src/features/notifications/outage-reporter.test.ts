/** Tests what nodes without a quorum report if they cannot trust their peers, or cannot reach the webhook. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { TestAuthority } from '@flotilla/raft/testing';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import type { Member } from '../../node/member.ts';
import { OutageReporter } from './outage-reporter.ts';
import { Planner } from './planner.ts';
import type { Sender } from './sender.ts';
import { queueOf } from './state/outbox.ts';
import { logWith, problem } from './testing/problems.ts';

it.each([
  ['nothing if that peer has a quorum', false, 0],
  ['the lost quorum if that peer has none either', true, 1],
])('after a rotation of the CA that it has missed, reports %s', async (_name, stale, expectedCount) => {
  const { cert, key } = await (await TestAuthority.create()).issue('n2');
  const old = await (await TestAuthority.create()).issue('n1');
  let pollsCount = 0;
  const server = createServer({ cert, key }, (_request, response) => {
    pollsCount++;
    response.end(JSON.stringify({ stale }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const dataDir = mkdtempSync(join(tmpdir(), 'flotilla-outage-'));
  const member = {
    opened: true,
    options: { settings: { dataDir }, log: console, tls: () => ({ ca: [String(old.ca)] }) },
    host: { nodeId: 'n1', state: logWith('pager').state },
    work: { condition: 'cut-off' },
    conditions: () => ({}),
    service: () => ({ list: () => ({ items: [problem('no-quorum:cluster')] }) }),
    peerApis: () => [{ id: 'n2', api: `127.0.0.1:${(server.address() as AddressInfo).port}` }],
    peers: { view: () => ({ reachable: false }) },
  };
  let [nowMs, sentCount] = [0, 0];
  const send = () => {
    sentCount++;
    return Promise.resolve({ error: null });
  };
  const reporter = new OutageReporter(
    member as unknown as Member,
    { send } as unknown as Sender,
    () => undefined,
    () => nowMs,
  );
  onTestFinished(async () => {
    reporter.close();
    server.close().closeAllConnections();
    await reporter.saved();
    rmSync(dataDir, { recursive: true });
  });
  await reporter.load();
  // A second poll shows that the first has been read.
  await waitFor('two polls', () => (reporter.check(), pollsCount >= 2));

  for (let round = 0; round < 30; round++, nowMs += 1_000) reporter.check();
  await reporter.courier.settled();
  expect(sentCount).toBe(expectedCount);
});

it('sends one message and one end after an outage of the network, in which no node could send its own', async () => {
  const log = logWith('pager');
  const work = { condition: 'cut-off' };
  let [nowMs, acceptedCount] = [0, 0];
  const send = () => {
    if (work.condition === 'working') acceptedCount++;
    return Promise.resolve({ error: work.condition === 'working' ? null : 'no route to host' });
  };
  const reporters = ['n1', 'n2', 'n3'].map((nodeId) => {
    const dataDir = mkdtempSync(join(tmpdir(), 'flotilla-outage-'));
    const member = {
      opened: true,
      options: { settings: { dataDir }, log: { warn: () => undefined } },
      host: { nodeId, state: log.state, proposeOwn: (draft: never) => Promise.resolve(log.run(draft)) },
      work,
      conditions: () => ({}),
      service: () => ({ list: () => ({ items: [problem('no-quorum:cluster')] }) }),
      peerApis: () => [],
    };
    const reporter = new OutageReporter(
      member as unknown as Member,
      { send } as unknown as Sender,
      () => undefined,
      () => nowMs,
    );
    onTestFinished(async () => {
      reporter.close();
      await reporter.saved();
      rmSync(dataDir, { recursive: true });
    });
    return reporter;
  });
  await Promise.all(reporters.map((reporter) => reporter.load()));
  const planner = new Planner();
  for (; nowMs < 200_000; nowMs += 1_000) {
    if (nowMs === 60_000) work.condition = 'working';
    for (const reporter of reporters) reporter.check();
    await setImmediate();
    const known = { items: [], isComplete: true, recorded: log.state.problems, isDown: () => false };
    const update = planner.plan({ ...known, nowMs, wallMs: nowMs });
    if (update !== null) log.run({ type: 'cluster.problems', ...update });
  }
  expect(acceptedCount).toBe(0);
  expect(queueOf(log.state, 'pager')).toMatchObject([
    { problems: [{ code: 'no-quorum' }], ended: [] },
    { problems: [], ended: [{ code: 'no-quorum' }] },
  ]);
});
