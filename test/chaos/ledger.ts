/**
 * Runs writers and verifies that every acknowledged revision appears in the configuration history with the acknowledged
 * change. The history holds only 1,000 revisions, which a long fault outlasts, so it is also read during faults.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import type { Cluster } from '../harness/cluster.ts';
import { Writer } from '../harness/writer.ts';
import type { WriterReport } from '../harness/writer.ts';
import { HISTORY_LIMIT, WriteAudit, type WriteCounts } from './write-audit.ts';

const WRITER_PAUSE_MS = 60;
const HISTORY_TIMEOUT_MS = 30_000;
/** The writers need at least 20 s to fill the history. That covers this pause and timeouts on two faulty nodes. */
const READ_PAUSE_MS = 2_000;
const READ_TIMEOUT_MS = 6_000;

export class Ledger {
  readonly #cluster: Cluster;
  readonly #writers: readonly { readonly backend: string; readonly writer: Writer }[];
  readonly #audit = new WriteAudit();
  readonly #wrongWeights: string[] = [];
  #reads = 0;
  #running = true;

  constructor(cluster: Cluster) {
    const { nodes, backends } = cluster;
    this.#cluster = cluster;
    const targets = nodes.map((node) => ({
      call: node.call,
      get isRunning() {
        return node.isRunning;
      },
    }));
    this.#writers = backends.map(({ id }) => ({ backend: id, writer: new Writer(targets, id, WRITER_PAUSE_MS) }));
  }

  start(): this {
    for (const { writer } of this.#writers) writer.start();
    void this.#watch();
    return this;
  }

  get counts(): WriteCounts {
    const { counts } = this.#audit;
    return { ...counts, lost: counts.lost + this.#wrongWeights.length };
  }

  get errors(): readonly string[] {
    return [...this.#audit.errors, ...this.#wrongWeights];
  }

  /** Verifies the writes that have been acknowledged so far. */
  async check(): Promise<void> {
    await waitFor('the history of the configuration', () => this.#tryCheck(), {
      timeoutMs: HISTORY_TIMEOUT_MS,
      everyMs: 100,
    });
  }

  /** Stops the writers and the periodic reads, without a final check. */
  halt(): Promise<readonly WriterReport[]> {
    this.#running = false;
    return Promise.all(this.#writers.map(({ writer }) => writer.stop()));
  }

  /**
   * Stops the writers, runs a final check, and verifies each node's local state. The nodes must have converged when
   * `settled` resolves.
   */
  async stop(settled: () => Promise<unknown>): Promise<readonly WriterReport[]> {
    const reports = await this.halt();
    await settled();
    await this.check();
    for (const [at, { backend }] of this.#writers.entries()) {
      for (const node of this.#cluster.nodes) {
        const { body } = await node.call('GET', `/v1/pools/api/backends/${backend}?consistency=local`);
        if (reports[at]?.possible.has(body.weight as number) === true) continue;
        this.#wrongWeights.push(`${node.id}: weight of ${backend} is ${body.weight}`);
      }
    }
    return reports;
  }

  async #watch(): Promise<void> {
    while (this.#running) await sleep((await this.#tryCheck()) ? READ_PAUSE_MS : 100);
  }

  /** Reads the history from the next node in turn. Returns false if that node cannot serve a consistent read. */
  async #tryCheck(): Promise<boolean> {
    // A write that is acknowledged during the read need not be in its result.
    const before = this.#writers.map(({ backend, writer }) => ({ backend, writes: [...writer.acknowledged] }));
    const { nodes } = this.#cluster;
    this.#reads += 1;
    const node = nodes[this.#reads % nodes.length]!;
    const path = `/v1/config/history?limit=${HISTORY_LIMIT}`;
    const reply = await node.call('GET', path, { timeoutMs: READ_TIMEOUT_MS }).catch(() => null);
    if (reply?.status !== 200) return false;
    const items = reply.body.items as { readonly revision: number; readonly summary: string }[];
    const history = new Map(items.map(({ revision, summary }) => [revision, summary]));
    for (const { backend, writes } of before) this.#audit.compare(backend, writes, history);
    return true;
  }
}
