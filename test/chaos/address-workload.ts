/**
 * Keeps long streams open through a virtual address while a fault begins and ends, and counts moves and broken streams.
 * The cluster runs on a LAN of network namespaces, so this needs root.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { holdStreams, streamAgent } from '../harness/lan.ts';
import { SeededRandom } from '../harness/random.ts';
import type { AddressFault } from './address-faults.ts';

const ADDRESS = '10.77.0.100';
const PORT = 9000;
const STREAMS_COUNT = 10;
/** Twice the default, because the nodes share one machine. */
const LEASE_MS = 3_000;
/** A recovery can do its harm after the node is ready again. */
const AFTERMATH_MS = 2_000;
const MOVED_WITHIN_MS = 60_000;

export interface AddressResult {
  readonly name: string;
  readonly moves: number;
  readonly streams: number;
  readonly broken: number;
  readonly longestGapMs: number;
  /** Empty unless the fault has caused more harm than it may. */
  readonly violations: readonly string[];
}

export class AddressWorkload {
  readonly cluster: Cluster;
  readonly #random: SeededRandom;

  private constructor(cluster: Cluster, seed: number) {
    this.cluster = cluster;
    this.#random = new SeededRandom(seed);
  }

  static async open(seed: number, store: 'raft' | 'etcd' = 'raft'): Promise<AddressWorkload> {
    await using resources = new AsyncDisposableStack();
    const options = { network: 'lan', addresses: [ADDRESS], machines: ['b1'], faults: 'slow-disks', store } as const;
    const cluster = resources.use(await Cluster.prepare(options));
    await once(streamAgent(cluster.lan.machine('b1'), ['serve', String(PORT)]), 'message');
    const workload = new AddressWorkload(cluster, seed);
    await cluster.start(workload.#document([]));
    resources.move();
    return workload;
  }

  async inject({ name, run, movesMaxCount, mayBreak = false }: AddressFault): Promise<AddressResult> {
    const { cluster } = this;
    const { watch } = cluster;
    const holder = cluster.node(await watch.holder(ADDRESS));
    const [eventsCount, overlapsCount] = [watch.events.length, watch.overlaps.length];
    const end = await holdStreams(cluster.lan.machine('client'), { host: ADDRESS, port: PORT, count: STREAMS_COUNT });
    const hasMoved = (): boolean => watch.holders(ADDRESS).some((id) => id !== holder.id);
    await run({
      cluster,
      random: this.#random,
      holder,
      other: this.#random.pick(cluster.nodes.filter((node) => node !== holder)),
      configure: (prefer, othersCount) => cluster.configure(this.#document(prefer, othersCount)),
      moved: () => waitFor(`the address to leave ${holder.id}`, hasMoved, { timeoutMs: MOVED_WITHIN_MS }),
    });
    await cluster.settled();
    await sleep(AFTERMATH_MS);
    const { opened: streams, broken: reasons, longestGapMs } = await end();
    const events = watch.events.slice(eventsCount);
    const moves = events.filter((event) => event.includes(' +')).length;
    const broken = Object.values(reasons).reduce((sum, count) => sum + count, 0);
    const violations = [
      ...(streams < STREAMS_COUNT ? [`only ${streams} of ${STREAMS_COUNT} streams opened`] : []),
      ...(broken > 0 && !mayBreak ? [`streams broke: ${JSON.stringify(reasons)}`] : []),
      ...(moves > movesMaxCount ? [`${moves} moves instead of at most ${movesMaxCount}: ${events.join(', ')}`] : []),
      ...watch.overlaps
        .slice(overlapsCount)
        .map(({ machines, ms }) => `${machines.join(' and ')} both held it for ${ms} ms`),
    ];
    return { name, moves, streams, broken, longestGapMs, violations };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]();
  }

  #document(prefer: readonly string[], othersCount = 0): object {
    const others = Array.from({ length: othersCount }, (_, at) => ({
      name: `a${at}`,
      address: `10.77.0.${101 + at}/24`,
    }));
    const backends = [{ id: 'b1', address: `${this.cluster.lan.machine('b1').address}:${PORT}` }];
    return {
      steering: { leaseMs: LEASE_MS, addresses: [{ name: 'web', address: `${ADDRESS}/24`, prefer }, ...others] },
      listeners: [{ name: 'streams', port: PORT, protocol: 'tcp', routes: [{ pool: 'streams' }] }],
      pools: [{ name: 'streams', health: { protocol: 'tcp' }, backends }],
    };
  }
}
