/**
 * Rotates an API token node by node, as docs/credentials.md describes, while clients write through every node with
 * wait=all. No write may be rejected or time out.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type ApiCall, apiOf } from '../harness/api.ts';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';

/** Just below the time for which a write waits for an unreachable node. */
const TIMED_OUT_MS = 9_000;
const WRITES_EACH = 5;
const PREVIOUS = 'admin@ann:previous';
const NEXT = 'admin@ann:next';

const directory = mkdtempSync(join(tmpdir(), 'flotilla-tokens-'));
const fileOf = (id: string): string => join(directory, id);
let cluster: Cluster;

interface Written {
  readonly through: string;
  readonly status: number;
  readonly ms: number;
}

/** Writes through one node in a loop, with a token that can be changed. */
class Writer {
  readonly written: Written[] = [];
  readonly #node: ClusterNode;
  readonly #running: Promise<void>;
  #call: ApiCall;
  #stopped = false;

  constructor(node: ClusterNode, token: string) {
    this.#node = node;
    this.#call = this.#with(token);
    this.#running = this.#run();
  }

  use(token: string): void {
    this.#call = this.#with(token);
  }

  /** Waits for `WRITES_EACH` more writes. */
  async more(): Promise<void> {
    const wanted = this.written.length + WRITES_EACH;
    await waitFor('more writes', () => this.written.length >= wanted);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  #with(token: string): ApiCall {
    return apiOf(`http://${this.#node.api}`, { authorization: `Bearer ${token}` });
  }

  async #run(): Promise<void> {
    for (let weight = 1; !this.#stopped; weight = (weight % 100) + 1) {
      const startedMs = performance.now();
      const path = '/v1/pools/api/backends/b1?wait=all';
      const { status } = await this.#call('PATCH', path, { body: { weight }, timeoutMs: 20_000 });
      this.written.push({ through: this.#node.id, status, ms: performance.now() - startedMs });
    }
  }
}

async function reload(node: ClusterNode, ...lines: string[]): Promise<void> {
  const reloadCount = (): number => node.process.output.split('tokens and certificates were reloaded').length;
  const before = reloadCount();
  writeFileSync(fileOf(node.id), `${lines.join('\n')}\n`);
  node.process.signal('SIGHUP');
  await waitFor(`${node.id} to have the new tokens`, () => reloadCount() > before);
}

beforeAll(async () => {
  for (const id of ['n1', 'n2', 'n3']) writeFileSync(fileOf(id), `${PREVIOUS}\n`);
  cluster = await Cluster.start({ backends: 1, envOf: (id) => ({ FLOTILLA_API_TOKENS_FILE: fileOf(id) }) });
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true, force: true });
});

it('rotates a token node by node without any write being rejected or timing out', async () => {
  const writers = cluster.nodes.map((node) => new Writer(node, 'previous'));
  const more = () => Promise.all(writers.map((writer) => writer.more()));
  await more();
  for (const [index, node] of cluster.nodes.entries()) {
    await reload(node, NEXT, PREVIOUS);
    // Use the new token immediately, although the other nodes do not accept it yet.
    writers[index]!.use('next');
    await more();
  }
  for (const node of cluster.nodes) {
    await reload(node, NEXT);
    await more();
  }
  await Promise.all(writers.map((writer) => writer.stop()));
  const written = writers.flatMap((writer) => writer.written);
  expect(written.filter(({ status, ms }) => status !== 200 || ms > TIMED_OUT_MS)).toEqual([]);
  const previous = apiOf(`http://${cluster.nodes[0]!.api}`, { authorization: 'Bearer previous' });
  expect((await previous('GET', '/v1/status')).status).toBe(401);
});
