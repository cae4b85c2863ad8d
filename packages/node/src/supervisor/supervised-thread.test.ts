/** Tests that a supervised thread restarts after a crash, stays stopped after a stop, and is terminated if it hangs. */
import { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createLogger } from '@flotilla/shared/runtime';
import { waitFor } from '@flotilla/shared/testing';
import { SupervisedThread } from './supervised-thread.ts';

const log = createLogger({ level: 'silent', nodeId: 'n1', thread: 'main' });

const CRASHES = "throw new Error('crashed')";
const EXITS_ON_MESSAGE = "const { parentPort } = require('node:worker_threads'); parentPort.once('message', () => {});";
const NEVER_ENDS = 'setInterval(() => {}, 1000)';

function supervise(codes: readonly string[], onCrash: (error: unknown) => boolean = () => true) {
  const started: string[] = [];
  const thread = new SupervisedThread({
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
async function startUntilExit(thread: SupervisedThread): Promise<void> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  thread.start();
  await new Promise((resolve) => thread.worker?.once('exit', resolve));
}

it('restarts a crashed thread', async () => {
  const { thread, started } = supervise([CRASHES, CRASHES, EXITS_ON_MESSAGE]);
  thread.start();
  await waitFor('the third start', () => started.length === 3);
  await thread.stop(1_000);
  expect(thread.worker).toBeNull();
});

it('passes the error to onCrash, and does not restart if that returns false', async () => {
  const failures: unknown[] = [];
  const { thread, started } = supervise([CRASHES], (error) => {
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

it('terminates a thread that does not exit by the deadline', async () => {
  const { thread } = supervise([NEVER_ENDS]);
  thread.start();
  await thread.stop(0);
  expect(thread.worker).toBeNull();
});

it('cancels a pending restart when the thread is stopped', async () => {
  const { thread, started } = supervise([CRASHES]);
  await startUntilExit(thread);
  expect([thread.worker, vi.getTimerCount()]).toEqual([null, 1]);
  await thread.stop(1_000);
  vi.runOnlyPendingTimers();
  expect(started).toHaveLength(1);
});

it('reports an unanswered liveness probe, unless the thread has never responded', async () => {
  const { thread } = supervise([NEVER_ENDS]);
  thread.start();
  expect([thread.probe(), thread.probe()]).toEqual([true, true]);
  thread.onProbeResponse();
  expect([thread.probe(), thread.probe()]).toEqual([true, false]);
  thread.onProbeResponse();
  expect(thread.probe()).toBe(true);
  await thread.stop(0);
  expect(thread.probe()).toBe(true);
});
