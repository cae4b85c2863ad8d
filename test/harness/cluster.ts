/**
 * Runs a test cluster of real node processes on this machine, with temporary data directories and sample backends.
 * `ClusterOptions` choose its network, its faults, how its nodes are set up, and where its log is.
 */
import { existsSync } from 'node:fs';
import type { BackendThread, CommandResult } from '@flotilla/cli/testing';
import { FatalError, waitFor } from '@flotilla/shared/testing';
import { apiOf } from './api.ts';
import { type Layout, layOut, layOutAnother } from './cluster-layout.ts';
import { type ClusterNode, READY_WITHIN_MS } from './cluster-node.ts';
import { type ClusterOptions, documentOf, REDIRECTING, type ResetOptions } from './cluster-options.ts';
import { SLOW_POLL } from './lan.ts';
import { flotilla } from './process.ts';

export type { ClusterNode, NodeStatus } from './cluster-node.ts';
export type { ClusterOptions, ResetOptions } from './cluster-options.ts';
export { REDIRECTING, steered, TEST_HEALTH, TEST_SETTINGS, WEB_PORT, WITH_FAULTS } from './cluster-options.ts';

const AGREEMENT_WITHIN_MS = 60_000;
const POLL = { ...SLOW_POLL, timeoutMs: READY_WITHIN_MS };
/** The leases of virtual addresses and of a held upgrade belong to the nodes. */
const NODE_LEASE = /^address\/|^upgrade-/;

/** Returns the `web` listener addresses of the nodes, for use with `Traffic`. */
export const targetsOf = (nodes: readonly ClusterNode[]): { id: string; host: string; port: number }[] =>
  nodes.map(({ id, host, webPort }) => ({ id, host, port: webPort }));

export class Cluster {
  readonly directory: string;
  readonly nodes: readonly ClusterNode[];
  readonly backends: readonly BackendThread[];
  readonly #options: ClusterOptions;
  readonly #layout: Layout;
  readonly #resources: AsyncDisposableStack;

