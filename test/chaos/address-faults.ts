/** The faults of a cluster with a virtual address, and the harm that each may cause. Every fault ends by itself. */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import type { Cluster, ClusterNode } from '../harness/cluster.ts';
import type { SeededRandom } from '../harness/random.ts';

export interface AddressContext {
  readonly cluster: Cluster;
  readonly random: SeededRandom;
  /** The node that holds the address when the fault begins. */
  readonly holder: ClusterNode;
  readonly other: ClusterNode;
  /** Sets the preferred nodes of the address, and the number of further addresses. */
  readonly configure: (prefer: readonly string[], othersCount?: number) => Promise<void>;
  /** Waits until another node than `holder` has the address. */
  readonly moved: () => Promise<unknown>;
}

export interface AddressFault {
  readonly name: string;
  readonly movesMaxCount: number;
  /** Set if the holder fails without handing over, so that its connections are lost. */
  readonly mayBreak?: boolean;
  readonly needsSlowDisks?: boolean;
  readonly run: (context: AddressContext) => Promise<void>;
}

const STALLS_COUNT = 3;
const OTHER_ADDRESSES_COUNT = 6;
const SHORT_MS = [500, 2_500] as const;
const LONG_MS = [4_000, 7_000] as const;

async function stall({ cluster, random, holder, moved }: AddressContext): Promise<void> {
  cluster.faults.hangDisk(holder.id, true);
  await moved();
  await waitFor(`${holder.id} to be unready`, async () => !(await holder.isReady()));
  await sleep(random.integer(...SHORT_MS));
  cluster.faults.hangDisk(holder.id, false);
  await holder.waitReady();
}

async function slowDown({ cluster, random }: AddressContext, ids: readonly string[], delayMs: number): Promise<void> {
  for (const id of ids) cluster.faults.slowDisk(id, delayMs);
  await sleep(random.integer(...LONG_MS));
  for (const id of ids) cluster.faults.slowDisk(id, 0);
}

/** Returns a fault that lasts until the address has moved. */
function loseHolder(name: string, set: (context: AddressContext, isOn: boolean) => unknown): AddressFault {
  const run = async (context: AddressContext): Promise<void> => {
    await set(context, true);
    await context.moved();
    await set(context, false);
  };
  return { name, movesMaxCount: 1, mayBreak: true, run };
}

export const STALL: AddressFault = { name: "holder's disk stalls", movesMaxCount: 1, needsSlowDisks: true, run: stall };

export const ADDRESS_FAULTS: readonly AddressFault[] = [
  STALL,
  {
    name: "preferred holder's disk stalls repeatedly",
    movesMaxCount: 1,
    needsSlowDisks: true,
    async run(context) {
      await context.configure([context.holder.id]);
      for (let count = 0; count < STALLS_COUNT; count++) {
        await stall(context);
        await sleep(context.random.integer(...LONG_MS));
      }
      await context.configure([]);
    },
  },
  {
    name: "holder's disk is slow",
    movesMaxCount: 1,
    needsSlowDisks: true,
    run: (context) => slowDown(context, [context.holder.id], context.random.pick([300, 1_500, 3_000])),
  },
  {
    name: 'all disks are slow',
    movesMaxCount: 0,
    needsSlowDisks: true,
    run: (context) => slowDown(context, context.cluster.ids, 1_500),
  },
  {
    name: 'holder drained and undrained',
    movesMaxCount: 1,
    async run({ cluster, holder, moved }) {
      const path = `/v1/members/${holder.id}/drain`;
      // The drain must not reach the phase that closes connections.
      await cluster.request('PUT', path, { propagationMs: 600_000 });
      await moved();
      await cluster.request('DELETE', path);
    },
  },
  {
    name: 'other addresses added and removed',
    movesMaxCount: 1,
    async run({ configure, random }) {
      for (let count = OTHER_ADDRESSES_COUNT; count >= 0; count -= 2) {
        await configure([], count);
        await sleep(random.integer(...SHORT_MS));
      }
    },
  },
  {
    name: 'another node killed',
    movesMaxCount: 0,
    async run({ other, random }) {
      await other.process.end('SIGKILL');
      await sleep(random.integer(...SHORT_MS));
      other.process.start();
    },
  },
  loseHolder('holder killed', ({ holder: { process } }, isOn) => (isOn ? process.end('SIGKILL') : process.start())),
  loseHolder('holder paused', ({ cluster, holder }, isOn) =>
    cluster.lan.signalAll(holder.id, isOn ? 'SIGSTOP' : 'SIGCONT'),
  ),
  loseHolder('holder unplugged', ({ cluster, holder }, isOn) => cluster.lan.plug(holder.id, !isOn)),
];
