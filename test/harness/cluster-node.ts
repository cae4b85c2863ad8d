/** One node of a test cluster: its process, its API, its files and the commands that an operator runs for it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parse, stringify } from 'yaml';
import type { CommandResult } from '@flotilla/cli/testing';
import { waitFor } from '@flotilla/shared/testing';
import { type ApiCall, apiOf } from './api.ts';
import type { ClusterLan } from './cluster-lan.ts';
import type { Variables } from './cluster-options.ts';
import { flotilla, FlotillaProcess, REPOSITORY } from './process.ts';

export const READY_WITHIN_MS = 90_000;
/** Polls are infrequent because `flotilla init` enables TLS for the API, and each request then needs a new handshake. */
const POLL = { timeoutMs: READY_WITHIN_MS, everyMs: 200 };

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

export interface NodePlan {
  readonly id: string;
  readonly host: string;
  readonly ports: { readonly api: number; readonly raft: number; readonly web: number };
  readonly settingsFile: string;
  readonly dataDir: string;
  readonly env: Variables;
  /** Whether `init` or `join` writes the node's settings and credentials. */
  readonly usesInit: boolean;
  readonly lan: ClusterLan | undefined;
}

export class ClusterNode {
  readonly id: string;
  readonly host: string;
  /** HOST:PORT */
  readonly api: string;
  /** The URL of the API. */
  readonly url: string;
  readonly webPort: number;
  readonly settingsFile: string;
  /** The directory of the settings file. Only nodes from `init` and `join` have one each. */
  readonly directory: string;
  readonly dataDir: string;
  readonly process: FlotillaProcess;
  /** Sends one request to the API, from the client's machine if there is a LAN. */
  readonly call: ApiCall;
  /** The options of `init` and `join`. */
  readonly setupOptions: readonly string[];
  readonly #plan: NodePlan;

  constructor(plan: NodePlan) {
    const { id, host, ports, settingsFile, usesInit, lan } = plan;
    this.#plan = plan;
    this.id = id;
    this.host = host;
    this.api = `${host}:${ports.api}`;
    this.url = `${usesInit ? 'https' : 'http'}://${this.api}`;
    this.webPort = ports.web;
    this.settingsFile = settingsFile;
    this.directory = dirname(settingsFile);
    this.dataDir = plan.dataDir;
    this.process = new FlotillaProcess(['node', '--config', settingsFile, '--stop-on-stdin-close'], plan.env, id);
    if (lan !== undefined) this.process.within = lan.machine(id).within;
    const call = lan?.client.apiOf(this.url) ?? apiOf(this.url);
    this.call = usesInit
      ? async (method, path, options) => call(method, path, { token: this.token, ca: this.read('ca.pem'), ...options })
      : call;
    this.setupOptions = `--node-id ${id} --advertise ${host} --api-port ${ports.api} --raft-port ${ports.raft}`.split(
      ' ',
    );
  }

  get isRunning(): boolean {
    return this.process.isRunning;
  }

  /** The admin token of a node from `init` or `join`. */
  get token(): string {
    return /^admin@cluster:(\w{64})$/m.exec(this.read('tokens'))![1]!;
  }

  file(name: string): string {
    return join(this.directory, name);
  }

  read(name: string): string {
    return readFileSync(this.file(name), 'utf8');
  }

  write(name: string, text: string): void {
    writeFileSync(this.file(name), text);
  }

  /** Starts the process, and waits until the node lacks nothing to be ready but listeners. */
  async start(): Promise<void> {
    this.process.start();
    const isOperational = async (): Promise<boolean> => {
      const { body, text } = await this.call('GET', '/ready');
      if (body.operational !== true) throw new Error(text);
      return true;
    };
    await waitFor(`${this.id} to be operational`, isOperational, POLL);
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

  /** Repeats an idempotent request after any failure, and returns the body of the first successful response. */
  async callUntilOk(method: string, path: string, body?: object) {
    const attempt = async () => {
      const response = await this.call(method, path, { body });
      if (response.status >= 300) throw new Error(`${response.status} ${response.text}`);
      return response;
    };
    return (await waitFor(`${method} ${path} on ${this.id}`, attempt, POLL)).body;
  }

  /** Runs a command in the node's version: on its machine after `init`, and otherwise as a client of its API. */
  run(...args: string[]): Promise<CommandResult> {
    const { usesInit, lan } = this.#plan;
    const { code } = this.process;
    return flotilla(args, {
      env: usesInit ? { FLOTILLA_DIR: this.directory } : { FLOTILLA_SERVER: this.api },
      ...(code !== REPOSITORY && { code }),
      ...(lan && { within: lan.machine(usesInit ? this.id : 'client').within }),
    });
  }

  /** Like `run`, but throws if the command fails. Returns its standard output and error. */
  async must(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...args);
    if (code !== 0) throw new Error(`${this.id}: flotilla ${args.join(' ')} exited with ${code}: ${stdout}${stderr}`);
    return stdout + stderr;
  }

  /** Sets up a stopped node without data so that it joins through `member` at its next start, with the same addresses. */
  async joinThrough(member: ClusterNode): Promise<void> {
    if (this.#plan.usesInit) {
      const [, address, token] = /join (\S+) --token (\S+)/.exec(await member.must('join-token'))!;
      await this.must('join', address!, '--token', token!, ...this.setupOptions);
      return;
    }
    const { peers = '', ...settings } = parse(readFileSync(this.settingsFile, 'utf8')) as Record<string, string>;
    const own = peers.split(',').find((peer) => peer.startsWith(`${this.id}=`));
    const raftAdvertise = own?.slice(this.id.length + 1) ?? settings['raftAdvertise'];
    writeFileSync(this.settingsFile, stringify({ ...settings, raftAdvertise, join: member.api }));
  }
}
