/**
 * The simulated cluster: real members with health checks and sessions, their servers, and a log that commits while a
 * majority is connected. Elections and replication are left to the simulator of Raft.
 */
import { EventEmitter } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import { createRoutingControl, type SimulatedControl, TestLog } from '@flotilla/controlplane/testing';
import { ModelProxy, type ModelResponse } from '@flotilla/dataplane/testing';
import type { StateMachine } from '@flotilla/raft';
import { type ControlToProxy, WITNESS_REASON } from '@flotilla/shared';
import { createLineLogger } from '@flotilla/shared/runtime';
import type { SeededRandom } from '../harness/random.ts';
import { ModelReplica } from './replica.ts';
import { settingsOf } from './settings.ts';
import { type Process, VirtualTime } from './virtual-time.ts';

export const SHAPES = { 'one node': 1, 'two nodes and a witness': 3, 'three nodes': 3, 'five nodes': 5 };
export const LARGE_SHAPES = { 'seven nodes': 7, 'eight nodes and a witness': 9, 'twelve nodes': 12 };
export const RECENT_SECONDS = 5;
export const POLICIES = ['majority', 'any', 'all'] as const;
export const AFFINITIES = ['cookie', 'cookie-learn', 'header', 'source-ip'] as const;
export const POOL = 'app';
const TTL_MS = 60_000;
const CHECK_MS = 1_000;

export interface Setup {
  readonly shape: keyof typeof SHAPES | keyof typeof LARGE_SHAPES;
  readonly observers: (typeof POLICIES)[number];
  readonly affinity: (typeof AFFINITIES)[number];
}

export interface Server {
  readonly port: number;
  /** A demoted server fails only its checks, and a failing one only its requests. */
  state: 'healthy' | 'dead' | 'hung' | 'demoted' | 'failing';
  readonly cutFrom: Set<ModelNode>;
}

export interface Backend {
  readonly id: string;
  readonly server: Server;
  readonly weight: number;
  readonly state: 'enabled' | 'maintenance';
}

export interface Config {
  /** Demoted servers pass `/live`. Null turns the checks off. */
  readonly path: '/ready' | '/live' | null;
  readonly backends: readonly Backend[];
}

export interface Client {
  readonly name: string;
  readonly clientIp: string;
  cookie: string;
}

export class ModelNode {
  readonly id: string;
  readonly replicaId: string;
  readonly isWitness: boolean;
  process: Process = { state: 'killed' };
  isPartitioned = false;
  isDrained = false;
  control!: SimulatedControl['member']['options'];
  replica!: ModelReplica;
  threads: ModelProxy[] = [];
  appliedCount = 0;
  readonly recentProbes: { readonly server: Server; readonly atMs: number }[] = [];
  /** When a request of this node to each server last failed. */
  readonly failedMs = new Map<Server, number>();
  /** The last configuration that this node has received. */
  config: Config = { path: null, backends: [] };

  constructor(id: string, isWitness: boolean) {
    this.id = id;
    this.replicaId = `${id}#1`;
    this.isWitness = isWitness;
  }

  get isLinked(): boolean {
    return this.process.state === 'running' && !this.isPartitioned;
  }

  get isServing(): boolean {
    return this.process.state === 'running' && !this.isWitness && !this.isDrained;
  }
}

function reaches(node: ModelNode, { state, cutFrom }: Server): boolean {
  return state !== 'dead' && state !== 'hung' && !cutFrom.has(node);
}

export function passes(node: ModelNode, server: Server, path: string | null = node.config.path): boolean {
  return reaches(node, server) && (server.state !== 'demoted' || path !== '/ready');
}

export class World {
  readonly time = new VirtualTime();
  readonly log = new TestLog();
  readonly setup: Setup;
  readonly random: SeededRandom;
  readonly nodes: readonly ModelNode[];
  readonly servers: Server[] = [];
  config: Config = { path: null, backends: [] };
  #stampedMs = 0;

  constructor(setup: Setup, random: SeededRandom) {
    this.setup = setup;
    this.random = random;
    const ofProduct = random.fork();
    Math.random = () => ofProduct.next();
    const witnessAt = setup.shape.endsWith('a witness') ? 2 : -1;
    const length = { ...SHAPES, ...LARGE_SHAPES }[setup.shape];
    this.nodes = Array.from({ length }, (_, at) => new ModelNode(`n${at + 1}`, at === witnessAt));
    this.log.isChecked = false;
    this.log.announcesApi = false;
    this.log.pass(Date.now() - this.log.nowMs);
    this.log.join(...this.nodes.map(({ id }) => id));
    if (this.isLarge && witnessAt >= 0)
      this.commit({ type: 'member.status', id: 'n3', ready: false, reasons: [WITNESS_REASON] });
    this.commit({ type: 'cluster.init', affinityKey: 'ab'.repeat(32) });
    this.configure({ path: '/ready', backends: [this.newBackend(), this.newBackend(), this.newBackend()] });
    for (const node of this.nodes) {
      node.appliedCount = this.log.entries.length;
      node.config = this.config;
      this.start(node);
    }
  }

  /** True if only five nodes observe each backend. */
  get hasObserverSets(): boolean {
    return this.isLarge && this.setup.observers === 'majority';
  }

  get isLarge(): boolean {
    return this.setup.shape in LARGE_SHAPES;
  }

  /** The nodes that have a quorum. */
  get majority(): readonly ModelNode[] {
    const linked = this.nodes.filter(({ isLinked }) => isLinked);
    return linked.length * 2 > this.nodes.length ? linked : [];
  }

