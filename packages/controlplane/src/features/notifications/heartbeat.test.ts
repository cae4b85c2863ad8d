/** Tests when heartbeats are sent, and which node sends for the leader. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { Heartbeat } from './heartbeat.ts';
import { Relay } from './relay.ts';
import type { Sender } from './sender.ts';
import { createMessage } from './state/outbox.ts';
import { logWith } from './testing/problems.ts';

it('calls a heartbeat each minute while all is well, and reports one that keeps failing', async () => {
  let [nowMs, callsCount] = [0, 0];
  let error: string | null = null;
  const heartbeat = new Heartbeat(
    () => Promise.resolve((callsCount++, { error })),
    () => nowMs,
  );
  const callsIn = async (seconds: number, isWell: boolean): Promise<number> => {
    callsCount = 0;
    for (const endMs = nowMs + seconds * 1_000; nowMs < endMs; nowMs += 1_000) {
      heartbeat.run(['alive'], () => isWell);
      await nextTurn();
    }
    return callsCount;
  };
  expect([await callsIn(180, true), await callsIn(600, false), await callsIn(1, true)]).toEqual([3, 0, 1]);
  expect(heartbeat.findings()).toEqual([]);
  error = 'status 404';
  await callsIn(90, true);
  expect(heartbeat.findings()).toMatchObject([{ summary: 'heartbeat alive is failing: status 404' }]);
});

it('passes the delivery to the next node after each failure, and stays with the one that succeeds', async () => {
  const log = logWith('hook');
  log.join('n2', 'n3', 'n4');
  const senders: string[] = [];
  const sendFrom = (node: string) => {
    if (node === 'n2') return Promise.reject(new Error('an older version lacks the route'));
    senders.push(node);
    return Promise.resolve({ error: node === 'n4' ? null : 'host unreachable' });
  };
  const host = { state: log.state, nodeId: 'n1' } as ClusterHost;
  const relay = new Relay(host, { send: () => sendFrom('n1') } as unknown as Sender, sendFrom);
  for (let attempt = 0; attempt < 5; attempt++) await relay.send('hook', createMessage('m', 0, {}));
  expect(senders).toEqual(['n1', 'n1', 'n3', 'n4', 'n4']);
});
