/** The nodes in front of a simulated site, each with the real policy of its proxy threads. */
import { ModelHealth } from '@flotilla/controlplane/testing';
import {
  affinitySpec,
  backendSpec,
  type ModelClient,
  ModelThread,
  poolSpec,
  seededRandom,
} from '@flotilla/dataplane/testing';
import {
  allocateConditions,
  allocateQuotas,
  type BackendEvent,
  ConditionTable,
  openQuotas,
  type PoolSpec,
  type Quotas,
} from '@flotilla/shared';
import type { Agenda } from '../agenda.ts';
import type { Server } from './server.ts';
import type { Site } from './site.ts';

const THREAD_TICK_MS = 20;
const CHECK_JITTER_RATIO = 0.1;
const CHECK = { type: 'page', workMs: 1, needsWorker: true, status: 200 } as const;
const SERVERS_MAX_COUNT = 64;
const CONDITIONS_BYTES = allocateConditions(SERVERS_MAX_COUNT).byteLength;
const QUOTAS_BYTES = allocateQuotas().byteLength;

/** Shared memory does not trigger a garbage collection, so thousands of runs would fill the machine. */
const unshared = (bytes: number): SharedArrayBuffer => new ArrayBuffer(bytes) as unknown as SharedArrayBuffer;

/** `onRelease` replaces the notifications. A real wait would never end in virtual time, and would keep its run in memory. */
function simulatedQuotas(): Quotas {
  const quotas = openQuotas(unshared(QUOTAS_BYTES));
  quotas.connections.released = () => new Promise(() => {});
  return quotas;
}

export class SimulatedCluster {
  readonly events: BackendEvent[] = [];
  readonly #agenda: Agenda;
  readonly #pool: PoolSpec;
  readonly #nodes: ModelThread[][];
  readonly #tables: ConditionTable[] = [];

  constructor(agenda: Agenda, site: Site, seed: number) {
    this.#agenda = agenda;
    const backends = site.servers.map((_, slot) => backendSpec(`b${slot}`, { slot }));
    const affinity = site.hasSessions ? affinitySpec() : null;
    this.#pool = poolSpec('app', { adaptive: true, backends, affinity, ...site.pool });
    this.#nodes = Array.from({ length: site.nodes }, (_, node) => this.#startNode(site.threads, seed * 100 + node));
  }

  /** A connection always leads to the same thread. Returns a function with which the client leaves. */
  request(connection: number, client: ModelClient): () => void {
    const threads = this.#nodes[connection % this.#nodes.length] as ModelThread[];
    return (threads[Math.floor(connection / this.#nodes.length) % threads.length] as ModelThread).request(client);
  }

  /** Lets every node check every server from now on. */
  startChecks(servers: readonly Server[], random: () => number): void {
    const agenda = this.#agenda;
    const { health } = this.#pool;
    const model = new ModelHealth({ ...this.#pool, health: { ...health, protocol: 'http' } }, this.#tables);
    const downSlots = new Set<number>();
    const check = (node: number, slot: number): void => {
      let isOver = false;
      const settle = (ok: boolean): void => {
        if (isOver) return;
        isOver = true;
        const { verdict, pauseMs } = model.record({ node, slot, ok, nowMs: agenda.nowMs });
        if (verdict === 'down' && !downSlots.has(slot)) {
          downSlots.add(slot);
          this.noteVerdict('down', slot);
        } else if (verdict === 'up' && downSlots.delete(slot)) this.noteVerdict('up', slot);
        agenda.after(pauseMs * (1 + (2 * random() - 1) * CHECK_JITTER_RATIO), () => check(node, slot));
      };
      servers[slot]!.serve(CHECK, () => settle(true));
      agenda.after(health.timeoutMs, () => settle(false));
    };
    for (const node of this.#nodes.keys())
      for (const slot of servers.keys()) agenda.after(random() * health.intervalMs, () => check(node, slot));
  }

  /** Tells the nodes that a backend has just come up, or gone down. */
  noteVerdict(verdict: 'up' | 'down', slot = 0): void {
    const { id, weight, state } = this.#pool.backends[slot]!;
    for (const thread of this.#nodes.flat())
      thread.update({ pool: 'app', id, weight, state, verdict, upSinceMs: this.#agenda.nowMs });
  }

  #startNode(threadsCount: number, seed: number): ModelThread[] {
    const [agenda, pool] = [this.#agenda, this.#pool];
    const random = seededRandom(seed);
    const shared = {
      table: new ConditionTable(unshared(CONDITIONS_BYTES)),
      inFlight: new Int32Array(pool.backends.length),
      quotas: simulatedQuotas(),
      onRelease: (): void => threads.forEach((thread) => thread.serve()),
      report: (event: BackendEvent): void => void this.events.push(event),
    };
    this.#tables.push(shared.table);
    const threads: ModelThread[] = Array.from({ length: threadsCount }, () => {
      const thread = new ModelThread({ ...shared, pool, nowMs: () => agenda.nowMs, random });
      agenda.after(random() * THREAD_TICK_MS, () => agenda.every(THREAD_TICK_MS, () => thread.tick()));
      return thread;
    });
    return threads;
  }
}
