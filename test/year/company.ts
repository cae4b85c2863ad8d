/** The company's cluster, and the commands with which its people reach it. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';
import { flotillaProcess } from '../harness/process.ts';
import { OFFERED, passwordFile, SHARED_SECRET } from './app-file.ts';
import { isOverloaded, niceness, pass, within } from './clock.ts';
import type { Command } from './coverage.ts';
import { nodeAddress, SERVERS_NETWORK, SERVICES_ADDRESS } from './network.ts';
import { DNS_HOOK, PAGER_URL, type Services, ZONE } from './services.ts';
import { isProxyStarved } from './starvation.ts';

const NODE_LOG_MAX_LINES = 10;
/** A command needs most of its CPU time to start, so commands start one after the other. */
const START_GAP_MS = 150;
const CALM_WITHIN_MS = 100;
/** The election and the other effects of a stopped node end within this time. */
const AFTERMATH_MS = 5_000;
const REPETITIONS_MAX_COUNT = 3;
/** A command that hangs ends with exit code 124. */
const COMMAND_TIMEOUT = '8m';
export const FIRST_PASSWORD = 'p1';

export interface Result {
  readonly code: number | null;
  readonly stdout: string;
  /** Both outputs. */
  readonly text: string;
  /** True if a node has stopped meanwhile, which may fail any command. */
  readonly wasDisturbed: boolean;
}

/** Somebody who runs commands. The admin has no token of their own. */
export interface Person {
  readonly token: string | null;
  readonly log: string[];
}

export class Company {
  readonly services: Services;
  readonly cluster: Cluster;
  readonly admin: Person = { token: null, log: [] };
  /** The checkout whose command people use. */
  code: string;
  /** The nodes to which visitors go, each with the time at which it began to serve. */
  readonly serving = new Map<string, number>();
  /** Teams confirm that their apps may take hosts from it. */
  hasDefaultRoute = false;
  /** Whether the HTTP listener shuts out an address. */
  hasDenyRule = false;
  sharedPassword = FIRST_PASSWORD;
  #disturbedUntilMs = 0;
  #turn: Promise<unknown> = Promise.resolve();
  #tokensCount = 0;

  private constructor(services: Services, cluster: Cluster, code: string) {
    this.services = services;
    this.cluster = cluster;
    this.code = code;
  }

  static async found(services: Services, code: string, nodes: number, password = FIRST_PASSWORD): Promise<Company> {
    const roots = Object.values(services.acme).map(({ caPem }) => caPem);
    const env = {
      FLOTILLA_PORT_OFFSET: '0',
      FLOTILLA_ACME_DNS_HOOK: DNS_HOOK,
      NODE_EXTRA_CA_CERTS: services.file('acme-servers.pem', roots.join('\n')),
    };
    const envOf = (id: string) => ({ ...env, FLOTILLA_BIND_ADDRESS: nodeAddress(id) });
    const cluster = await Cluster.prepare({ nodes, backends: 0, setup: 'init', code, envOf });
    for (const node of cluster.nodes) node.process.within = niceness();
    const company = new Company(services, cluster, code);
    company.sharedPassword = password;
    const { directory } = services.acme.default;
    await cluster.start({
      listeners: [{ name: 'http', port: 80, protocol: 'http' }],
      certificates: [{ name: OFFERED.name, acme: { directory, domains: [OFFERED.domain] } }],
      secrets: [
        { name: 'pager', value: PAGER_URL },
        { name: SHARED_SECRET, value: passwordFile(password) },
      ],
      settings: {
        acme: { directory },
        acmeResolvers: [SERVICES_ADDRESS],
        notify: [{ format: 'json', urlSecret: 'pager' }],
      },
    });
    for (const node of cluster.nodes) await company.admit(node);
    return company;
  }

  /** Whether the cluster runs release 0.9.0, which has neither recorded owners nor the field `public`. */
  get isOld(): boolean {
    return readFileSync(join(this.code, 'package.json'), 'utf8').includes('"version": "0.9.');
  }

  get isDisturbed(): boolean {
    return performance.now() < this.#disturbedUntilMs;
  }

  wasDisturbedSince(startMs: number): boolean {
    return this.#disturbedUntilMs > startMs;
  }

