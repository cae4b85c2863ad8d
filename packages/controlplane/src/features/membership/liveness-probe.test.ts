/** Tests which voters the check before a drain or removal counts on. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { EMPTY_CONF } from '@flotilla/raft';
import { nodeHttp } from '@flotilla/shared/runtime';
import { expect, it } from 'vitest';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { Peers } from '../../rpc/peers.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { assertSafeDrain, pollLiveness } from './liveness-probe.ts';
import { remove } from './membership.ts';

/** Lets n1 check the drain of n2, while the log still lists all three nodes as ready. */
async function checkDrain(ownReasons: string[], peerReasons: string[]): Promise<void> {
  const body = JSON.stringify({ ready: peerReasons.length === 0, reasons: peerReasons });
  await using server = nodeHttp.createServer((_request, response) => response.end(body));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const others = [{ id: 'n3', api: `127.0.0.1:${(server.address() as AddressInfo).port}` }];
  const peers = new Peers(
    () => others,
    () => null,
  );
  const poll = await pollLiveness(peers, { id: 'n1', ready: ownReasons.length === 0, reasons: ownReasons });
  peers.close();
  const members = new Map(['n1', 'n2', 'n3'].map((id) => [id, { id, alive: true, ready: true }]));
  const state = { ...new TestLog().state, members };
  assertSafeDrain({ state, status: () => ({ conf: { learners: [] } }) } as unknown as ClusterHost, 'n2', poll);
}

it('counts the vote of a node that is not ready, unless it is stopping', async () => {
  await expect(checkDrain([], ['not caught up with the cluster yet'])).resolves.toBeUndefined();
  await expect(checkDrain([], ['stopping'])).rejects.toThrow('1 of 3');
  await expect(checkDrain(['stopping'], [])).rejects.toThrow('1 of 3');
});

it('refuses to remove a voter if the remaining quorum needs a stopping one', async () => {
  const ids = ['n1', 'n2', 'n3'];
  const state = { ...new TestLog().state, members: new Map(ids.map((id) => [id, { id, alive: true }])) };
  const conf = { ...EMPTY_CONF, voters: ids.map((id) => `${id}#1`) };
  const host = { state, status: () => ({ conf }), assertNotRemoved: () => undefined } as unknown as ClusterHost;
  const poll = { present: new Set(ids), ready: new Set(ids), stopping: new Set(['n3']) };
  const options = { force: false, pollLiveness: () => Promise.resolve(poll), by: { author: '', source: '' } };
  await expect(remove(host, 'n2', options)).rejects.toThrow('only 1 of 2 voters');
});
