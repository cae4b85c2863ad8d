/** Tests that hanging health checks of one pool do not block those of other pools. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { ProbeQueue } from './probe-queue.ts';

const OPEN_MAX_COUNT = 256;

function queueOf(hangingCount: number): { queue: ProbeQueue<string>; started: string[]; clear: () => void } {
  const started: string[] = [];
  const queue = new ProbeQueue<string>((item) => void started.push(item), OPEN_MAX_COUNT);
  const items = Array.from({ length: hangingCount }, (_, at) => `hanging ${at}`);
  for (const item of items) queue.add('hanging', item);
  return { queue, started, clear: () => items.forEach((item) => queue.remove('hanging', item)) };
}

it('starts the checks of different pools in round-robin order', () => {
  const { queue, started, clear } = queueOf(3_000);
  queue.add('other', 'other');
  queue.run();
  expect(started.slice(0, 3)).toEqual(['hanging 0', 'other', 'hanging 1']);
  clear();
});

it('reserves sockets for other pools when the checks of one pool hang', async () => {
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
