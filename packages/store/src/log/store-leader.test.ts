/** Tests how `StoreLeader` reacts when the local Raft node rejects entries. */
import { expect, it } from 'vitest';
import { type Recovered, silentLogger, STORE_REPLICA } from '@flotilla/raft';
import type { Message } from '@flotilla/raft/internals';
import { waitFor } from '@flotilla/shared/testing';
import { MemoryDatabase } from '../testing/memory-store.ts';
import { membershipOf } from './records.ts';
import { Retention } from './retention.ts';
import { createLog } from './snapshots.ts';
import { StoreLeader } from './store-leader.ts';

it('resends the log from the hinted index after the node rejects an append', async () => {
  const store = new MemoryDatabase().client();
  const own = { cluster: 'c', name: 'test', replica: 'n1#1' };
  await createLog(store, { ...own, snapshot: null, chunks: async function* () {} });
  const recovered: Recovered = {
    identity: { clusterId: 'c', replica: 'n1#1', format: 1, createdMs: 0 },
    reserved: null,
    initialConf: membershipOf(['n1#1']),
    hard: { term: 0, vote: null, commit: 0 },
    snapshot: null,
    firstIndex: 1,
    entries: [],
    faults: [],
  };
  const leader = new StoreLeader({
    store,
    replica: 'n1#1',
    clusterId: 'c',
    clusterName: 'test',
    recovered,
    logger: silentLogger,
    seed: null,
    retention: new Retention(),
    onHead: () => undefined,
    onChange: () => undefined,
  });
  const delivered: Message[] = [];
  const onMessage = (_from: string, message: Message): void => {
    if (message.type === 'append') delivered.push(message);
  };
  const ignore = (): void => undefined;
  await leader.start({ onMessage, onLinkUp: ignore, onLinkDown: ignore, onSnapshot: () => Promise.resolve() });
  await waitFor('the first entry', () => delivered.length === 1);
  const refusal = { rejected: true, index: 0, hintIndex: 0, hintTerm: 0, digestIndex: 0, digest: '' };
  leader.send(STORE_REPLICA, { type: 'append-response', term: 4, ...refusal });
  await waitFor('the entry to be resent', () => delivered.length === 2);
  expect(delivered[1]).toMatchObject({ prevIndex: 0, term: 4 });
  await leader.close();
});
