/** Tests that the pin broker batches proposals, waits for a leader, retries, and bounds its queue under overload. */
import { PIN_NEEDED, PIN_PROPOSAL_WORDS } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, describe, expect, it } from 'vitest';
import { PIN_BATCH_MAX, PIN_COMMANDS_MAX, PIN_QUEUE_MAX } from './limits.ts';
import { PinBroker } from './pin-broker.ts';

class Log {
  readonly slots: number[][] = [];
  skipped = 0;
  isPaused = false;
  pauseChecks = 0;
  fails = 0;
  stuck: (() => void)[] | null = null;
  readonly broker = new PinBroker({
    propose: async (items) => {
      if (this.fails-- > 0) throw new Error('no leader');
      if (this.stuck !== null) await new Promise<void>((resolve) => this.stuck?.push(resolve));
      this.slots.push(slotsOf(items));
    },
    isPaused: () => {
      this.pauseChecks += 1;
      return this.isPaused;
    },
    onSkipped: (count) => (this.skipped += count),
  });

  get committed(): number[] {
    return this.slots.flat();
  }
}

function words(slots: readonly number[]): Int32Array {
  return Int32Array.from(slots.flatMap((slot) => [1, 2, 3, 4, 5, slot]));
}

function slotsOf(items: Int32Array): number[] {
  return [...items].filter((_, at) => at % PIN_PROPOSAL_WORDS === PIN_PROPOSAL_WORDS - 1);
}

const range = (from: number, count: number): number[] => Array.from({ length: count }, (_, at) => from + at);

let log: Log;
afterEach(() => log.broker.close());

describe('PinBroker', () => {
  it('batches needed and optional pins into one command, in order', async () => {
    log = new Log();
    log.broker.offer(words([1, 2 | PIN_NEEDED]), 0);
    log.broker.offer(words([3]), 5);
    await waitFor('the command', () => log.committed.length === 3);
    expect([log.slots, log.skipped]).toEqual([[[1, 2, 3]], 5]);
  });

  it('queues pins while there is no leader and retries failed proposals', async () => {
    log = new Log();
    log.isPaused = true;
    log.fails = 2;
    log.broker.offer(words([1, 2]), 0);
    await waitFor('two attempts to flush', () => log.pauseChecks >= 2);
    expect(log.fails, 'nothing was proposed').toBe(2);
    expect(log.broker.waiting).toBe(2);
    log.isPaused = false;
    await waitFor('the command', () => log.committed.length === 2);
    expect([log.committed, log.skipped]).toEqual([[1, 2], 0]);
  });

  it('bounds the queue under overload and gives priority to needed pins', async () => {
    log = new Log();
    log.stuck = [];
    for (let from = 0; from < PIN_QUEUE_MAX; from += 1_024) log.broker.offer(words(range(from, 1_024)), 0);
    await waitFor('the maximum of commands in flight', () => log.stuck?.length === PIN_COMMANDS_MAX);
    const room = PIN_COMMANDS_MAX * PIN_BATCH_MAX;
    expect(log.broker.waiting).toBe(PIN_QUEUE_MAX - room);
    log.broker.offer(words(range(0, room)), 0);
    expect([log.skipped, log.broker.flooded]).toEqual([0, true]);
    log.broker.offer(words([7, 8 | PIN_NEEDED, 9]), 0);
    expect([log.skipped, log.broker.waiting]).toEqual([2, PIN_QUEUE_MAX + 1]);
    log.broker.offer(words(range(0, 2 * PIN_QUEUE_MAX).map((slot) => slot | PIN_NEEDED)), 0);
    expect(log.broker.waiting).toBe(2 * PIN_QUEUE_MAX);
    const held = log.stuck;
    log.stuck = null;
    for (const release of held) release();
    await waitFor('all queued pins to be committed', () => log.committed.length === 2 * PIN_QUEUE_MAX + room);
    expect(log.broker.flooded).toBe(false);
  });

  it('skips pins that are offered after the broker is closed', () => {
    log = new Log();
    log.broker.close();
    log.broker.offer(words([1]), 0);
    expect([log.skipped, log.broker.waiting]).toEqual([1, 0]);
  });
});