  private constructor(options: ClusterOptions, layout: Layout, resources: AsyncDisposableStack) {
    this.directory = layout.directory;
    this.nodes = layout.nodes;
    this.backends = layout.backends;
    this.#options = layout.lan ? { document: { listeners: [REDIRECTING] }, ...options } : options;
    this.#layout = layout;
    this.#resources = resources;
    resources.defer(() => this.#killAll());
  }

  /** Creates the network, the database and the files, but starts no node and no backend. */
  static async prepare(options: ClusterOptions = {}): Promise<Cluster> {
    await using resources = new AsyncDisposableStack();
    const layout = await layOut(options, resources);
    return new Cluster(options, layout, resources.move());
  }

  /**
   * Prepares and starts a cluster. On loopback with the default configuration and settings, it also waits until the
   * backends are up. Other clusters may have failing backends, or need a token to show them.
   */
  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = await Cluster.prepare(options);
    try {
      await cluster.start();
      const { document, settings, env, envOf } = options;
      const hasDefaults = [document, settings, env, envOf].every((option) => option === undefined);
      if (hasDefaults && cluster.#layout.hasInitialConfig) await cluster.waitAllBackendsUp();
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw new Error(`the cluster did not start: ${(error as Error).message}`, { cause: error });
    }
  }

  get ids(): string[] {
    return this.nodes.map(({ id }) => id);
  }

  /** The value for `--server`. */
  get servers(): string {
    return this.nodes.map(({ api }) => api).join();
  }

  get lan() {
    return required(this.#layout.lan, "network: 'lan'");
  }

  get client() {
    return this.lan.client;
  }

  get watch() {
    return this.lan.watch;
  }

  get relays() {
    return required(this.#layout.relays, "network: 'relays'");
  }

  get faults() {
    return required(this.#layout.faults, 'faults');
  }

  get etcd() {
    return required(this.#layout.store?.etcd, "store: 'etcd' on loopback");
  }

  /** Starts the backends and nodes, and waits until the cluster has settled. `document` replaces that of the options. */
  async start(document?: object): Promise<void> {
    await this.launch();
    if (document !== undefined || !this.#layout.hasInitialConfig)
      await this.configure(document ?? documentOf(this.#options, this.backends));
    await this.settled();
  }

  /** Starts or resumes all backends and nodes, without waiting until the nodes are ready. */
  async launch(): Promise<void> {
    await Promise.all(this.backends.filter(({ isRunning }) => !isRunning).map((backend) => backend.start()));
    const [first, ...others] = this.nodes;
    if (this.#options.setup === 'init' && first !== undefined && !existsSync(first.settingsFile)) {
      await first.must('init', ...first.setupOptions);
      await first.start();
      await Promise.all(others.map((node) => node.joinThrough(first).then(() => node.start())));
    }
    for (const { process } of this.nodes) {
      if (process.isRunning) process.signal('SIGCONT');
      else process.start();
    }
  }

  /** Replaces the configuration. Repeats that until it is accepted, which may take until all nodes have joined. */
  async configure(document: object): Promise<void> {
    await this.#running().callUntilOk('PUT', '/v1/config', document);
  }

  /** Ends partitions and delays, plugs all machines in, and repairs clocks and slow or full disks. */
  heal(): void {
    const { lan, relays, store, faults } = this.#layout;
    lan?.heal();
    relays?.heal();
    store?.etcd?.links.heal();
    for (const { id, dataDir } of this.nodes) faults?.heal(id, dataDir);
  }

  /**
   * Heals all faults, starts whatever is not running, and ends all drains, guards and locks. Throws if a test has
   * changed the members.
   */
  async recover(): Promise<void> {
    this.heal();
    await this.launch();
    for (const { port } of this.backends) await apiOf(`http://127.0.0.1:${port}`)('POST', '/recover');
    await this.leader();
    const list = async (path: string) => (await this.request('GET', path, undefined, [404])).items ?? [];
    const members = await waitFor('the initial members', async () => {
      const items: { id: string; drain: unknown }[] = await list('/v1/members');
      const ids = items.map(({ id }) => id).toSorted();
      if (String(ids) !== String(this.ids.toSorted())) throw new Error(`the members are ${ids.join()}`);
      return items;
    });
    for (const { id, drain } of members) if (drain !== null) await this.request('DELETE', `/v1/members/${id}/drain`);
    // Earlier releases have no guards, and a guard can end by itself meanwhile.
    for (const { revision, endedAt } of await list('/v1/guards'))
      if (endedAt === null) await this.request('POST', `/v1/guards/${revision}/abort`, undefined, [409]);
    for (const { name, token } of await list('/v1/leases'))
      if (!NODE_LEASE.test(name)) await this.request('DELETE', `/v1/leases/${name}?token=${token}`);
  }

  /**
   * Recovers the cluster and brings it back to its initial state, with the initial configuration or another one. The
   * history, the audit trail, the output of the nodes and the leader stay, and so do the `KEPT_SETTINGS` unless
   * the configuration sets them.
   */
  async reset(options: ResetOptions = {}): Promise<void> {
    try {
      await this.recover();
      // Connections, pins, verdicts, metrics and the state of filters end with their listener or pool.
      const { error } = await this.request('PUT', '/v1/config?wait=all', {}, [409]);
      // Releases without apps reject this parameter.
      if (error !== undefined) await this.request('PUT', '/v1/config?wait=all&changeApps=*', {});
      const source = options.document === undefined && options.pool === undefined ? this.#options : options;
      await this.request('PUT', '/v1/config?wait=all', documentOf(source, this.backends));
      if (options.hasFailingBackends !== true) await this.waitAllBackendsUp('all');
      await this.settled();
      await this.waitAllListedReady();
    } catch (error) {
      throw new Error(`the cluster could not be reset: ${(error as Error).message}`, { cause: error });
    }
  }

  /** Runs a command as a client. Like a user's, its list of servers includes dead nodes. */
  run(...args: string[]): Promise<CommandResult> {
    const { lan } = this.#layout;
    if (this.#options.setup === 'init') return this.#running().run(...args);
    return flotilla(args, {
      env: { FLOTILLA_SERVER: this.servers },
      ...(lan && { within: lan.machine('client').within }),
    });
  }

  /**
   * Sends a request to a running node and returns the body of the response. Repeats it after 503 or 504, as a client of
   * the API must during an election. Throws on any other status but 200 and those that are `tolerated`.
   */
  async request(method: string, path: string, body?: object, tolerated: readonly number[] = []) {
    const headers = { 'idempotency-key': crypto.randomUUID() };
    const attempt = async () => {
      const response = await this.#running().call(method, path, { body, headers });
      if (response.status === 200 || tolerated.includes(response.status)) return response;
      const message = `${method} ${path}: ${response.status} ${JSON.stringify(response.body)}`;
      throw [503, 504].includes(response.status) ? new Error(message) : new FatalError(message);
    };
    return (await waitFor(`${method} ${path}`, attempt, { timeoutMs: AGREEMENT_WITHIN_MS })).body;
  }

  /** Adds a node on loopback that will join through `member`, without starting it. `settings` override the defaults. */
  async addJoining(
    id: string,
    member: ClusterNode,
    settings: Readonly<Record<string, unknown>> = {},
  ): Promise<ClusterNode> {
    const node = await layOutAnother(id, this.directory, { join: member.api, ...settings });
    this.#layout.nodes.push(node);
    return node;
  }

  node(id: string): ClusterNode {
    const node = this.nodes.find((candidate) => candidate.id === id);
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  /** Waits until all running nodes agree on a running leader, and returns it. */
  async leader(timeoutMs = AGREEMENT_WITHIN_MS): Promise<ClusterNode> {
    const id = await waitFor(
      'one leader',
      async () => {
        const running = this.nodes.filter((node) => node.process.isRunning);
        const statuses = await Promise.all(running.map((node) => node.status()));
        const leaders = new Set(statuses.map((status) => status.leader?.id ?? null));
        const [only] = leaders;
        const isRunning = running.some((node) => node.id === only);
        return leaders.size === 1 && isRunning ? only : null;
      },
      { timeoutMs, everyMs: 25 },
    );
    return this.node(id);
  }

  async followers(): Promise<ClusterNode[]> {
    const leader = await this.leader();
    return this.nodes.filter((node) => node !== leader);
  }

  async makeLeader(id: string): Promise<void> {
    const node = this.node(id);
    const isLeader = async (): Promise<boolean> => {
      if ((await node.status()).role === 'leader') return true;
      await node.call('POST', '/v1/leader/transfer', { body: { to: id } });
      return false;
    };
    await waitFor(`${id} to be the leader`, isLeader, POLL);
  }

  /** Waits until all nodes are ready at the same time. */
  async waitReady(): Promise<void> {
    // Usually only one node is starting, and the others need not be polled meanwhile.
    for (const node of this.nodes) await node.waitReady();
    const areReady = async () => (await Promise.all(this.nodes.map((node) => node.isReady()))).every(Boolean);
    await waitFor('all nodes to be ready', areReady, POLL);
  }

  /** Waits until all nodes are ready and can hold addresses, and each watched address is where it will stay. */
  async settled(): Promise<void> {
    await this.waitReady();
    const watch = this.#layout.lan?.watch;
    if (watch === undefined || watch.addresses.length === 0) return;
    // The first node that the log lists as ready gets all addresses, and passes some on when the others follow.
    await this.waitAllListedReady();
    const isSettled = async (): Promise<boolean> => {
      const { body } = await this.#running().call('GET', '/v1/steering');
      return body.nodes.length === this.nodes.length && watch.agreesWith(body.addresses);
    };
    await waitFor('the addresses to settle', isSettled, POLL);
  }

  /**
   * Waits until the replicated state lists every node as alive and ready. Until then the cluster rejects drains, even
   * if each node reports itself ready.
   */
  async waitAllListedReady(): Promise<void> {
    // A node describes itself from local data, so only its peers show its replicated entry.
    for (const node of this.nodes) {
      await waitFor(`${node.id} to list every node as ready`, async () => {
        const { items } = (await node.call('GET', '/v1/members')).body as {
          items: { readonly alive: boolean; readonly ready: boolean }[];
        };
        return items.length === this.nodes.length && items.every(({ alive, ready }) => alive && ready);
      });
    }
  }

  /**
   * Waits until every node sees the sample backends, or all, as up. A node is ready once each backend has any verdict, and the
   * first result counts at once, so one slow first check on a busy machine leaves a ready cluster responding with 503.
   */
  async waitAllBackendsUp(scope: 'samples' | 'all' = 'samples'): Promise<void> {
    const counts = (backend: string) => scope === 'all' || this.backends.some(({ id }) => id === backend);
    for (const node of this.nodes) {
      await waitFor(`${node.id} to see every backend as up`, async () => {
        const { items } = (await node.call('GET', '/v1/health?consistency=local')).body as {
          items: { readonly backend: string; readonly verdict: string }[];
        };
        const others = items.filter(({ backend, verdict }) => counts(backend) && verdict !== 'up');
        if (others.length > 0) throw new Error(JSON.stringify(others));
        return true;
      });
    }
  }

  /** Waits until all nodes have applied the same index. Throws if their digests differ at that index. */
  async converge(timeoutMs = AGREEMENT_WITHIN_MS): Promise<{ readonly appliedIndex: number; readonly digest: string }> {
    return waitFor(
      'equal digests at one index',
      async () => {
        const states = await Promise.all(this.nodes.map((node) => node.status()));
        const [first] = states;
        if (first === undefined || states.some((state) => state.appliedIndex !== first.appliedIndex)) return null;
        const digests = new Set(states.map((state) => state.digest));
        if (digests.size > 1)
          throw new FatalError(`digests differ at index ${first.appliedIndex}: ${[...digests].join(' ')}`);
        return first;
      },
      { timeoutMs, everyMs: 50 },
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  #running(): ClusterNode {
    const node = this.nodes.find(({ isRunning }) => isRunning);
    if (node === undefined) throw new Error('no node is running');
    return node;
  }

  async #killAll(): Promise<void> {
    const running = this.nodes.filter(({ isRunning }) => isRunning);
    // A paused child process of a node would keep its output open.
    for (const { id } of running) this.#layout.lan?.powerOff(id);
    await Promise.all(running.map(({ process }) => process.end('SIGKILL')));
    await Promise.all(this.backends.map((backend) => backend.kill()));
  }
}

function required<T>(part: T | undefined, option: string): T {
  if (part === undefined) throw new Error(`this needs a cluster with the option ${option}`);
  return part;
}