  /** Takes nodes out of DNS, as it were, while `action` runs. */
  async without(nodes: readonly ClusterNode[], action: () => Promise<unknown>): Promise<void> {
    this.#disturbedUntilMs = Infinity;
    for (const { id } of nodes) this.serving.delete(id);
    this.#directValidations();
    await action();
    for (const node of nodes) await this.admit(node);
    await this.cluster.waitAllListedReady();
    this.#disturbedUntilMs = performance.now() + AFTERMATH_MS;
  }

  async admit(node: ClusterNode): Promise<void> {
    await node.waitReady().catch((error: unknown) => {
      throw new Error(`${node.id} does not become ready:\n${this.logOf(node.id)}`, { cause: error });
    });
    this.serving.set(node.id, performance.now());
    this.#directValidations();
  }

  isStarved(id: string): boolean {
    return isProxyStarved(this.cluster.node(id).process.pid);
  }

  /** Only the node can tell why it has closed a connection. */
  logOf(id: string): string {
    return indent(this.cluster.node(id).process.output.trim().split('\n').slice(-NODE_LOG_MAX_LINES));
  }

  #directValidations(): void {
    const [id = 'n1'] = this.serving.keys();
    for (const pebble of Object.values(this.services.acme)) pebble.targetHost = nodeAddress(id);
  }

  async run(person: Person, command: Command, ...args: string[]): Promise<Result> {
    await (this.#turn = this.#turn
      .then(() => within(CALM_WITHIN_MS, () => !isOverloaded()))
      .then(() => pass(START_GAP_MS)));
    const { nodes } = this.cluster;
    const source =
      nodes.find(({ id }) => this.serving.has(id)) ?? nodes.find((node) => existsSync(node.file('tokens')))!;
    const env = {
      FLOTILLA_SERVER: nodes.map(({ url }) => url).join(),
      FLOTILLA_CA: source.file('ca.pem'),
      FLOTILLA_TOKEN: person.token ?? source.token,
    };
    const startMs = performance.now();
    const folder = join(this.services.folder, '/');
    const line = `flotilla ${command} ${args.join(' ')}`.replaceAll(folder, '');
    const at = person.log.push(`${stamp()} $ ${line}`) - 1;
    const { code, stdout, stderr } = await flotillaProcess([...command.split(' '), ...args], {
      env,
      code: this.code,
      within: [...niceness(), 'timeout', COMMAND_TIMEOUT],
    });
    const text = stdout + stderr;
    const isSecret = ['tokens create', 'get', 'backup'].includes(command);
    const lines = (isSecret ? stderr : text).replaceAll(folder, '').trim().split('\n');
    person.log[at] +=
      `\n${indent(lines.length > 8 ? [...lines.slice(0, code === 0 ? 0 : 4), '…', ...lines.slice(-4)] : lines)}\n${indent([`exit code ${code} at ${stamp()}`])}`;
    return { code, stdout, text, wasDisturbed: this.wasDisturbedSince(startMs) };
  }

  /** Repeats a command that has failed while a node was stopping, as a person would. */
  async insist(run: () => Promise<Result>): Promise<Result> {
    let result = await run();
    for (let count = 0; count < REPETITIONS_MAX_COUNT && result.code !== 0 && result.wasDisturbed; count++) {
      await within(60_000, () => !this.isDisturbed);
      result = await run();
    }
    return result;
  }

  /** Runs a command of the admin that the story cannot continue without. */
  async must(command: Command, ...args: string[]): Promise<string> {
    const { code, stdout, text } = await this.insist(() => this.run(this.admin, command, ...args));
    if (code !== 0) throw new Error(`flotilla ${command} ${args.join(' ')} exited with ${code}: ${text}`);
    return stdout;
  }

  async createToken(apps: readonly string[], hosts = [`*.${ZONE}`]): Promise<{ name: string; token: string }> {
    const backends = [SERVERS_NETWORK, '*.servers.internal', new URL(this.services.acme.staging.directory).origin];
    const scope = Object.entries({ app: apps, host: hosts, backends }).flatMap(([option, values]) =>
      values.flatMap((value) => [`--${option}`, value]),
    );
    let name = '';
    const create = () =>
      this.run({ token: null, log: [] }, 'tokens create', (name = `token-${++this.#tokensCount}`), ...scope);
    const { code, stdout, text } = await this.insist(create);
    if (code !== 0) throw new Error(`a token could not be created: ${text}`);
    return { name, token: stdout.trim() };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]();
  }
}

export const stamp = (): string => new Date().toISOString().slice(11, 21);
const indent = (lines: readonly string[]): string =>
  lines.map((line) => `             ${line.slice(0, 240)}`).join('\n');