  get serving(): readonly ModelNode[] {
    return this.nodes.filter(({ isServing }) => isServing);
  }

  newBackend(): Backend {
    const server: Server = { port: this.servers.length + 1, state: 'healthy', cutFrom: new Set() };
    this.servers.push(server);
    return { id: `b${server.port}`, server, weight: 100, state: 'enabled' };
  }

  /** A configuration without backends has no pool. */
  configure(config: Config): void {
    this.config = config;
    const { observers, affinity: type } = this.setup;
    const { path } = config;
    const pool = {
      name: POOL,
      health: path === null ? { protocol: 'none' } : { path, observers, intervalMs: CHECK_MS, timeoutMs: CHECK_MS },
      affinity: { type, ttlMs: TTL_MS, ...(type === 'source-ip' ? {} : { name: 'sid' }) },
      outlier: { consecutiveErrors: 2, baseEjectionMs: 45_000 },
      backends: config.backends.map(({ server, ...rest }) => ({ ...rest, address: `127.0.0.1:${server.port}` })),
    };
    this.commit({ type: 'config.replace', document: { pools: pool.backends.length > 0 ? [pool] : [] } });
    for (const node of this.majority) node.config = config;
  }

  commit(command: Parameters<TestLog['run']>[0]): void {
    const result = this.#append(() => this.log.run(command));
    if (!result.ok) throw new Error(`${command.type} was rejected: ${JSON.stringify(result)}`);
  }

  /** Commits the true liveness of the nodes, and brings those that have returned up to date. */
  tick(): void {
    if (this.majority.length === 0) return;
    const changed = this.nodes.filter(({ id, isLinked }) => this.log.state.members.get(id)?.alive !== isLinked);
    const items = changed.map(({ id, isLinked }) => ({ id, alive: isLinked }));
    if (items.length > 0) this.commit({ type: 'member.liveness', items });
    this.commit({ type: 'tick' });
  }

  start(node: ModelNode): void {
    node.process = { state: 'running' };
    this.time.within(node.process, () => {
      const options: Parameters<typeof createRoutingControl>[0] = {
        settings: { ...settingsOf(node.id, '127.0.0.1'), witness: node.isWitness },
        log: createLineLogger({ node: node.id, thread: 'control' }, failOnError),
        probe: ({ port, health }, done) => {
          const server = this.servers[port - 1]!;
          node.recentProbes.push({ server, atMs: Date.now() });
          while (Date.now() - node.recentProbes[0]!.atMs > RECENT_SECONDS * 1_000) node.recentProbes.shift();
          const ok = passes(node, server, health.path);
          const latencyMs = server.state === 'hung' ? health.timeoutMs : 2;
          const timer = setTimeout(() => done({ ok, latencyMs, detail: ok ? 'status 200' : 'failed' }), latencyMs);
          return () => clearTimeout(timer);
        },
      };
      const { member } = createRoutingControl(options, (machine) => (node.replica = this.#replicaOf(node, machine)));
      node.control = member.options;
      // Only in a timer do the continuations of a promise belong to this node.
      setTimeout(() => void member.open());
      node.threads = node.isWitness ? [] : [startThread(node, 0), startThread(node, 1)];
    });
  }

  request(node: ModelNode, thread: ModelProxy, client: Client): ModelResponse {
    const { name, clientIp, cookie } = client;
    const setCookie = this.setup.affinity === 'cookie-learn' && cookie === '' ? `sid=${name}` : '';
    const send = ({ port }: { readonly port: number }) => {
      const server = this.servers[port - 1]!;
      if (!reaches(node, server) || server.state === 'failing') node.failedMs.set(server, Date.now());
      return reaches(node, server) ? { status: server.state === 'failing' ? 500 : 200, setCookie } : null;
    };
    const request = { pool: POOL, clientIp, headers: { sid: name, cookie }, send };
    const response = this.time.within(node.process, () => thread.request(request));
    client.cookie = response.cookie || cookie;
    return response;
  }

  #replicaOf(node: ModelNode, machine: StateMachine): ModelReplica {
    return new ModelReplica({
      replica: node.replicaId,
      voters: this.nodes.map(({ replicaId }) => replicaId),
      machine,
      entries: this.log.entries.slice(0, node.appliedCount),
      leader: () => (node.isLinked ? (this.majority[0]?.replicaId ?? null) : null),
      append: (data) => ({
        result: this.#append(() => this.log.append(data)),
        index: this.log.entries.length,
        term: 1,
      }),
    });
  }

  #append<T>(write: () => T): T {
    this.log.pass(this.time.nowMs - this.#stampedMs);
    this.#stampedMs = this.time.nowMs;
    for (const node of this.majority)
      this.time.after(node.process, this.random.integer(1, 9), () => {
        const entries = this.log.entries.slice(node.appliedCount);
        if (entries.length === 0 || !node.isLinked) return;
        node.appliedCount += entries.length;
        node.config = this.config;
        node.replica.apply(entries);
      });
    return write();
  }
}

function failOnError(line: string): void {
  if (!line.includes('"level":"error"')) return;
  console.error(line);
  process.exitCode = 1;
}

function startThread({ control }: ModelNode, threadId: number): ModelProxy {
  const port = new EventEmitter();
  const thread = new ModelProxy((message) => void setTimeout(() => port.emit('message', message)));
  const postMessage = (message: ControlToProxy): void => {
    // The model has no connections to drain, and no statistics.
    if (message.type !== 'drain' && message.type !== 'collect') thread.receive(message);
  };
  control.publisher.addPort(threadId, Object.assign(port, { postMessage }) as unknown as MessagePort);
  return thread;
}
