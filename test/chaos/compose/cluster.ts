/**
 * The Compose cluster as the chaos test sees it through the API. The test has its own listener and pool, so it neither
 * depends on the user's configuration nor has to restore it.
 */
import { randomUUID } from 'node:crypto';
import { FatalError, waitFor } from '@flotilla/shared/testing';
import { apiOf } from '../../harness/api.ts';
import type { ApiCall, TestResponse } from '../../harness/api.ts';
import type { Container } from './project.ts';

export const NODES = ['n1', 'n2', 'n3'];
export const BACKENDS = ['b1', 'b2', 'b3'];
/** The name of the test's listener and pool. */
export const NAME = 'flotilla-chaos';
export const WAIT = { timeoutMs: 60_000, everyMs: 200 };
/** Long enough for a cluster that has just been started. */
const START_WAIT = { ...WAIT, timeoutMs: 20_000 };
const FIRST_PORT = 18_080;
const HEADERS = { authorization: `Bearer ${process.env['FLOTILLA_TOKEN']}` };
const LISTENER = `/v1/listeners/${NAME}`;
const POOL = `/v1/pools/${NAME}`;

export class Node {
  readonly container: Container;
  readonly id: string;
  isRunning = true;
  readonly call: ApiCall = (...args) => apiOf(`http://${this.container.address}:7400`, HEADERS)(...args);

  constructor(container: Container) {
    this.container = container;
    this.id = container.service;
  }

  async get(path: string): Promise<TestResponse['body']> {
    const { status, body } = await this.call('GET', path).catch((error: unknown) => {
      throw new Error(`${this.id} does not respond. See: docker compose logs ${this.id}`, { cause: error });
    });
    if (status === 401) throw new FatalError(`${this.id} rejects the token. Set FLOTILLA_TOKEN as for the cluster.`);
    if (status !== 200) throw new Error(`${this.id}: ${body.reasons?.join(', ') ?? messageOf(body)}`);
    return body;
  }

  /** True if the node reports the loss of its quorum, serves local reads and refuses linearizable ones. */
  async isIsolated(): Promise<boolean> {
    const script = `
      const get = (path) => fetch('http://127.0.0.1:7400/v1/' + path, { headers: ${JSON.stringify(HEADERS)} });
      const { quorum } = await (await get('status')).json();
      console.log([quorum, (await get('pools?consistency=local')).status, (await get('pools')).status].join());`;
    return (await this.container.exec('node', '--input-type=module', '--eval', script)) === 'false,200,503';
  }
}

const messageOf = (body: TestResponse['body']): string => body.error?.message ?? JSON.stringify(body);

export class Cluster {
  readonly nodes: readonly Node[];
  readonly backends: readonly Container[];
  #installed = '';
  #turn = 0;

  constructor(containers: readonly Container[]) {
    this.nodes = containers.filter(({ service }) => NODES.includes(service)).map((container) => new Node(container));
    this.backends = containers.filter(({ service }) => BACKENDS.includes(service));
  }

  /** Returns the response of each node that has no injected fault. */
  getAll(path: string): Promise<TestResponse['body'][]> {
    return Promise.all(this.nodes.filter((node) => node.isRunning).map((node) => node.get(path)));
  }

  /** Returns the leader if all nodes without a fault agree on one of them. */
  async leader(): Promise<Node | undefined> {
    const states = await this.getAll('/v1/status');
    return this.nodes.find(({ id, isRunning }) => isRunning && states.every(({ leader }) => leader?.id === id));
  }

  async hasVerdict(backend: string, verdict: 'up' | 'down'): Promise<boolean> {
    const matches = (item: Record<string, string>): boolean =>
      item['pool'] === NAME && item['backend'] === backend && item['verdict'] === verdict;
    return (await this.getAll('/v1/health')).every(({ items }) => items.some(matches));
  }

  async expectHealthy(signal: AbortSignal): Promise<void> {
    const isHealthy = async (): Promise<unknown> => {
      signal.throwIfAborted();
      await this.getAll('/ready');
      const [members] = await this.getAll('/v1/members');
      if (members.items.length !== NODES.length) throw new FatalError(`The members must be ${NODES.join(', ')}.`);
      return this.leader();
    };
    await waitFor('three ready nodes with one leader', isHealthy, START_WAIT);
    const guards: { revision: number; status: string }[] = (await this.call('GET', '/v1/guards')).body.items;
    const active = guards.find(({ status }) => status === 'watching');
    if (active !== undefined)
      throw new Error(`A fault could make the guard of revision ${active.revision} undo it. Wait until it ends.`);
  }

  /** Sends a request to one node after another, until the response is a success or 404. */
  call(method: string, path: string, body?: object): Promise<TestResponse> {
    const headers = { 'idempotency-key': randomUUID() };
    const attempt = async (): Promise<TestResponse | undefined> => {
      const response = await this.nodes[this.#turn++ % NODES.length]?.call(method, path, { body, headers });
      if (response === undefined || response.status < 300 || response.status === 404) return response;
      throw new (response.status < 429 ? FatalError : Error)(`${method} ${path}: ${messageOf(response.body)}`);
    };
    return waitFor('the API', attempt, WAIT);
  }

  /** Adds the listener and the pool, in place of those that a killed run has left, and returns the listener's port. */
  async install(signal: AbortSignal): Promise<number> {
    await this.uninstall();
    const listeners: { port: number; lastPort?: number }[] = (await this.call('GET', '/v1/listeners')).body.items;
    let port = FIRST_PORT;
    for (const used of listeners.toSorted((a, b) => a.port - b.port))
      if (used.port <= port) port = Math.max(port, (used.lastPort ?? used.port) + 1);
    await this.call('PUT', `${POOL}?guardMs=0`, {
      health: { intervalMs: 1_000, timeoutMs: 1_000, unhealthyAfter: 3 },
      backends: BACKENDS.map((id) => ({ id, address: `${id}:9100` })),
    });
    await this.call('PUT', `${LISTENER}?guardMs=0`, { port, protocol: 'http', routes: [{ pool: NAME }] });
    this.#installed = await this.#describe();
    for (const id of BACKENDS)
      await waitFor(`${id} to pass its health checks`, () => signal.aborted || this.hasVerdict(id, 'up'), START_WAIT);
    return port;
  }

  async uninstall(): Promise<void> {
    for (const path of [LISTENER, POOL]) await this.call('DELETE', `${path}?guardMs=0`);
  }

  /** False if the listener or the pool has been removed, or changed in anything but weights. */
  async isInstalled(): Promise<boolean> {
    return (await this.#describe()) === this.#installed;
  }

  async #describe(): Promise<string> {
    const resources = await Promise.all([LISTENER, POOL].map(async (path) => (await this.call('GET', path)).body));
    return JSON.stringify(resources, (key, value: unknown) => (key === 'weight' ? undefined : value));
  }
}

/** Returns the index at which all nodes reported the same digest. Rejects at once if digests differ at one index. */
export function waitForEqualDigests(nodes: readonly { readonly call: ApiCall }[]): Promise<number> {
  const compare = async (): Promise<number | null> => {
    const states = await Promise.all(nodes.map(({ call }) => call('GET', '/v1/status')));
    const { appliedIndex, digest } = states[0]?.body ?? {};
    if (states.some(({ status, body }) => status !== 200 || body.appliedIndex !== appliedIndex)) return null;
    if (states.some(({ body }) => body.digest !== digest))
      throw new FatalError(`digests differ at index ${appliedIndex}`);
    return appliedIndex;
  };
  return waitFor('equal digests at one index', compare, WAIT);
}
