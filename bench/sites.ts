/**
 * Measures how soon a dead site has left the DNS answers of all nodes of the other sites, with checks every second.
 *
 *   ./scripts/with-node node bench/sites.ts [--rounds 10]
 *
 * The site is the primary of a failover name. A time runs from just before the failure until the last of the four
 * other nodes answers with the next site. Needs root, `nft` and `unbound`.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { NODES, Sites } from '../test/harness/sites.ts';
import { median } from './harness/testbed.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '10' } } });
const INTERVAL_MS = 1_000;
const POLL_MS = 20;
const VICTIM = 'nyc1';
const OTHERS = NODES.filter((node) => node !== VICTIM);

const sites = await Sites.prepare({ intervalMs: INTERVAL_MS, failbackMs: 0 });
const FAILURES: Record<string, () => unknown> = {
  'power off': () => sites.powerOff(VICTIM),
  'kill -9': () => sites.node(VICTIM).process.end('SIGKILL'),
  SIGSTOP: () => sites.lan.signalAll(VICTIM, 'SIGSTOP'),
};

async function timeToLeaveMs(fail: () => unknown): Promise<number> {
  await sites.restore();
  // The failure must hit a random phase of the checks.
  await sleep(INTERVAL_MS * (2 + Math.random()));
  const startMs = performance.now();
  await fail();
  const hasLeft = async (node: string): Promise<boolean> => (await sites.answer(node, 'db')) === 'fra';
  await Promise.all(OTHERS.map((node) => waitFor(`${node} to fail over`, () => hasLeft(node), { everyMs: POLL_MS })));
  const elapsedMs = performance.now() - startMs;
  for (const node of OTHERS)
    if ((await sites.answer(node, 'www')) !== 'fra sgp') throw new Error(`${node} still has the site in a name`);
  sites.lan.signalAll(VICTIM, 'SIGCONT');
  return elapsedMs;
}

try {
  for (const [title, fail] of Object.entries(FAILURES)) {
    const timesMs: number[] = [];
    while (timesMs.length < Number(values.rounds)) timesMs.push(await timeToLeaveMs(fail));
    console.log(`${title}: median ${median(timesMs).toFixed(0)} ms, maximum ${Math.max(...timesMs).toFixed(0)} ms`);
  }
} finally {
  await sites[Symbol.asyncDispose]();
}
