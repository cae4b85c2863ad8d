/** A cluster with a realistic configuration and traffic, to look at the dashboard with. */
import { once } from 'node:events';
import { Agent, createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CERTIFICATE_ONE, CERTIFICATE_TWO, waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';

const POOLS = { shop: 3, api: 4, 'api-canary': 1, search: 2, admin: 1 };
/** Host, path and relative frequency. */
const REQUESTS = [
  ['shop.example.com', '/', 6],
  ['shop.example.com', '/search?q=boat', 2],
  ['shop.example.com', '/sale', 1],
  ['api.example.com', '/v2/orders', 8],
  ['api.example.com', '/login', 1],
  ['www.example.com', '/', 1],
] as const;
const REQUEST_INTERVAL_MS = 15;

interface Backend {
  readonly pool: string;
  readonly id: string;
  readonly server: Server;
  delayMs: number;
  errorRatio: number;
  /** If set, the backend has one worker, which is busy until then. Health checks wait for it too. */
  busyUntilMs: number | null;
}

async function startBackend(pool: string, index: number): Promise<Backend> {
  const server = createServer(({ url }, response) => {
    const isCheck = url === '/ready';
    response.statusCode = !isCheck && Math.random() < backend.errorRatio ? 500 : 200;
    const nowMs = performance.now();
    const endMs = Math.max(nowMs, backend.busyUntilMs ?? 0) + (isCheck ? 0 : backend.delayMs * (0.5 + Math.random()));
    if (backend.busyUntilMs !== null) backend.busyUntilMs = endMs;
    setTimeout(() => response.end('ok'), endMs - nowMs);
  });
  const delayMs = pool === 'search' ? 60 : 8;
  const backend: Backend = { pool, id: `${pool}-${index + 1}`, server, delayMs, errorRatio: 0, busyUntilMs: null };
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return backend;
}

function configuration(backends: readonly Backend[], extraRoutes: number): object {
  const [shop, api] = ['shop.example.com', 'api.example.com'];
  const routes = [
    { match: { host: 'www.example.com' }, redirect: { host: shop } },
    { match: { host: shop, pathPrefix: '/search' }, pool: 'search' },
    { match: { host: shop, path: '/sale' }, respond: { status: 410, body: 'The sale has ended.' } },
    { match: { host: shop }, pool: 'shop', filters: [{ type: 'compress' }] },
    {
      match: { host: api, path: '/login' },
      pool: 'api',
      filters: [{ type: 'rate-limit', name: 'login', requests: 1 }],
    },
    {
      match: { host: api, pathPrefix: '/v2' },
      pool: 'api',
      split: [{ pool: 'api-canary', weight: 10 }],
      filters: [
        { type: 'cors', origins: [`https://${shop}`] },
        { type: 'rate-limit', name: 'keys', requests: 15, key: 'header:x-api-key' },
      ],
    },
    ...Array.from({ length: extraRoutes }, (_, index) => ({
      match: { host: `site-${Math.floor(index / 4)}.example.org`, pathPrefix: `/part-${index % 4}` },
      pool: Object.keys(POOLS)[index % 5],
    })),
  ];
  const settings: Record<string, object> = {
    shop: { affinity: { type: 'header', name: 'x-user' } },
    search: { upstream: { maxConnections: 2, maxConnectionsScope: 'node' } },
  };
  return {
    listeners: [
      { name: 'web', port: 8080, protocol: 'http', routes },
      {
        name: 'secure',
        port: 8443,
        protocol: 'https',
        tls: { certificates: ['shop', 'admin'] },
        routes: [{ pool: 'admin' }],
      },
    ],
    pools: Object.keys(POOLS).map((name) => ({
      name,
      health: { path: '/ready' },
      backends: backends
        .filter(({ pool }) => pool === name)
        .map(({ id, server }) => ({ id, address: `127.0.0.1:${(server.address() as AddressInfo).port}` })),
      ...settings[name],
    })),
    certificates: [
      { name: 'shop', ...CERTIFICATE_ONE },
      { name: 'admin', ...CERTIFICATE_TWO },
    ],
  };
}

export class Scene {
  readonly cluster: Cluster;
  #backends: readonly Backend[] = [];
  #timer: NodeJS.Timeout | undefined;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 32 });

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /** Starts nodes without a configuration. */
  static async start(nodes: number): Promise<Scene> {
    const cluster = await Cluster.prepare({
      nodes,
      backends: 0,
      settings: { initialConfig: undefined, clusterName: 'demo' },
    });
    for (const node of cluster.nodes) node.process.start();
    await cluster.leader();
    return new Scene(cluster);
  }

  /** Applies the configuration and starts the traffic. */
  async serve(extraRoutes: number): Promise<void> {
    const starts = Object.entries(POOLS).flatMap(([pool, size]) =>
      Array.from({ length: size }, (_, index) => startBackend(pool, index)),
    );
    this.#backends = await Promise.all(starts);
    const options = { body: configuration(this.#backends, extraRoutes), timeoutMs: 120_000 };
    const { status, body } = await this.cluster.nodes[0]!.call('PUT', '/v1/config', options);
    if (status !== 200) throw new Error(`the configuration was rejected: ${JSON.stringify(body)}`);
    await Promise.all(this.cluster.nodes.map((node) => node.waitReady()));
    this.#timer = setInterval(() => this.#send(), REQUEST_INTERVAL_MS);
  }

  /** One backend returns errors but passes its check, and a pool gets more requests than its workers can serve. */
  async strain(): Promise<void> {
    for (const backend of this.#backends) {
      if (backend.id === 'api-2') backend.errorRatio = 1;
      if (backend.pool === 'shop') Object.assign(backend, { delayMs: 200, busyUntilMs: 0 });
    }
    await waitFor('an avoided and an overloaded backend', async () => {
      const text = JSON.stringify((await this.cluster.nodes[0]!.call('GET', '/v1/traffic')).body);
      return ['avoided', 'overloaded'].every((state) => text.includes(`"state":"${state}"`));
    });
  }

  /** Stops two backends and one of three nodes. Another backend returns errors, and a pool gets too slow. */
  async fail(): Promise<void> {
    for (const backend of this.#backends) {
      if (backend.id === 'api-2') backend.errorRatio = 0.3;
      if (backend.pool === 'shop') Object.assign(backend, { delayMs: 8, busyUntilMs: null });
      if (backend.pool === 'search') backend.delayMs = 1500;
      if (backend.id === 'shop-3' || backend.id === 'api-canary-1') backend.server.close().closeAllConnections();
    }
    await this.cluster.nodes[2]?.process.end('SIGKILL');
    await waitFor('the verdicts', async () => {
      const { items } = (await this.cluster.nodes[0]!.call('GET', '/v1/health?consistency=local')).body;
      return items.filter(({ verdict }: { verdict: string }) => verdict === 'down').length >= 2;
    });
  }

  /** Stops all nodes except the first. */
  async loseQuorum(): Promise<void> {
    const [first, ...others] = this.cluster.nodes;
    for (const node of others.filter(({ isRunning }) => isRunning)) await node.process.end('SIGKILL');
    if (others.length > 0) await waitFor('the loss of the quorum', async () => !(await first!.status()).quorum);
  }

  #send(): void {
    const pick = <T>(items: readonly T[]): T => items[Math.floor(Math.random() * items.length)]!;
    const [host, path] = pick(REQUESTS.flatMap((item) => Array.from({ length: item[2] }, () => item)));
    const headers = {
      host,
      'x-user': `user-${Math.floor(Math.random() * 40)}`,
      'x-api-key': pick(['key-of-a-crawler', 'key-of-a-crawler', 'key-of-the-shop']),
    };
    const { webPort } = pick(this.cluster.nodes.filter(({ isRunning }) => isRunning));
    request({ host: '127.0.0.1', port: webPort, path, headers, agent: this.#agent }, (response) => response.resume())
      // Requests to a node that has just been killed fail.
      .on('error', () => undefined)
      .end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    this.#agent.destroy();
    for (const { server } of this.#backends) server.close().closeAllConnections();
    await this.cluster[Symbol.asyncDispose]();
  }
}
