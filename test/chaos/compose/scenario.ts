/** Injects one fault at a time under traffic and writes, and then accounts for every request and acknowledged write. */
import { setTimeout as sleep } from 'node:timers/promises';
import { FatalError, waitFor } from '@flotilla/shared/testing';
import type { SeededRandom } from '../../harness/random.ts';
import { Traffic } from '../../harness/traffic.ts';
import { Writer } from '../../harness/writer.ts';
import { NAME, WAIT, waitForEqualDigests } from './cluster.ts';
import type { Cluster, Node } from './cluster.ts';
import { print, printRow } from './output.ts';

export const FAULTS = {
  'kill-leader': ['kill', 'leader'],
  'kill-follower': ['kill', 'follower'],
  'kill-backend': ['kill', 'backend'],
  'pause-leader': ['pause', 'leader'],
  'pause-follower': ['pause', 'follower'],
  'disconnect-leader': ['disconnect', 'leader'],
  'disconnect-follower': ['disconnect', 'follower'],
} as const;
export type FaultName = keyof typeof FAULTS;

const UNDO = { kill: 'start', pause: 'unpause', disconnect: 'reconnect' } as const;
const FAULT_MS = [2_000, 4_000] as const;
const TRAFFIC_PAUSE_MS = 100;
/** Writes are sparse, because each one takes a place in the user's history of 1,000 revisions. */
const WRITER_PAUSE_MS = 400;
const WRITTEN_BACKEND = 'b1';
/** Each node must serve this many requests before and after every fault. */
const PROGRESS_COUNT = 20;
const EXAMPLES_COUNT = 3;

/** The cluster misbehaved. Other errors only mean that the test could not be completed. */
export class Failure extends FatalError {}

export class Scenario {
  readonly #cluster: Cluster;
  readonly #signal: AbortSignal;
  readonly #traffic: Traffic;
  readonly #writer: Writer;
  readonly #startedMs = performance.now();

  constructor(cluster: Cluster, port: number, signal: AbortSignal) {
    this.#cluster = cluster;
    this.#signal = signal;
    const targets = cluster.nodes.map(({ id, container }) => ({
      id,
      port,
      get host() {
        return container.address;
      },
    }));
    this.#traffic = new Traffic({ targets, pauseMs: TRAFFIC_PAUSE_MS });
    this.#writer = new Writer(cluster.nodes, WRITTEN_BACKEND, WRITER_PAUSE_MS, NAME);
  }

