/** Tests that a thread can change its niceness without affecting other threads. */
import { once } from 'node:events';
import { getPriority } from 'node:os';
import { Worker } from 'node:worker_threads';
import { expect, it } from 'vitest';
import { skipWithout } from '../testing/index.ts';

/** Worker code that reports its resulting niceness: field 19 of stat, which is the 17th field after the name. */
const CODE = `
  const { readFileSync } = require('node:fs');
  const { parentPort, workerData } = require('node:worker_threads');
  import(workerData.module).then(({ setThreadNiceness }) => {
    setThreadNiceness(workerData.niceness);
    const stat = readFileSync('/proc/thread-self/stat', 'utf8');
    parentPort.postMessage(Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[16]));
  });`;

it('sets the niceness of the calling thread only', async (context) => {
  skipWithout(context, 'Linux');
  const before = getPriority();
  // Lowering the priority needs no privileges.
  const niceness = before + 1;
  const module = new URL('./thread-priority.ts', import.meta.url).href;
  const worker = new Worker(CODE, { eval: true, workerData: { module, niceness } });
  const [found] = (await once(worker, 'message')) as [number];
  expect(found).toBe(niceness);
  expect(getPriority()).toBe(before);
  await worker.terminate();
});
