/** Tests which voters the replacement of a fenced replica waits for. */
import { EMPTY_CONF } from '@flotilla/raft';
import { expect, it } from 'vitest';
import { STOPPING_REASON } from '@flotilla/shared';
import { TestLog } from '../../state-machine/testing/log.ts';
import { awaitedNodes } from './replacement.ts';

function clusterOf(count: number) {
  const ids = Array.from({ length: count }, (_, at) => `n${at}`);
  const log = new TestLog();
  log.join(...ids);
  const voters = ids.map((id) => `${id}#1`);
  return { ids, log, awaited: () => awaitedNodes(log.state, { ...EMPTY_CONF, voters }, 'n0#1') };
}

it.each([
  // Voters, other voters that are down, whether the replacement is allowed.
  [2, 0, true],
  [3, 0, true],
  [3, 1, false],
  [4, 0, true],
  [4, 1, false],
  [5, 0, true],
  [5, 1, false],
  [7, 1, true],
  [7, 2, false],
])('decides whether to spare one of %i voters while %i others are down: %s', (count, downCount, allowed) => {
  const { ids, log, awaited } = clusterOf(count);
  const down = ids.slice(1, 1 + downCount);
  for (const id of down) log.run({ type: 'member.liveness', items: [{ id, alive: false }] });
  expect(awaited()).toEqual(allowed ? [] : down);
});

it('waits for voters that still respond, but are stopping or drained', () => {
  const { log, awaited } = clusterOf(3);
  log.run({ type: 'member.status', id: 'n1', ready: false, reasons: [STOPPING_REASON] });
  log.run({ type: 'drain.set', id: 'n2', force: true });
  expect(awaited()).toEqual(['n1', 'n2']);
});