  /** Ends at the first failure. The current fault is undone however the run ends. */
  async run(faults: readonly FaultName[], random: SeededRandom): Promise<void> {
    let failure: Failure | undefined;
    this.#traffic.start();
    this.#writer.start();
    try {
      await this.#progress().catch((error: Error) => {
        throw error instanceof Failure ? new Error(`The cluster fails without any fault. ${error.message}`) : error;
      });
      printRow('time', 'event', ['requests', 'failed', 'writes']);
      for (const fault of faults) await this.#inject(fault, random);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      failure = error;
    } finally {
      await Promise.all([this.#traffic.stop(), this.#writer.stop()]);
    }
    // A node may have crashed and restarted.
    for (const { container } of this.#cluster.nodes) await container.updateAddress();
    await this.#verify(failure);
  }

  async #inject(fault: FaultName, random: SeededRandom): Promise<void> {
    const cluster = this.#cluster;
    const [action, role] = FAULTS[fault];
    const leader = await this.#until('one leader', () => cluster.leader());
    const followers = cluster.nodes.filter((other) => other !== leader);
    const node = { leader, follower: random.pick(followers), backend: null }[role];
    const container = node?.container ?? random.pick(cluster.backends);
    const { service } = container;
    this.#log(`${action} ${role} ${service}`);
    if (node !== null) {
      node.isRunning = false;
      this.#traffic.markDown(service);
    }
    try {
      await container.inject(action);
      const held = sleep(random.integer(...FAULT_MS));
      if (node === null) {
        await this.#until(`${service} to be marked down`, () => cluster.hasVerdict(service, 'down'));
        this.#log(`  all nodes report ${service} as down`);
      } else await this.#expectFailover(node, action === 'disconnect');
      await this.#progress();
      await held;
    } finally {
      await container.restore();
      this.#log(`  ${UNDO[action]} ${service}`);
    }
    if (node === null) await this.#until(`${service} to be marked up`, () => cluster.hasVerdict(service, 'up'));
    else {
      // A node can be ready without a quorum. The linearizable read succeeds only once it has caught up.
      await this.#until(`${service} to be ready`, async () => (await node.get('/v1/pools')) && node.get('/ready'));
      node.isRunning = true;
      this.#traffic.markUp(service);
    }
    await this.#progress();
    if (await node?.container.hasRestarted())
      throw new Failure(`${service} crashed or was restarted by someone else. See: docker compose logs ${service}`);
    // Otherwise the next fault would excuse the requests that hang because of this one.
    await this.#traffic.settle();
    this.#expectCorrectResponses();
    this.#log(`  ${service} is back in service`);
  }

  async #expectFailover(node: Node, isDisconnected: boolean): Promise<void> {
    const leader = await this.#until(`a leader without ${node.id}`, () => this.#cluster.leader());
    this.#log(`  ${leader.id} leads`);
    if (!isDisconnected) return;
    await this.#until(`${node.id} to report the loss of its quorum`, () => node.isIsolated());
    this.#log(`  ${node.id} reports no quorum and allows only local reads`);
  }

  async #progress(): Promise<void> {
    const before = this.#traffic.report().okByTarget;
    const writes = this.#writer.acknowledgedCount;
    for (const { id } of this.#cluster.nodes.filter((node) => node.isRunning)) {
      const goal = (before[id] ?? 0) + PROGRESS_COUNT;
      await this.#until(`responses from ${id}`, () => (this.#traffic.report().okByTarget[id] ?? 0) >= goal);
    }
    await this.#until('an acknowledged write', () => this.#writer.acknowledgedCount > writes);
  }

  #until<T>(what: string, condition: () => T | Promise<T>): Promise<NonNullable<T>> {
    const check = (): T | Promise<T> => {
      this.#signal.throwIfAborted();
      this.#expectCorrectResponses();
      return condition();
    };
    return waitFor(what, check, WAIT).catch((error: Error) => {
      throw error instanceof FatalError ? error : new Failure(error.message);
    });
  }

  #expectCorrectResponses(): void {
    const { errors } = this.#traffic.report();
    if (errors.length > 0) throw new Failure(['Requests failed:', ...errors.slice(0, EXAMPLES_COUNT)].join('\n  '));
  }

  async #verify(failure: Failure | undefined): Promise<void> {
    const cluster = this.#cluster;
    const { ok, failed, wrong } = this.#traffic.report();
    print('');
    print(`requests  ${ok} correct, ${failed} failed, ${wrong} wrong; a node is exempt during its own fault`);
    await this.#verifyWrites().catch((error: unknown) => {
      throw error instanceof Failure ? error : (failure ?? error);
    });
    if (!(await cluster.isInstalled()))
      throw new Error(`Another client changed or removed the listener or pool ${NAME}. Run the test again.`);
    if (failure !== undefined) throw failure;
    this.#expectCorrectResponses();

    const index = await waitForEqualDigests(cluster.nodes).catch((error: Error) => {
      throw new Failure(error.message);
    });
    const { possible } = await this.#writer.stop();
    for (const node of cluster.nodes) {
      const { weight } = await node.get(`/v1/pools/${NAME}/backends/${WRITTEN_BACKEND}?consistency=local`);
      if (!possible.has(weight)) throw new Failure(`${node.id} has weight ${weight}, which is not the last write.`);
    }
    print(`state     all nodes have the last write, and the same digest at index ${index}`);
  }

  async #verifyWrites(): Promise<void> {
    const { acknowledged, refused, unknown } = await this.#writer.stop();
    const { body } = await this.#cluster.call('GET', '/v1/config/history?limit=1000');
    const items = body.items as { revision: number; summary: string }[];
    const history = new Map(items.map(({ revision, summary }) => [revision, summary]));
    if (history.size > 0 && Math.min(...history.keys()) > (acknowledged[0]?.revision ?? 0))
      throw new Error("Other changes have pushed the test's writes out of the history. Run the test again.");
    const lost = acknowledged.filter(({ revision, weight }) => {
      const summary = history.get(revision) ?? '';
      return !summary.includes(`${NAME}/${WRITTEN_BACKEND}: weight`) || !summary.endsWith(`→ ${weight}`);
    });
    const others = `${refused} refused, ${unknown} with an unknown outcome`;
    print(`writes    ${acknowledged.length} acknowledged, ${lost.length} of them lost; ${others}`);
    if (lost.length > 0) throw new Failure(`Acknowledged writes were lost, first revision ${lost[0]?.revision}.`);
  }

  #log(event: string): void {
    const { ok, failed, wrong } = this.#traffic.report();
    const time = `${((performance.now() - this.#startedMs) / 1_000).toFixed(1)} s`;
    printRow(time, event, [ok + failed + wrong, failed + wrong, this.#writer.acknowledgedCount]);
  }
}
