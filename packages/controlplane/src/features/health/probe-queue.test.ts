/** Checks that never end must not keep the checks of other pools from starting. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { ProbeQueue } from './probe-queue.ts';

const OPEN_MAX_COUNT = 256;

function queueOf(silentCount: number): { queue: ProbeQueue<string>; started: string[]; clear: () => void } {
  const started: string[] = [];
  const queue = new ProbeQueue<string>((item) => void started.push(item), OPEN_MAX_COUNT);
  const items = Array.from({ length: silentCount }, (_, at) => `silent ${at}`);
  for (const item of items) queue.add('silent', item);
  return { queue, started, clear: () => items.forEach((item) => queue.remove('silent', item)) };
}

it('lets pools take turns', () => {
  const { queue, started, clear } = queueOf(3_000);
  queue.add('other', 'other');
  queue.run();
  expect(started.slice(0, 3)).toEqual(['silent 0', 'other', 'silent 1']);
  clear();
});

it('keeps sockets free for other pools', async () => {
  const { queue, started, clear } = queueOf(3_000);
  queue.run();
  await waitFor('the large pool to use its share', () => started.length >= OPEN_MAX_COUNT / 2);
  for (let round = 0; round < 20; round++) {
    queue.add('other', `other ${round}`);
    await waitFor('the check of the other pool', () => started.includes(`other ${round}`));
    queue.finished('other');
  }
  expect(started).toHaveLength(OPEN_MAX_COUNT / 2 + 20);
  clear();
});
