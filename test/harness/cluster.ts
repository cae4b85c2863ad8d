/**
 * Runs a test cluster on this machine: real node processes and sample backends, with temporary data directories and
 * free ports.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { BackendThread } from '@flotilla/cli/testing';
import { FatalError, freePorts, waitFor } from '@flotilla/shared/testing';
import { apiOf } from './api.ts';
import type { ApiCall } from './api.ts';
import { FlotillaProcess } from './process.ts';
import { endOperations } from './reset.ts';

/** The configured port of listener `web`. Each node adds its own port offset. */
export const WEB_PORT = 8080;
const READY_WITHIN_MS = 75_000;
const AGREEMENT_WITHIN_MS = 60_000;
/**
 * Frequent snapshots make a restarting node load a snapshot and a log tail, as in a long-running cluster. Version 0.2.0
 * starts faster without its warm-up. These are environment variables because released versions ignore unknown ones.
 */
export const TEST_SETTINGS = { FLOTILLA_SNAPSHOT_EVERY: '300', FLOTILLA_WARM_UP_MS: '0' } as const;

/**
 * Detects a dead backend in two seconds. With a lower threshold, a stall on a busy machine would mark backends down.
 */
export const TEST_HEALTH = { path: '/ready', intervalMs: 500, timeoutMs: 500, unhealthyAfter: 4, healthyAfter: 2 };

export interface ClusterOptions {
  readonly nodes?: number;
  readonly backends?: number;
  readonly proxyThreads?: number;
  /** Merged into pool `api`. */
  readonly pool?: Readonly<Record<string, unknown>>;
  /** The initial configuration. Replaces the default of listener `web` and pool `api`. */
  readonly document?: object | ((backends: readonly BackendThread[]) => object);
  /** Additional settings for every node. */
  readonly settings?: Readonly<Record<string, unknown>>;
  readonly env?: Readonly<Record<string, string>>;
  /** Additional environment variables for one node. `directory` is the cluster's temporary directory. */
  readonly envOf?: (id: string, directory: string) => Readonly<Record<string, string>>;
}

export interface ResetOptions extends Pick<ClusterOptions, 'document' | 'pool'> {
  /** Set this if the configuration has backends that will not be up. */
  readonly hasFailingBackends?: boolean;
}

export interface NodeStatus {
  readonly node: {
    readonly id: string;
    readonly incarnation: string;
    readonly version: string;
    readonly startedAt: string;
  };
  readonly role: string;
  readonly leader: { readonly id: string; readonly api: string } | null;
  readonly quorum: boolean;
  readonly appliedIndex: number;
  readonly revision: number;
  readonly digest: string;
  readonly staleMs: number;
}

export class ClusterNode {
  readonly id: string;
  readonly api: string;
  readonly webPort: number;
  readonly settingsFile: string;
  readonly process: FlotillaProcess;
  readonly call: ApiCall;

  constructor(
    id: string,
    ports: { api: number; web: number },
    settingsFile: string,
    env: Readonly<Record<string, string>>,
  ) {
    this.id = id;
    this.api = `127.0.0.1:${ports.api}`;
    this.webPort = ports.web;
    this.settingsFile = settingsFile;
    this.process = new FlotillaProcess(['node', '--config', settingsFile, '--stop-on-stdin-close'], env, id);
    this.call = apiOf(`http://${this.api}`);
  }

  get isRunning(): boolean {
    return this.process.isRunning;
  }

  async isReady(): Promise<boolean> {
    return (await this.call('GET', '/ready', { timeoutMs: 2_000 })).status === 200;
  }

  waitReady(timeoutMs = READY_WITHIN_MS): Promise<boolean> {
    return waitFor(`${this.id} to be ready`, () => this.isReady(), { timeoutMs });
  }

  /** Returns the node's local status. Throws while the node is still loading its state. */
  async status(timeoutMs = 2_000): Promise<NodeStatus> {
    const { status, body } = await this.call('GET', '/v1/status', { timeoutMs });
    if (status !== 200) throw new Error(`${this.id} has no status: ${JSON.stringify(body)}`);
    return body as NodeStatus;
  }
}

/** Returns the `web` listener addresses of the nodes, for use with `Traffic`. */
export const targetsOf = (nodes: readonly ClusterNode[]): { id: string; host: string; port: number }[] =>
  nodes.map(({ id, webPort }) => ({ id, host: '127.0.0.1', port: webPort }));

export class Cluster {
  readonly directory: string;
  readonly nodes: readonly ClusterNode[];
  readonly backends: readonly BackendThread[];
  readonly #options: ClusterOptions;

  private constructor(
    options: ClusterOptions,
    directory: string,
    nodes: readonly ClusterNode[],
    backends: readonly BackendThread[],
  ) {
    this.#options = options;
    this.directory = directory;
    this.nodes = nodes;
    this.backends = backends;
  }

