/** A kept thread comes back after a crash, stays away after a stop, and is ended where it does not end by itself. */
import { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createLogger } from '@flotilla/shared/runtime';
import { waitFor } from '@flotilla/shared/testing';
import { KeptThread } from './kept-thread.ts';

const log = createLogger({ level: 'silent', nodeId: 'n1', thread: 'main' });

const CRASHES = "throw new Error('crashed')";
const ENDS_WHEN_TOLD = "const { parentPort } = require('node:worker_threads'); parentPort.once('message', () => {});";
const NEVER_ENDS = 'setInterval(() => {}, 1000)';

function keep(codes: readonly string[], onCrash: (error: unknown) => boolean = () => true) {
  const started: string[] = [];
  const thread = new KeptThread({
    name: 'test',
    log,
    spawn: () => {
      const code = codes[Math.min(started.length, codes.length - 1)] ?? '';
      started.push(code);
      return new Worker(code, { eval: true });
    },
    onCrash,
  });
  return { thread, started };
}

/** Starts the thread and waits for its exit, with fake timers so that a test can trigger a pending restart. */
async function startUntilExit(thread: KeptThread): Promise<void> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  thread.start();
  await new Promise((resolve) => thread.worker?.once('exit', resolve));
}

it('starts a crashed thread again', async () => {
  const { thread, started } = keep([CRASHES, CRASHES, ENDS_WHEN_TOLD]);
  thread.start();
  await waitFor('the third start', () => started.length === 3);
  await thread.stop(1_000);
  expect(thread.worker).toBeNull();
});

it('hands the failure over and does not start again where it is told not to', async () => {
  const failures: unknown[] = [];
  const { thread, started } = keep([CRASHES], (error) => {
    failures.push(error);
    return false;
  });
  await startUntilExit(thread);
  vi.runOnlyPendingTimers();
  expect(failures).toHaveLength(1);
  expect((failures[0] as Error).message).toBe('crashed');
  await thread.stop(0);
  expect(started).toHaveLength(1);
});

it('ends a thread that does not end by itself', async () => {
  const { thread } = keep([NEVER_ENDS]);
  thread.start();
  await thread.stop(0);
  expect(thread.worker).toBeNull();
});

it('does not start again what was stopped between crash and restart', async () => {
  const { thread, started } = keep([CRASHES]);
  await startUntilExit(thread);
  expect([thread.worker, vi.getTimerCount()]).toEqual([null, 1]);
  await thread.stop(1_000);
  vi.runOnlyPendingTimers();
  expect(started).toHaveLength(1);
});

it('knows when a thread owes a sign of life, except one that never gave any', async () => {
  const { thread } = keep([NEVER_ENDS]);
  thread.start();
  expect([thread.ask(), thread.ask()]).toEqual([true, true]);
  thread.answered();
  expect([thread.ask(), thread.ask()]).toEqual([true, false]);
  thread.answered();
  expect(thread.ask()).toBe(true);
  await thread.stop(0);
  expect(thread.ask()).toBe(true);
});
