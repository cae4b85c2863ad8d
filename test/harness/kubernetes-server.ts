/** Runs a real Kubernetes API server with etcd, and optionally the controller manager. There is no kubelet. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { parseAllDocuments, stringify } from 'yaml';
import { sendRequest } from '@flotilla/shared/runtime';
import { FatalError, freePorts, waitFor } from '@flotilla/shared/testing';
import { parseYaml } from '@flotilla/shared/yaml';
import { REPOSITORY } from './process.ts';

const PROGRAMS = join(process.env['FLOTILLA_TEST_KUBERNETES'] || join(REPOSITORY, '.tools/kubernetes'), 'bin');
/** The directory with the official CustomResourceDefinitions of the Gateway API. */
const GATEWAY_API = process.env['FLOTILLA_TEST_GATEWAY_API'] ?? '';
export const hasGatewayApi = GATEWAY_API !== '';
const GATEWAY_GROUP = 'gateway.networking.k8s.io';
const GATEWAY_KINDS = [
  'GatewayClass',
  'Gateway',
  'HTTPRoute',
  'GRPCRoute',
  'TLSRoute',
  'ReferenceGrant',
  'BackendTLSPolicy',
];
export const ADMIN_TOKEN = 'admin-token';
const READY_WITHIN_MS = 120_000;
const OUTPUT_MAX_CHARS = 4_000;
const CLUSTER_SCOPED = /^(Node|Namespace|\w+Class|ClusterRole\w*|CustomResourceDefinition)$/;
/** All other kinds are in the core group. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  apps: ['Deployment', 'ReplicaSet', 'StatefulSet'],
  policy: ['PodDisruptionBudget'],
  'apiextensions.k8s.io': ['CustomResourceDefinition'],
  'discovery.k8s.io': ['EndpointSlice'],
  'networking.k8s.io': ['Ingress', 'IngressClass'],
  'rbac.authorization.k8s.io': ['ClusterRole', 'ClusterRoleBinding'],
  [GATEWAY_GROUP]: GATEWAY_KINDS,
  'flotilla.dev': ['ListenerSettings', 'RouteFilter'],
};

/** Identifies an object. The namespace is `default` unless it is given. */
export interface Reference {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string; readonly [field: string]: unknown };
}

/** `apiVersion` is derived from the kind. */
export interface Manifest extends Reference {
  readonly [field: string]: unknown;
}

// oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields of objects
type Json = any;

const pluralOf = (kind: string): string =>
  `${kind.toLowerCase().replace(/cy$/, 'cie').replace(/ss$/, 'sse').replace(/s$/, '')}s`;

function apiVersionOf(kind: string): string {
  const group = Object.keys(GROUPS).find((name) => GROUPS[name]?.includes(kind));
  return group === undefined ? 'v1' : `${group}/${group === 'flotilla.dev' ? 'v1alpha1' : 'v1'}`;
}

function collectionPath(kind: string, namespace = 'default'): string {
  const version = apiVersionOf(kind);
  const scope = CLUSTER_SCOPED.test(kind) ? '' : `/namespaces/${namespace}`;
  return `/${version === 'v1' ? 'api' : 'apis'}/${version}${scope}/${pluralOf(kind)}`;
}

const pathOf = ({ kind, metadata }: Reference): string =>
  `${collectionPath(kind, metadata.namespace)}/${metadata.name}`;

function program(name: string): string {
  if (existsSync(join(PROGRAMS, name))) return join(PROGRAMS, name);
  throw new Error(`${name} is not in ${PROGRAMS}; install it as .ci/run does, or set FLOTILLA_TEST_KUBERNETES`);
}

