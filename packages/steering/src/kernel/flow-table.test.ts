/** Tests which entry wins when two nodes have a flow for the same client address and port. */
import { expect, it } from 'vitest';
import { BUCKETS_COUNT } from './limits.ts';
import { decodeFlowTable, encodeFlowTable, flowKey, flowUpdates, isNewer, LIFE_PARTS } from './flow-table.ts';

const fresh = { slot: 1, life: LIFE_PARTS };

it('replaces a slightly older flow only if it has a different backend', () => {
  expect(isNewer(fresh, { slot: 2, life: LIFE_PARTS - 100 })).toBe(true);
  expect(isNewer(fresh, { slot: 1, life: LIFE_PARTS - 100 })).toBe(false);
});

it('keeps a local flow that is more recent than the one from a peer', () => {
  expect(isNewer({ slot: 2, life: LIFE_PARTS - 100 }, fresh)).toBe(false);
});

const [WILDCARD, FIRST, SECOND] = [flowKey(1, 2, 0), flowKey(1, 2, 3), flowKey(1, 2, 0xffff_fffe)];
const older = { slot: 2, life: 100 };
const both = new Map([
  [FIRST, fresh],
  [SECOND, older],
]);

it('decodes the flows that it has encoded, and rejects a table without their destinations', () => {
  const table = new Int32Array(BUCKETS_COUNT);
  const encoded = encodeFlowTable(
    { fresh: table, previous: table, wasBySource: false, unchangedMs: 0, followedMs: 0 },
    both,
  );
  expect(decodeFlowTable(encoded)?.flows).toEqual(both);
  expect(decodeFlowTable({ ...encoded, destinations: undefined })).toBeNull();
  expect(decodeFlowTable({ ...encoded, destinations: 'AAAA' })).toBeNull();
});

it('replaces older flows with a wildcard only if no flow of that client port has its backend', () => {
  const received = new Map([[WILDCARD, fresh]]);
  expect(flowUpdates(received, both)).toEqual(received);
  expect(flowUpdates(received, new Map([[SECOND, older]]))).toEqual(new Map([...received, [SECOND, fresh]]));
});