  /** Writes the settings and configuration files without starting any process. */
  static async prepare(options: ClusterOptions = {}): Promise<Cluster> {
    const directory = mkdtempSync(join(tmpdir(), 'flotilla-cluster-'));
    const ids = Array.from({ length: options.nodes ?? 3 }, (_, index) => `n${index + 1}`);
    const ports = await freePorts(ids.length * 3);
    const portOf = (index: number, which: number): number => ports[index * 3 + which]!;
    const backendPorts = await freePorts(options.backends ?? 3);
    const backends = backendPorts.map((port, index) => new BackendThread(`b${index + 1}`, port));
    const initialConfig = join(directory, 'cluster.yaml');
    writeFileSync(initialConfig, stringify(documentOf(options, backends)));
    const peers = ids.map((id, index) => `${id}=127.0.0.1:${portOf(index, 1)}`).join(',');
    const nodes = ids.map((id, index) => {
      const settingsFile = join(directory, `${id}.yaml`);
      const settings = {
        nodeId: id,
        clusterName: 'test',
        dataDir: join(directory, id),
        apiListen: `127.0.0.1:${portOf(index, 0)}`,
        raftListen: `127.0.0.1:${portOf(index, 1)}`,
        peers,
        bindAddress: '127.0.0.1',
        portOffset: portOf(index, 2) - WEB_PORT,
        proxyThreads: options.proxyThreads ?? 1,
        initialConfig,
        ...options.settings,
      };
      writeFileSync(settingsFile, stringify(settings));
      const env = { ...TEST_SETTINGS, ...options.env, ...options.envOf?.(id, directory) };
      return new ClusterNode(id, { api: portOf(index, 0), web: portOf(index, 2) }, settingsFile, env);
    });
    return new Cluster(options, directory, nodes, backends);
  }

  /** Starts a cluster and waits until all nodes are ready. */
  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = await Cluster.prepare(options);
    try {
      await Promise.all(cluster.backends.map((backend) => backend.start()));
      for (const node of cluster.nodes) node.process.start();
      await Promise.all(cluster.nodes.map((node) => node.waitReady()));
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw new Error(`the cluster did not start: ${(error as Error).message}`, { cause: error });
    }
  }

  /**
   * Brings the cluster back to its initial state, with the initial configuration or another one, and starts whatever is
   * not running. The history, the audit trail, the output of the nodes and the leader stay. Throws if a test has
   * changed the members.
   */
  async reset(options: ResetOptions = {}): Promise<void> {
    try {
      for (const backend of this.backends)
        await (backend.isRunning ? apiOf(`http://127.0.0.1:${backend.port}`)('POST', '/recover') : backend.start());
      for (const { process } of this.nodes) {
        if (process.isRunning) process.signal('SIGCONT');
        else process.start();
      }
      await this.leader();
      await endOperations(this);
      // Connections, pins, verdicts, metrics and the state of filters end with their listener or pool.
      await this.request('PUT', '/v1/config?wait=all', {});
      const source = options.document === undefined && options.pool === undefined ? this.#options : options;
      await this.request('PUT', '/v1/config?wait=all', documentOf(source, this.backends));
      if (options.hasFailingBackends !== true) await this.waitAllBackendsUp('all');
      for (const node of this.nodes) await node.waitReady();
      await this.waitAllListedReady();
    } catch (error) {
      throw new Error(`the cluster could not be reset: ${(error as Error).message}`, { cause: error });
    }
  }

  /**
   * Sends a request to a running node and returns the body of the response. Repeats it after 503 or 504, as a client of
   * the API must during an election. Throws on any other status but 200 and those that are `tolerated`.
   */
  async request(method: string, path: string, body?: object, tolerated: readonly number[] = []) {
    const headers = { 'idempotency-key': crypto.randomUUID() };
    const attempt = async () => {
      const response = await this.nodes.find(({ isRunning }) => isRunning)!.call(method, path, { body, headers });
      if (response.status === 200 || tolerated.includes(response.status)) return response;
      const message = `${method} ${path}: ${response.status} ${JSON.stringify(response.body)}`;
      throw [503, 504].includes(response.status) ? new Error(message) : new FatalError(message);
    };
    return (await waitFor(`${method} ${path}`, attempt, { timeoutMs: AGREEMENT_WITHIN_MS })).body;
  }

  /** Adds a node that will join through `member`, without starting it. `settings` override the defaults. */
  async addJoining(
    id: string,
    member: ClusterNode,
    settings: Readonly<Record<string, unknown>> = {},
  ): Promise<ClusterNode> {
    const [api = 0, raft = 0, web = 0] = await freePorts(3);
    const settingsFile = join(this.directory, `${id}-${api}.yaml`);
    const nodeSettings = {
      nodeId: id,
      clusterName: 'test',
      dataDir: join(this.directory, `${id}-${api}`),
      apiListen: `127.0.0.1:${api}`,
      raftListen: `127.0.0.1:${raft}`,
      join: member.api,
      bindAddress: '127.0.0.1',
      portOffset: web - WEB_PORT,
      proxyThreads: 1,
      ...settings,
    };
    writeFileSync(settingsFile, stringify(nodeSettings));
    const node = new ClusterNode(id, { api, web }, settingsFile, TEST_SETTINGS);
    (this.nodes as ClusterNode[]).push(node);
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

  async [Symbol.asyncDispose](): Promise<void> {
    const running = this.nodes.filter((node) => node.isRunning);
    await Promise.all(running.map((node) => node.process.end('SIGKILL')));
    await Promise.all(this.backends.map((backend) => backend.kill()));
    rmSync(this.directory, { recursive: true, force: true });
  }
}

function documentOf({ document, pool }: ResetOptions, backends: readonly BackendThread[]): object {
  if (document !== undefined) return typeof document === 'function' ? document(backends) : document;
  return {
    listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [{ match: {}, pool: 'api' }] }],
    pools: [
      {
        name: 'api',
        health: TEST_HEALTH,
        ...pool,
        backends: backends.map(({ id, port }) => ({ id, address: `127.0.0.1:${port}`, weight: 100 })),
      },
    ],
  };
}
