/** Tests a node without a quorum whose peer has a certificate of another CA, as after a rotation that the node has missed. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestAuthority } from '@flotilla/raft/testing';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import type { Member } from '../../node/member.ts';
import { OutageReporter } from './outage-reporter.ts';
import type { Sender } from './sender.ts';
import { logWith, problem } from './testing/problems.ts';

it.each([
  ['nothing if that peer has a quorum', false, 0],
  ['the lost quorum if that peer has none either', true, 1],
])('reports %s', async (_name, stale, expectedCount) => {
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
