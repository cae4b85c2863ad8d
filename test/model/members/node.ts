/** One simulated node: the product's control, heartbeat and keep-alive threads, with models of its disk, proxy and agent. */
import { EventEmitter } from 'node:events';
import { createServer } from 'node:net';
import type { MessagePort } from 'node:worker_threads';
import { createSimulatedControl, type SimulatedControl } from '@flotilla/controlplane/testing';
import { ModelProxy } from '@flotilla/dataplane/testing';
import { EMPTY_CONF } from '@flotilla/raft';
import { MemoryDisk, MemoryStorage } from '@flotilla/raft/testing';
import type { ControlToProxy, ProxyToControl } from '@flotilla/shared';
import { createLineLogger } from '@flotilla/shared/runtime';
import type { SimRandom, World } from '@flotilla/simulator';
import { API_PORT, RAFT_PORT, settingsOf } from '../settings.ts';
import { Agent } from './agent.ts';
import { type Machine, Thread } from './threads.ts';

const BACKENDS = [1, 2].map((port) => ({ id: `b${port}`, address: `127.0.0.1:${port}` }));
const ADDRESS = { name: 'web', address: '192.0.2.1/24' };
const CONFIG = {
  listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ pool: 'app' }] }],
  pools: [
    {
      name: 'app',
      // As with the defaults, a recovery takes longer than an interval and a timeout.
      health: { path: '/ready', intervalMs: 500, timeoutMs: 500, healthyAfter: 4 },
      affinity: { type: 'cookie', name: 'sid' },
      backends: BACKENDS,
    },
  ],
};

export interface Environment {
  readonly world: World;
  readonly random: SimRandom;
  readonly nodes: readonly SimulatedNode[];
  /** The nodes that the virtual address prefers. */
  readonly prefer: readonly string[];
  /** The port of the backend that fails its checks, if any. It still responds to requests. */
  readonly demotedPort: number | null;
  log(node: string, line: string): void;
}

export class SimulatedNode {
  readonly id: string;
  readonly machine: Machine;
  readonly thread: Thread;
  readonly agent: Agent;
  isDiskHung = false;
  /** Whether the checks of this node fail for all backends. */
  lacksBackends = false;
  /** Each write takes a random time up to this much longer. */
  diskDelayMaxMs = 0;
  readonly #environment: Environment;
  #control!: SimulatedControl;
  #proxy!: ModelProxy;

  constructor(number: number, environment: Environment) {
    const { world, random } = (this.#environment = environment);
    this.id = `n${number}`;
    const address = `127.0.1.${number}`;
    const faults = { drops: new Set<Machine>(), sendDelayMs: 0, isStarved: false };
    this.machine = { world, random: random.fork(this.id), address, threads: [], ...faults };
    this.thread = new Thread(this.machine);
    this.agent = new Agent(new Thread(this.machine));
    this.thread.post(() => this.#start());
  }

  get host(): SimulatedControl['member']['host'] {
    return this.#control.member.host;
  }

  get status(): ReturnType<SimulatedNode['host']['status']> {
    return this.thread.enter(() => this.host.raft.status());
  }

  get isReady(): boolean {
    return this.thread.enter(() => this.#control.services.status.traffic().ready);
  }

  /** Sends one request for each backend, and returns whether all of them went to healthy ones. */
  routesCorrectly(): boolean {
    const request = { pool: 'app', clientIp: '127.0.0.1', headers: {}, send: () => ({ status: 200, setCookie: '' }) };
    const used = BACKENDS.map(() => this.thread.enter(() => this.#proxy.request(request).backend));
    return used.every((id) => id !== null && id !== `b${this.#environment.demotedPort}`);
  }

  async #start(): Promise<void> {
    const environment = this.#environment;
    const host = this.machine.address;
    const apiListen = { host, port: API_PORT };
    this.#control = await createSimulatedControl({
      settings: {
        ...settingsOf(this.id, host),
        peers: environment.nodes.map(({ id, machine }) => ({ id, host: machine.address, port: RAFT_PORT })),
        seedConfig: { ...CONFIG, steering: { addresses: [{ ...ADDRESS, prefer: environment.prefer }] } },
        maxStallMs: 10_000,
      },
      storage: new MemoryStorage(this.#createDisk()),
      steering: this.agent.start,
      log: createLineLogger({ node: this.id, thread: 'control' }, (line) => environment.log(this.id, line)),
      probe: ({ port }, done) => {
        const timer = setTimeout(
          () =>
            done({ ok: port !== environment.demotedPort && !this.lacksBackends, latencyMs: 2, detail: 'simulated' }),
          2,
        );
        return () => clearTimeout(timer);
      },
    });
    this.#startProxy();
    createServer((socket) =>
      socket.on('data', () => {
        const body = JSON.stringify(this.#control.services.status.traffic());
        socket.write(`HTTP/1.1 200 OK\r\nconnection: keep-alive\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
      }),
    ).listen(apiListen);
    await this.#control.member.open();
  }

  #createDisk(): MemoryDisk {
    const { world, random } = this.machine;
    const disk = new MemoryDisk();
    disk.identity = { clusterId: 'simulated', replica: `${this.id}#1`, format: 1, createdMs: 0 };
    disk.conf = { ...EMPTY_CONF, voters: this.#environment.nodes.map(({ id }) => `${id}#1`) };
    disk.beforeWrite = () =>
      new Promise((resolve) => {
        const finish = (): void => (this.isDiskHung ? void world.after(50, finish) : this.thread.post(resolve));
        world.after(random.exponential(3) + random.fraction() * this.diskDelayMaxMs, finish);
      });
    return disk;
  }

  #startProxy(): void {
    const port = new EventEmitter();
    const reply = (message: ProxyToControl): void => this.thread.post(() => port.emit('message', message));
    this.#proxy = new ModelProxy(reply);
    const postMessage = (message: ControlToProxy): void => {
      if (['snapshot', 'delta', 'overlay'].includes(message.type)) this.#proxy.receive(message);
      if (message.type === 'delta') reply({ type: 'active', index: message.index, revision: message.revision });
      if (message.type !== 'snapshot') return;
      const { listeners, index, revision } = message.snapshot;
      for (const each of listeners)
        reply({ type: 'listener', name: each.name, port: each.port, bound: true, error: '' });
      reply({ type: 'active', index, revision });
    };
    this.#control.services.publisher.addPort(0, Object.assign(port, { postMessage }) as unknown as MessagePort);
  }
}
