/**
 * Runs a user's task against a cluster that carries traffic. Each task begins with the listener `web` and the pool `shop`,
 * whose backends are `b1` and `b2`. Only its cookie affinity differs from the defaults.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { expect } from 'vitest';
import { stringify } from 'yaml';
import { FatalError, freePorts, waitFor } from '@flotilla/shared/testing';
import { type Cluster, type ClusterNode, type ClusterOptions, targetsOf, WEB_PORT } from '../harness/cluster.ts';
import { Application } from './application.ts';
import { Clients } from './clients.ts';
import { Http2Connection } from './connections.ts';

/** Enough simultaneous requests for round robin to reach every backend that a node uses. */
const PROBES_COUNT = 12;
const POLL = { timeoutMs: 60_000, everyMs: 250 };
/** A node needs a listener to be ready. */
const WITHOUT_POOLS = {
  listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [{ redirect: { path: '/' } }] }],
};

/** The default settings. Only the number of proxy threads is fixed, because its default depends on the machine. */
export const TASK_CLUSTER: ClusterOptions = {
  backends: 0,
  document: WITHOUT_POOLS,
  proxyThreads: 2,
  env: { FLOTILLA_SNAPSHOT_EVERY: '20000' },
};

/** Returns a configuration with these pools, which sends all requests to the pool `routed`. */
export function site(pools: Readonly<Record<string, readonly Application[]>>, routed = 'shop') {
  return {
    listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [{ pool: routed }] }],
    pools: Object.entries(pools).map(([name, backends]) => ({
      name,
      affinity: { type: 'cookie' },
      backends: backends.map(({ id, address }) => ({ id, address })),
    })),
  };
}

/** Fails if a client sees an error or loses its session during `steps`. Tasks that share a cluster must run in turn. */
export async function runTask(
  cluster: Cluster,
  steps: (task: Task, b1: Application, b2: Application) => Promise<void>,
  pauseMs?: number,
): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const shop = [await startApplication(resources, 'b1'), await startApplication(resources, 'b2')] as const;
  await cluster.reset({ document: site({ shop }) });
  const task = new Task(cluster, resources, pauseMs);
  try {
    await task.clients.waitForTraffic();
    await steps(task, ...shop);
    await task.clients.waitForTraffic();
  } finally {
    expect.soft(await task.clients.stop(), `failures of clients during:\n${task.log.join('\n')}\n`).toEqual([]);
  }
}

export class Task {
  readonly clients: Clients;
  /** The steps with their times, to compare with those of failed requests. */
  readonly log: string[] = [];
  readonly #cluster: Cluster;
  readonly #resources: AsyncDisposableStack;

  constructor(cluster: Cluster, resources: AsyncDisposableStack, pauseMs?: number) {
    this.#cluster = cluster;
    this.#resources = resources;
    this.clients = new Clients(targetsOf(cluster.nodes), pauseMs);
  }

