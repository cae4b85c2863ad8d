/** Tests which leases a voter reports as lost. */
import { expect, it } from 'vitest';
import { ClusterStateMachine } from '../../../state-machine/index.ts';
import { Table } from '../../../state/table.ts';
import { leaseView } from './view.ts';
import { Voter } from './voter.ts';

it.each([0, 179_000_000_000_000])('tells an ended lease from a future one with a token offset of %i', (offset) => {
  const { state } = new ClusterStateMachine();
  const tokenOffsets = new Table<{ readonly offset: number }>('tokenOffsets');
  tokenOffsets.set('cluster', { offset });
  const local = { nodeId: 'n1', raftVoters: [], isCaughtUp: true, own: [] };
  const voter = new Voter('n1', 0, { propose: () => undefined });
  voter.update(leaseView({ ...state, tokenOffsets, meta: { ...state.meta, index: 10 } }, local), 0);

  const ack = voter.acknowledge({ type: 'keep-alive', from: 'n2', sentMs: 1, tokens: [offset + 10, offset + 11] }, 1);

  expect(ack.lost).toEqual([offset + 10]);
});
