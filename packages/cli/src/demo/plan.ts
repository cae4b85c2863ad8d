/** Computes the demo's layout: ports, settings, and the command that starts each process. */
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stringify } from 'yaml';
import { FLOTILLA, HERE } from '../invocation.ts';
import { DEMO_DRAIN_MS } from '../limits.ts';

const HOST = '127.0.0.1';
const NUMBERS = [1, 2, 3] as const;
const LISTENER_PORT = 8080;
const WEB_PORT = 8080;
const API_PORT = 7400;
const RAFT_PORT = 7500;
const BACKEND_PORT = 9100;
const DNS_PORT = 5300;
/** The DNS name that resolves to the ready nodes. */
export const DEMO_NAME = 'www.demo.test';

export const MAIN = fileURLToPath(new URL('../main.ts', import.meta.url));

export interface DemoPart {
  readonly kind: 'node' | 'backend';
  readonly id: string;
  /** Arguments after `flotilla`. */
  readonly args: readonly string[];
  readonly pidFile: string;
  readonly logFile: string;
  readonly ports: readonly { readonly what: string; readonly port: number }[];
  readonly readyUrl: string;
  /** Command that restarts this process when run from the demo's working directory. */
  readonly startLine: string;
}

export interface DemoNode extends DemoPart {
  readonly api: string;
  readonly web: string;
  readonly dnsPort: number;
  readonly settingsFile: string;
  readonly settings: string;
}

export interface DemoPlan {
  readonly data: string;
  readonly nodes: readonly DemoNode[];
  readonly backends: readonly DemoPart[];
  readonly configFile: string;
  /** The initial cluster configuration, as YAML. */
  readonly config: string;
}

/** `portShift` is added to every port, so that a second demo can run on the same machine. */
export function planDemo(data: string, portShift: number): DemoPlan {
  const configFile = join(data, 'cluster.yaml');
  return {
    data,
    nodes: NUMBERS.map((number) => planNode({ number, data, portShift, configFile })),
    backends: NUMBERS.map((number) => planBackend(number, data, portShift)),
    configFile,
    config: initialConfig(portShift),
  };
}

function planNode(options: { number: number; data: string; portShift: number; configFile: string }): DemoNode {
  const { number, data, portShift, configFile } = options;
  const id = `n${number}`;
  const api = `${HOST}:${API_PORT + number + portShift}`;
  const raft = (peer: number): string => `${HOST}:${RAFT_PORT + peer + portShift}`;
  const web = WEB_PORT + number + portShift;
  const dnsPort = DNS_PORT + number + portShift;
  const pidFile = join(data, `${id}.pid`);
  const settingsFile = join(data, `${id}.yaml`);
  const settings = {
    nodeId: id,
    clusterName: 'demo',
    dataDir: join(data, id),
    pidFile,
    apiListen: api,
    raftListen: raft(number),
    peers: Object.fromEntries(NUMBERS.map((peer) => [`n${peer}`, raft(peer)])),
    bindAddress: HOST,
    portOffset: number + portShift,
    // Give each node its own loopback address, so that DNS answers can tell them apart.
    publicAddresses: `127.0.0.${number}`,
    // Three nodes share this machine with their backends and clients.
    proxyThreads: 1,
    drainMs: DEMO_DRAIN_MS,
    initialConfig: configFile,
  };
  const args = ['node', '--config', settingsFile];
  return {
    kind: 'node',
    id,
    args,
    pidFile,
    logFile: join(data, `${id}.log`),
    ports: [
      { what: `API of ${id}`, port: API_PORT + number + portShift },
      { what: `Raft of ${id}`, port: RAFT_PORT + number + portShift },
      { what: `listener web of ${id}`, port: web },
    ],
    readyUrl: `http://${api}/ready`,
    startLine: startLine(args),
    api,
    web: `${HOST}:${web}`,
    dnsPort,
    settingsFile,
    settings: stringify(settings),
  };
}

function planBackend(number: number, data: string, portShift: number): DemoPart {
  const id = `b${number}`;
  const port = BACKEND_PORT + number + portShift;
  const pidFile = join(data, `${id}.pid`);
  const args = ['backend', '--id', id, '--listen', `${HOST}:${port}`, '--pid-file', pidFile];
  return {
    kind: 'backend',
    id,
    args,
    pidFile,
    logFile: join(data, `${id}.log`),
    ports: [{ what: `backend ${id}`, port }],
    readyUrl: `http://${HOST}:${port}/ready`,
    startLine: startLine(args),
  };
}

function initialConfig(portShift: number): string {
  return stringify({
    listeners: [{ name: 'web', port: LISTENER_PORT, protocol: 'http', routes: [{ match: {}, pool: 'api' }] }],
    pools: [
      {
        name: 'api',
        algorithm: 'round-robin',
        health: {
          protocol: 'http',
          path: '/ready',
          intervalMs: 1000,
          timeoutMs: 1000,
          unhealthyAfter: 2,
          healthyAfter: 2,
        },
        backends: NUMBERS.map((number) => ({
          id: `b${number}`,
          address: `${HOST}:${BACKEND_PORT + number + portShift}`,
          weight: 100,
        })),
      },
    ],
    steering: {
      dns: { port: DNS_PORT, zones: [{ name: 'demo.test', ttlSeconds: 1, records: [{ name: 'www', nodes: true }] }] },
    },
  });
}

function startLine(args: readonly string[]): string {
  return [FLOTILLA, ...args.map((arg) => quote(fromHere(arg)))].join(' ');
}

/** Makes a path relative if it is inside the working directory. */
export const fromHere = (path: string): string => (path.startsWith(HERE) ? relative(HERE, path) : path);

const quote = (arg: string): string => (/^[\w@%+=:,./-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", `'\\''`)}'`);
