/** Turns the options of a test cluster into its network, its database, and the addresses and settings of its nodes. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { BackendThread } from '@flotilla/cli/testing';
import { freePorts } from '@flotilla/shared/testing';
import { ClusterLan } from './cluster-lan.ts';
import { ClusterNode, type NodePlan } from './cluster-node.ts';
import { type ClusterOptions, documentOf, TEST_SETTINGS, type Variables, WEB_PORT } from './cluster-options.ts';
import { startEtcd, startStoreOn, type Store } from './cluster-store.ts';
import { MachineFaults } from './machine-faults.ts';
import { Network } from './relay.ts';

const LAN_PORTS = { api: 7400, raft: 7500, web: 80 };

type Settings = Readonly<Record<string, unknown>>;
type Endpoints = Pick<NodePlan, 'id' | 'host' | 'ports'>;

export interface Layout {
  readonly directory: string;
  readonly nodes: ClusterNode[];
  readonly backends: readonly BackendThread[];
  /** Whether the nodes read their first configuration from a file. */
  readonly hasInitialConfig: boolean;
  readonly lan: ClusterLan | undefined;
  readonly relays: Network | undefined;
  readonly faults: MachineFaults | undefined;
  readonly store: Store | undefined;
}

/** Creates everything but the processes of nodes and backends, and adds it to `resources`. */
export async function layOut(options: ClusterOptions, resources: AsyncDisposableStack): Promise<Layout> {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-cluster-'));
  resources.defer(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  const ids = options.ids ?? Array.from({ length: options.nodes ?? 3 }, (_, index) => `n${index + 1}`);
  const usesInit = options.setup === 'init';
  if (usesInit && options.network === 'relays') throw new Error('nodes from `init` cannot use relays');

  const faults = options.faults && resources.adopt(new MachineFaults(join(directory, 'faults')), (it) => it.close());
  const lan = openLan(options, ids, resources);
  const store = await startStore(options, ids, { lan, directory }, resources);
  const all = lan ? ids.map((id) => ({ id, host: lan.machine(id).address, ports: LAN_PORTS })) : await onLoopback(ids);
  const { relays, peers } = await connect(all, options.network === 'relays', resources);
  const backendPorts = await freePorts(options.backends ?? (lan ? 0 : 3));
  const backends = backendPorts.map((port, index) => new BackendThread(`b${index + 1}`, port));

  const hasInitialConfig = lan === undefined && !usesInit;
  const initialConfig = hasInitialConfig ? join(directory, 'cluster.yaml') : undefined;
  if (initialConfig !== undefined) writeFileSync(initialConfig, stringify(documentOf(options, backends)));

  const nodes = all.map((endpoints) => {
    const { id } = endpoints;
    const own = { ...proxySettings(endpoints, lan, options.proxyThreads), ...options.settings };
    const env = {
      ...(!lan && TEST_SETTINGS),
      ...(lan &&
        !usesInit && { FLOTILLA_INSECURE: '1', FLOTILLA_CLUSTER_SECRET: `a secret of ${ids.join()} and no others` }),
      ...(usesInit && asVariables(own)),
      ...store?.envOf(id),
      ...options.env,
      ...(options.faults === 'all' ? faults?.envOf(id) : faults?.slowDiskEnvOf(id)),
      ...options.envOf?.(id, directory),
    };
    const base = join(directory, id);
    const files = { settingsFile: join(base, 'flotilla.yaml'), dataDir: join(base, 'data') };
    const node = usesInit
      ? new ClusterNode({ ...endpoints, ...files, env, usesInit, lan })
      : writeNode({ ...endpoints, env, lan }, base, { peers, initialConfig, ...own });
    if (options.code !== undefined) node.process.code = options.code;
    if (options.faults === 'all') faults?.mountSmallDisk(node.dataDir);
    return node;
  });
  return { directory, nodes, backends, hasInitialConfig, lan, relays, faults, store };
}

/** Creates a node on loopback with new ports and files, so its name may be that of another node. */
export async function layOutAnother(id: string, directory: string, settings: Settings): Promise<ClusterNode> {
  const endpoints = (await onLoopback([id]))[0]!;
  const base = join(directory, `${id}-${endpoints.ports.api}`);
  const plan = { ...endpoints, env: TEST_SETTINGS, lan: undefined };
  return writeNode(plan, base, { ...proxySettings(endpoints, undefined), ...settings });
}

function openLan(options: ClusterOptions, ids: readonly string[], resources: AsyncDisposableStack) {
  const { network, store = 'raft', machines = [], addresses } = options;
  if (network !== 'lan') return network instanceof ClusterLan ? network : undefined;
  const others = new Set([...(store === 'raft' ? [] : ['store']), ...machines]);
  return resources.use(new ClusterLan(ids, [...others], addresses));
}

async function startStore(
  { store = 'raft' }: ClusterOptions,
  ids: readonly string[],
  { lan, directory }: Pick<Layout, 'lan' | 'directory'>,
  resources: AsyncDisposableStack,
): Promise<Store | undefined> {
  if (store === 'raft') return undefined;
  if (lan !== undefined) return startStoreOn(lan.machine('store'), store, directory);
  if (store === 'dynamodb') throw new Error('a cluster with DynamoDB needs a LAN');
  return startEtcd(ids, resources);
}

async function onLoopback(ids: readonly string[]): Promise<Endpoints[]> {
  const free = await freePorts(ids.length * 3);
  return ids.map((id, index) => {
    const [api = 0, raft = 0, web = 0] = free.slice(index * 3);
    return { id, host: '127.0.0.1', ports: { api, raft, web } };
  });
}

/** Returns the setting `peers`. With relays, it names a relay in front of each Raft port. */
async function connect(all: readonly Endpoints[], hasRelays: boolean, resources: AsyncDisposableStack) {
  const targets = all.map(({ id, ports }) => ({ id, port: ports.raft }));
  const ports = hasRelays ? await freePorts(all.length) : targets.map(({ port }) => port);
  const relays = hasRelays ? resources.adopt(await Network.open(targets, ports), (it) => it.close()) : undefined;
  return { relays, peers: all.map(({ id, host }, index) => `${id}=${host}:${ports[index]}`).join() };
}

function proxySettings({ host, ports }: Endpoints, lan: ClusterLan | undefined, proxyThreads = 1): Settings {
  const binding = lan ? { bindAddress: '::' } : { bindAddress: host, portOffset: ports.web - WEB_PORT };
  // Many tests stop a node while a connection that never ends is open, and would wait for the whole default.
  return { ...binding, proxyThreads, drainMs: 4_000 };
}

/** Creates a node with the data directory `dataDir`, and writes its settings next to that. */
function writeNode(plan: Endpoints & Pick<NodePlan, 'env' | 'lan'>, dataDir: string, settings: Settings): ClusterNode {
  const { id, host, ports, lan } = plan;
  const settingsFile = `${dataDir}.yaml`;
  const addresses = { apiListen: `${host}:${ports.api}`, raftListen: `${host}:${ports.raft}` };
  const clusterName = lan ? undefined : 'test';
  writeFileSync(settingsFile, stringify({ nodeId: id, clusterName, dataDir, ...addresses, ...settings }));
  return new ClusterNode({ ...plan, settingsFile, dataDir, usesInit: false });
}

/** Nodes from `init` and `join` get their further settings as variables, because those commands write the file. */
function asVariables(settings: Settings): Variables {
  const nameOf = (key: string): string => `FLOTILLA_${key.replaceAll(/[A-Z]/g, '_$&').toUpperCase()}`;
  return Object.fromEntries(Object.entries(settings).map(([key, value]) => [nameOf(key), String(value)]));
}
