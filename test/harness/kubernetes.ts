/**
 * A Flotilla cluster that serves a real Kubernetes API server, with exactly the permissions of the Helm chart.
 *
 * The nodes share one network stack, in which all pod addresses and virtual addresses are on the loopback interface.
 * They lack CAP_NET_ADMIN, so that they leave its addresses and firewall alone. Each has its own port offset.
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode } from './cluster.ts';
import { hasGatewayApi, KubernetesServer, renderChart } from './kubernetes-server.ts';

/** Pods can use any address in 10.244.0.0/16. */
const LOCAL_ROUTES = ['10.244.0.0/16', '10.245.0.0/24'];
const ADDRESS_RANGES = [{ name: 'test', first: '10.245.0.10/24', last: '10.245.0.250', mode: 'anycast' }];
const PORT_OFFSETS: Readonly<Record<string, number>> = { n1: 1_000, n2: 2_000, n3: 3_000 };

export interface Kubernetes extends AsyncDisposable {
  /** Has an IngressClass with the name `flotilla`, and such a GatewayClass if `hasGatewayApi` is true. */
  readonly server: KubernetesServer;
  readonly cluster: Cluster;
  /** The port at which a node serves a port of a Service, Gateway or Ingress. */
  portOf(node: ClusterNode, port: number): number;
}

/** Local routes, unlike addresses, are invisible to other tests that list the interfaces. */
function routeLocally(command: 'replace' | 'delete'): void {
  for (const network of LOCAL_ROUTES) execFileSync('ip', ['route', command, 'local', network, 'dev', 'lo']);
}

async function startKubernetes(): Promise<Kubernetes> {
  await using resources = new AsyncDisposableStack();
  routeLocally('replace');
  resources.defer(() => routeLocally('delete'));
  const server = resources.use(await KubernetesServer.start());
  if (hasGatewayApi) await server.installGatewayApi();
  await server.apply(...(await renderChart()).filter(({ kind }) => hasGatewayApi || kind !== 'GatewayClass'));
  const account = '/api/v1/namespaces/default/serviceaccounts/flotilla';
  const { status } = await server.request('POST', `${account}/token`, { spec: { expirationSeconds: 86_400 } });
  const cluster = await Cluster.prepare({
    backends: 0,
    document: { listeners: [], pools: [], steering: { addressRanges: ADDRESS_RANGES } },
    settings: { kubeconfig: server.kubeconfig('flotilla', status.token), key: randomBytes(32).toString('hex') },
    envOf: (id) => ({ FLOTILLA_PORT_OFFSET: String(PORT_OFFSETS[id]) }),
  });
  resources.use(cluster);
  for (const node of cluster.nodes) {
    node.process.within = ['setpriv', '--bounding-set', '-net_admin', '--inh-caps', '-net_admin'];
    node.process.start();
  }
  for (const node of cluster.nodes) {
    const isOperational = async (): Promise<boolean> => (await node.call('GET', '/ready')).body.operational;
    await waitFor(`${node.id} to start`, isOperational, { timeoutMs: 75_000 });
  }
  const owned = resources.move();
  const portOf = (node: ClusterNode, port: number): number => port + (PORT_OFFSETS[node.id] ?? 0);
  return { server, cluster, portOf, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

let shared: Kubernetes | undefined;

/** Starts the API server and the cluster once for a whole test file. Call it at the top of that file. */
export function shareKubernetes(): void {
  beforeAll(async () => {
    shared = await startKubernetes();
  });
  afterAll(async () => {
    await shared?.[Symbol.asyncDispose]();
    shared = undefined;
  });
}

/** For use in tests and hooks. */
export function sharedKubernetes(): Kubernetes {
  if (shared === undefined) throw new Error('call shareKubernetes() at the top of the test file');
  return shared;
}