/** Renders the Helm chart as the release `flotilla` in the namespace `default`. */
export async function renderChart(values: object = {}, flags: readonly string[] = ['--no-hooks']): Promise<Json[]> {
  const chart = join(REPOSITORY, 'deploy/helm/flotilla');
  const versions = ['--kube-version', '1.34.0', '--api-versions', `${GATEWAY_GROUP}/v1`];
  const helm = promisify(execFile)(program('helm'), [
    'template',
    'flotilla',
    chart,
    ...versions,
    '-n',
    'default',
    ...flags,
    '-f',
    '-',
  ]);
  helm.child.stdin?.end(JSON.stringify({ image: 'flotilla:test', machines: { n1: '127.0.0.1' }, ...values }));
  return parseAllDocuments((await helm).stdout).map((document) => document.toJS());
}

function gatewayDefinition(kind: string): Manifest {
  return parseYaml(readFileSync(join(GATEWAY_API, `${GATEWAY_GROUP}_${pluralOf(kind)}.yaml`), 'utf8')) as Manifest;
}

export class KubernetesServer {
  readonly directory = mkdtempSync(join(tmpdir(), 'flotilla-kubernetes-'));
  /** The CA that verifies the API server. */
  readonly caFile = join(this.directory, 'apiserver.crt');
  port = 0;
  readonly #processes = new Map<string, ChildProcess>();
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 16 });
  #etcdUrl = '';

  static async start(): Promise<KubernetesServer> {
    const server = new KubernetesServer();
    try {
      await server.#start();
      return server;
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Starts the API server again after `stopApiServer`, with the same objects. */
  async startApiServer(): Promise<void> {
    const output = this.#spawn('kube-apiserver', {
      'etcd-servers': this.#etcdUrl,
      'cert-dir': this.directory,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'secure-port': this.port,
      'endpoint-reconciler-type': 'none',
      'service-cluster-ip-range': '10.96.0.0/16,fd96::/112',
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': 'accounts.key',
      'service-account-signing-key-file': 'accounts.key',
      'token-auth-file': 'tokens.csv',
      'authorization-mode': 'RBAC',
      'disable-admission-plugins': 'ServiceAccount',
      'enable-priority-and-fairness': false,
    });
    const isReady = (): Promise<unknown> => {
      if (!this.#processes.has('kube-apiserver')) throw new FatalError(`kube-apiserver has ended:\n${output()}`);
      return this.request('GET', '/readyz').then(() => this.request('GET', '/api/v1/namespaces/default'));
    };
    await waitFor('the API server', isReady, { timeoutMs: READY_WITHIN_MS, everyMs: 200 });
  }

  stopApiServer(): Promise<void> {
    return this.#kill('kube-apiserver');
  }

  /** SIGSTOP makes the API server unresponsive without closing its connections. */
  signalApiServer(signal: NodeJS.Signals): void {
    this.#processes.get('kube-apiserver')?.kill(signal);
  }

  /** Starts the given controllers unless the controller manager runs already. */
  startControllerManager(controllers: readonly string[] = ['endpointslice']): void {
    if (this.#processes.has('kube-controller-manager')) return;
    this.#spawn('kube-controller-manager', {
      kubeconfig: this.kubeconfig('admin'),
      'leader-elect': false,
      'secure-port': 0,
      'kube-api-qps': 200,
      controllers: controllers.join(','),
    });
  }

  async installGatewayApi(): Promise<void> {
    await this.apply(...GATEWAY_KINDS.map(gatewayDefinition));
    for (const kind of GATEWAY_KINDS) await waitFor(`the kind ${kind}`, () => this.list(kind));
  }

  /** Writes a kubeconfig file and returns its path. */
  kubeconfig(name: string, token = ADMIN_TOKEN, server = `https://127.0.0.1:${this.port}`): string {
    return this.#write(
      `${name}.kubeconfig`,
      stringify({
        apiVersion: 'v1',
        kind: 'Config',
        'current-context': name,
        contexts: [{ name, context: { cluster: name, user: name } }],
        clusters: [
          { name, cluster: { server, 'certificate-authority': this.caFile, 'tls-server-name': 'kubernetes' } },
        ],
        users: [{ name, user: { token } }],
      }),
    );
  }

  /** Sends a request as the administrator, and throws unless it succeeds. */
  async request(method: string, path: string, body?: unknown, contentType = 'application/json'): Promise<Json> {
    const { status, text } = await sendRequest(`https://127.0.0.1:${this.port}${path}`, {
      method,
      agent: this.#agent,
      tls: { ca: readFileSync(this.caFile, 'utf8') },
      headers: { authorization: `Bearer ${ADMIN_TOKEN}`, 'content-type': contentType },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    if (status >= 300) throw Object.assign(new Error(`${method} ${path} failed with ${status}: ${text}`), { status });
    return text.startsWith('{') ? JSON.parse(text) : text;
  }

  /** Creates or updates objects in order, like `kubectl apply --server-side`. */
  async apply(...manifests: readonly Manifest[]): Promise<void> {
    for (const manifest of manifests) {
      const body = { apiVersion: apiVersionOf(manifest.kind), ...manifest };
      await this.request(
        'PATCH',
        `${pathOf(manifest)}?fieldManager=test&force=true`,
        body,
        'application/apply-patch+yaml',
      );
    }
  }

  /** Returns null if the object does not exist. */
  get(object: Reference): Promise<Json> {
    return this.request('GET', pathOf(object)).catch(nullIfAbsent);
  }

  async list(kind: string, namespace?: string): Promise<Json[]> {
    return (await this.request('GET', collectionPath(kind, namespace))).items;
  }

  /** Applies a JSON merge patch. One with a `status` goes to that subresource. */
  patch(object: Reference, patch: object): Promise<Json> {
    const path = pathOf(object) + ('status' in patch ? '/status' : '');
    return this.request('PATCH', path, patch, 'application/merge-patch+json');
  }

  /** Does not wait for finalizers, and ignores objects that do not exist. */
  async delete(...objects: readonly Reference[]): Promise<void> {
    for (const object of objects) await this.request('DELETE', pathOf(object)).catch(nullIfAbsent);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy();
    await Promise.all([...this.#processes.keys()].map((name) => this.#kill(name)));
    rmSync(this.directory, { recursive: true, force: true });
  }

  async #start(): Promise<void> {
    const [port = 0, client = 0, peer = 0] = await freePorts(3);
    this.port = port;
    this.#etcdUrl = `http://127.0.0.1:${client}`;
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    this.#write('accounts.key', privateKey.export({ type: 'sec1', format: 'pem' }));
    this.#write('tokens.csv', `${ADMIN_TOKEN},admin,1,system:masters\n`);
    this.#spawn('etcd', {
      'data-dir': 'etcd',
      'unsafe-no-fsync': true,
      'listen-client-urls': this.#etcdUrl,
      'advertise-client-urls': this.#etcdUrl,
      'listen-peer-urls': `http://127.0.0.1:${peer}`,
    });
    await this.startApiServer();
  }

  #write(name: string, content: string | Buffer): string {
    writeFileSync(join(this.directory, name), content);
    return join(this.directory, name);
  }

  /** Returns a function that gives the end of the output. */
  #spawn(name: string, flags: Readonly<Record<string, string | number | boolean>>): () => string {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    // Less frequent garbage collection saves CPU time during the start.
    const env = { GOGC: '400' };
    const child = spawn(program(name), args, { cwd: this.directory, env, stdio: ['ignore', 'ignore', 'pipe'] });
    let output = '';
    child.stderr.on('data', (chunk: Buffer) => (output = (output + chunk.toString()).slice(-OUTPUT_MAX_CHARS)));
    this.#processes.set(name, child);
    child.once('close', () => this.#processes.delete(name));
    return () => output;
  }

  async #kill(name: string): Promise<void> {
    const child = this.#processes.get(name);
    child?.kill('SIGKILL');
    if (child !== undefined) await once(child, 'close');
  }
}

function nullIfAbsent(error: unknown): null {
  if ((error as { status?: number }).status === 404) return null;
  throw error;
}
