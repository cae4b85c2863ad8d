/**
 * Runs traffic, sticky sessions and writes against a cluster while faults are injected, monitors leadership and
 * digests, and totals the results. A row of the report is the difference between two such totals.
 */
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, targetsOf, WITH_FAULTS } from '../harness/cluster.ts';
import { SeededRandom } from '../harness/random.ts';
import { Traffic } from '../harness/traffic.ts';
import { Ledger } from './ledger.ts';
import type { RoutingContext } from './routing-faults.ts';
import { Sessions } from './sessions.ts';
import { ClusterMonitor } from './monitor.ts';
import type { WriteCounts } from './write-audit.ts';

const SESSIONS_COUNT = 30;
const SESSION_PAUSE_MS = 150;
/** The pause grows with the cluster, so that the total load on the machine stays the same. */
const TRAFFIC_PAUSE_PER_NODE_MS = 5;
const RECOVERED_WITHIN_MS = 60_000;

export interface Totals extends WriteCounts {
  readonly sent: number;
  readonly failed: number;
  readonly wrong: number;
  /** Requests that were aborted because the node or backend that handled them was killed. */
  readonly withProcess: number;
  readonly sessionRequests: number;
  readonly strayed: number;
  readonly leaderlessMs: number;
  readonly terms: number;
  readonly compared: number;
  readonly divergences: number;
}

export const MUST_BE_ZERO = [
  'failed',
  'wrong',
  'lost',
  'unverified',
  'strayed',
  'divergences',
] as const satisfies (keyof Totals)[];

export class Workload {
  readonly context: RoutingContext;
  readonly #cluster: Cluster;
  readonly #traffic: Traffic;
  readonly #sessions: Sessions;
  readonly #ledger: Ledger;
  readonly #monitor: ClusterMonitor;
  readonly #misrouted: string[] = [];

  private constructor(cluster: Cluster, seed: number) {
    this.#cluster = cluster;
    const { nodes } = cluster;
    const targets = targetsOf(nodes);
    const down = new Set<string>();
    const downCounts = new Map<string, number>();
    const backendsDown = new Set<string>();
    let kills = 0;
    this.#traffic = new Traffic({ targets, pauseMs: TRAFFIC_PAUSE_PER_NODE_MS * nodes.length }).start();
    this.#sessions = new Sessions({
      targets,
      count: SESSIONS_COUNT,
      pauseMs: SESSION_PAUSE_MS,
      isDown: (id) => down.has(id),
      downCount: (id) => downCounts.get(id) ?? 0,
      isBackendDown: (id) => backendsDown.has(id),
      killCount: () => kills,
    }).start();
    this.#ledger = new Ledger(cluster).start();
    this.#monitor = new ClusterMonitor(nodes).start();
    this.context = {
      cluster,
      random: new SeededRandom(seed),
      onDown: (id) => {
        down.add(id);
        downCounts.set(id, (downCounts.get(id) ?? 0) + 1);
        this.#traffic.markDown(id);
      },
      onUp: (id) => {
        down.delete(id);
        this.#traffic.markUp(id);
      },
      killBackend: async (id, kill) => {
        kills += 1;
        backendsDown.add(id);
        await kill();
      },
      onBackendDown: (id) => backendsDown.add(id),
      onMisrouted: (message) => this.#misrouted.push(message),
      onBackendUp: (id) => backendsDown.delete(id),
    };
  }

  /** Starts a cluster and the workload. */
  static async open(seed: number, nodes: number): Promise<Workload> {
    // A backend that dies fails all its requests at once. The retry budget is not under test here, so it is set high
    // enough never to apply.
    const retry = { attempts: 2, on: ['connect-failure', 'reset', 502, 503], budgetRatio: 1, budgetMinCount: 1_000 };
    const affinity = { type: 'cookie', name: 'FLOTILLA', ttlMs: 3_600_000, strict: false };
    return new Workload(await Cluster.start({ ...WITH_FAULTS, nodes, pool: { retry, affinity } }), seed);
  }

  /** Waits until every node is ready and all nodes report the same leader. */
  async waitForRecovery(): Promise<void> {
    const { nodes } = this.#cluster;
    await Promise.all(nodes.map((node) => node.waitReady(RECOVERED_WITHIN_MS)));
    const agreeOnLeader = async (): Promise<boolean> => {
      const statuses = await Promise.all(nodes.map((node) => node.status()));
      return new Set(statuses.map(({ leader, quorum }) => (quorum ? leader?.id : null))).size === 1;
    };
    await waitFor('all nodes to agree on the leader', agreeOnLeader, { timeoutMs: RECOVERED_WITHIN_MS, everyMs: 50 });
  }

  /** Verifies the writes acknowledged so far and returns the current totals. */
  async totals(): Promise<Totals> {
    await this.#ledger.check();
    const { ok, failed, wrong, excused } = this.#traffic.report();
    const sessions = this.#sessions.counts;
    return {
      sent: ok + failed + wrong + excused,
      failed: failed + sessions.failed,
      wrong,
      withProcess: excused + sessions.excused,
      ...this.#ledger.counts,
      sessionRequests: sessions.ok + sessions.failed + sessions.excused + sessions.strayed,
      strayed: sessions.strayed + this.#misrouted.length,
      ...this.#monitor.counts,
    };
  }

  /** Stops the workload, checks every node once more, and returns the totals and the error messages. */
  async close(): Promise<{ readonly totals: Totals; readonly errors: readonly string[] }> {
    this.#cluster.heal();
    await this.#ledger.stop(async () => {
      await this.waitForRecovery();
      await this.#cluster.converge(RECOVERED_WITHIN_MS);
    });
    await this.#sessions.stop();
    const { errors } = await this.#traffic.stop();
    const sums = await this.totals();
    await this.#monitor.stop();
    return {
      totals: sums,
      errors: [
        ...errors,
        ...this.#sessions.errors,
        ...new Set(this.#misrouted),
        ...this.#ledger.errors,
        ...this.#monitor.errors,
      ],
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // After an error, the clients are still running. They would outlive the test and call ports that others reuse.
    const clients = [this.#ledger.halt(), this.#sessions.stop(), this.#traffic.stop(), this.#monitor.stop()];
    await Promise.all([...clients, this.#cluster[Symbol.asyncDispose]()]);
  }
}