  /** Starts another instance, which the cluster does not know yet. */
  application(id: string, bootMs = 0): Promise<Application> {
    return startApplication(this.#resources, id, bootMs);
  }

  /** Runs a command that must succeed, and returns its output. */
  async cli(...args: string[]): Promise<string> {
    this.#note(`flotilla ${args.join(' ')}`);
    const { code, stdout, stderr } = await this.#cluster.run(...args);
    this.#note(stdout + stderr);
    expect(code, this.log.join('\n')).toBe(0);
    return stdout;
  }

  /** Sends a request that must succeed, and returns the body of the response. */
  async api(method: string, path: string, body?: object) {
    this.#note(`${method} ${path} ${JSON.stringify(body ?? {})}`);
    return this.#cluster.request(method, path, body);
  }

  apply(document: object): Promise<string> {
    const file = join(this.#cluster.directory, 'task.yaml');
    writeFileSync(file, stringify(document));
    // The setup of each task is an edit of the shared cluster.
    return this.cli('apply', file, '--yes', '--overwrite');
  }

  script(run: (env: NodeJS.ProcessEnv) => Promise<void>): Promise<string[]> {
    return scriptFor(this.#cluster, this.#resources, run);
  }

  /** Sticky sessions may leave these backends until `expectServedBy` or `waitServedBy` finds them in service again. */
  allowLeaving(...backends: Application[]): void {
    for (const { id } of backends) this.clients.leaving.add(id);
  }

  /** Expects that every running node sends new clients to exactly these backends, at once. */
  async expectServedBy(...backends: Application[]): Promise<void> {
    // On a busy machine, a request in progress can be late, and a node then prefers the other backends until its response.
    if (backends.length > 1) await this.clients.settle();
    for (const [node, reached] of await this.#probe())
      expect(reached, `the backends of ${node} after:\n${this.log.join('\n')}\n`).toBe(
        listOf(backends.map(({ id }) => id)),
      );
    await this.#keepSessionsOn(backends);
  }

  /** Like `expectServedBy`, but for an effect that no command has reported. */
  async waitServedBy(...backends: Application[]): Promise<void> {
    const expected = listOf(backends.map(({ id }) => id));
    await waitFor(
      `all nodes to use ${expected}`,
      async () => (await this.#probe()).every(([, reached]) => reached === expected),
      POLL,
    );
    // A second probe could differ: on a busy machine, the burst of the first can make nodes avoid a backend as slow.
    await this.#keepSessionsOn(backends);
  }

  /** Ends the permission for sticky sessions to leave these backends, once the requests in progress have finished. */
  async #keepSessionsOn(backends: readonly Application[]): Promise<void> {
    await this.clients.settle();
    for (const { id } of backends) this.clients.leaving.delete(id);
  }

  async killNode(node: ClusterNode): Promise<void> {
    this.#note(`kill ${node.id}`);
    this.clients.markDown(node.id);
    await node.process.end('SIGKILL');
  }

  /** Starts a stopped node from `node.process.code`. It must serve all clients as soon as it reports that it is ready. */
  async startNode(node: ClusterNode): Promise<void> {
    this.#note(`start ${node.id}`);
    node.process.start();
    await node.waitReady();
    this.clients.markUp(node.id);
  }

  /** Restarts a node with other code, behind a load balancer that takes it out first. */
  async replaceProcess(node: ClusterNode, code: string): Promise<void> {
    this.#note(`stop ${node.id}`);
    await this.clients.withdraw(node.id);
    expect(await node.process.end('SIGTERM')).toMatchObject({ code: 0 });
    node.process.code = code;
    await this.startNode(node);
  }

  #probe(): Promise<(readonly [node: string, backends: string])[]> {
    const probes = targetsOf(this.#cluster.nodes.filter(({ isRunning }) => isRunning)).map(async (target) => {
      using connection = new Http2Connection(target);
      const reached = await Promise.all(Array.from({ length: PROBES_COUNT }, () => connection.exchange())).catch(
        (error: Error) => {
          throw new FatalError(`a request through ${target.id} failed: ${error.message}`);
        },
      );
      return [target.id, listOf(reached)] as const;
    });
    return Promise.all(probes);
  }

  #note(text: string): void {
    this.log.push(`${new Date().toISOString()} ${text.trim()}`);
  }
}

/** Returns a command line that stands for a user's script. It calls `run` with its environment, and fails if that does. */
export async function scriptFor(
  cluster: Cluster,
  resources: AsyncDisposableStack,
  run: (env: NodeJS.ProcessEnv) => Promise<void>,
): Promise<string[]> {
  const [port] = await freePorts(1);
  const server = createServer((request, response) => {
    json(request)
      .then((env) => run(env as NodeJS.ProcessEnv))
      .then(
        () => response.end(),
        (error: Error) => response.end(error.message),
      );
  });
  await once(resources.use(server).listen(port, '127.0.0.1'), 'listening');
  const code = `
    const response = await fetch('http://127.0.0.1:${port}', { method: 'POST', body: JSON.stringify(process.env) });
    const failure = await response.text();
    if (failure !== '') throw new Error(failure);`;
  const file = join(cluster.directory, `script-${port}.mjs`);
  writeFileSync(file, code);
  return [process.execPath, file];
}

const listOf = (ids: readonly string[]): string => [...new Set(ids)].toSorted().join(', ');

async function startApplication(resources: AsyncDisposableStack, id: string, bootMs = 0): Promise<Application> {
  const [port = 0] = await freePorts(1);
  const application = resources.adopt(new Application(id, port), (each) => each.kill());
  await application.start(bootMs);
  return application;
}
