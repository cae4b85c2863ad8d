/** Three nodes from `init` and `join` on loopback, which serve an HTTPS site. Each has its own files and local commands. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BackendThread, type CommandResult } from '@flotilla/cli/testing';
import { sendRequest } from '@flotilla/shared/runtime';
import { CERTIFICATE_ONE, freePorts, waitFor } from '@flotilla/shared/testing';
import { TEST_SETTINGS } from './cluster.ts';
import { flotilla, FlotillaProcess, REPOSITORY } from './process.ts';
import { SPARSE_PAUSE_MS, Traffic } from './traffic.ts';

const SITE_PORT = 8443;
/** Each poll costs a TLS handshake. */
const POLL = { everyMs: 250 };

export class ManagedNode {
  readonly id: string;
  readonly directory: string;
  readonly api: string;
  readonly sitePort: number;
  readonly process: FlotillaProcess;
  /** The options of `init` and `join`. */
  readonly setupOptions: readonly string[];

  constructor(id: string, directory: string, [api, raft, site]: readonly number[]) {
    this.id = id;
    this.directory = directory;
    this.api = `https://127.0.0.1:${api}`;
    this.sitePort = site!;
    this.setupOptions = `--node-id ${id} --advertise 127.0.0.1 --api-port ${api} --raft-port ${raft}`.split(' ');
    const own = {
      FLOTILLA_PROXY_THREADS: '1',
      FLOTILLA_BIND_ADDRESS: '127.0.0.1',
      FLOTILLA_PORT_OFFSET: `${site! - SITE_PORT}`,
    };
    this.process = new FlotillaProcess(
      ['node', '--config', this.file('flotilla.yaml'), '--stop-on-stdin-close'],
      { ...TEST_SETTINGS, ...own },
      id,
    );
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

  get token(): string {
    return /^admin@cluster:(\w{64})$/m.exec(this.read('tokens'))![1]!;
  }

  /** Runs a command as on the node's machine. */
  run(...args: string[]): Promise<CommandResult> {
    return flotilla(args, { env: { FLOTILLA_DIR: this.directory }, code: this.process.code });
  }

  /** Like `run`, but throws if the command fails. Returns its standard output and error. */
  async must(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...args);
    if (code !== 0) throw new Error(`${this.id}: flotilla ${args.join(' ')} exited with ${code}: ${stdout}${stderr}`);
    return stdout + stderr;
  }

  async call(
    method: string,
    path: string,
    { body, token = this.token, ca = this.read('ca.pem') }: { body?: object; token?: string; ca?: string } = {},
  ) {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const { status, text } = await sendRequest(this.api + path, {
      method,
      headers,
      body: body ? JSON.stringify(body) : null,
      tls: { ca },
      agent: false,
    });
    return { status, text, body: text.startsWith('{') ? JSON.parse(text) : null };
  }

  async start(): Promise<void> {
    this.process.start();
    await waitFor(
      `${this.id} to be operational`,
      async () => {
        const { body, text } = await this.call('GET', '/ready');
        if (!body.operational) throw new Error(text);
        return true;
      },
      POLL,
    );
  }

  async joinThrough(member: ManagedNode): Promise<void> {
    const [, address, token] = /join (\S+) --token (\S+)/.exec(await member.must('join-token'))!;
    await this.must('join', address!, '--token', token!, ...this.setupOptions);
    await this.start();
  }
}

export class ManagedCluster {
  readonly directory = mkdtempSync(join(tmpdir(), 'flotilla-managed-'));
  readonly nodes: readonly [ManagedNode, ManagedNode, ManagedNode];
  /** Requests through every node, from the start. */
  readonly traffic: Traffic;
  readonly #backend: BackendThread;

  private constructor(ports: readonly number[]) {
    const node = (n: number) => new ManagedNode(`n${n}`, join(this.directory, `n${n}`), ports.slice(3 * n - 2));
    this.nodes = [node(1), node(2), node(3)];
    this.#backend = new BackendThread('b1', ports[0]!);
    const targets = this.nodes.map(({ id, sitePort }) => ({ id, host: '127.0.0.1', port: sitePort, isTls: true }));
    this.traffic = new Traffic({ targets, pauseMs: SPARSE_PAUSE_MS });
  }

  /** `code` is the checkout that sets the nodes up and runs them. */
  static async start(code = REPOSITORY): Promise<ManagedCluster> {
    await using cleanup = new AsyncDisposableStack();
    const cluster = cleanup.use(new ManagedCluster(await freePorts(10)));
    const [first, ...others] = cluster.nodes;
    for (const { process } of cluster.nodes) process.code = code;
    await cluster.#backend.start();
    await first.must('init', ...first.setupOptions);
    await first.start();
    await Promise.all(others.map((node) => node.joinThrough(first)));
    await cluster.write('PUT', '/v1/config', {
      certificates: [{ name: 'site', ...CERTIFICATE_ONE }],
      listeners: [
        { name: 'web', port: SITE_PORT, protocol: 'https', tls: { certificates: ['site'] }, routes: [{ pool: 'api' }] },
      ],
      pools: [{ name: 'api', backends: [{ id: 'b1', address: `127.0.0.1:${cluster.#backend.port}` }] }],
    });
    await cluster.waitHealthy();
    cluster.traffic.start();
    cleanup.move();
    return cluster;
  }

  /** Repeats an idempotent write until a node confirms it, and returns the revision. */
  write(method: string, path: string, body: object): Promise<number> {
    return waitFor(`${method} ${path}`, async () => {
      const response = await this.nodes.find(({ process }) => process.isRunning)!.call(method, path, { body });
      if (response.status !== 200) throw new Error(response.text);
      return response.body.revision as number;
    });
  }

  /** Waits until every node lists three ready voters. A node that cannot decrypt a key or secret is not ready. */
  async waitHealthy(): Promise<void> {
    for (const node of this.nodes)
      await waitFor(
        `${node.id} to list three ready voters`,
        async () => {
          const items: { voter: boolean; ready: boolean }[] = (await node.call('GET', '/v1/members')).body.items;
          return items.length === 3 && items.every(({ voter, ready }) => voter && ready);
        },
        POLL,
      );
  }

  async kill(node: ManagedNode): Promise<void> {
    this.traffic.markDown(node.id);
    await node.process.end('SIGKILL');
  }

  async revive(node: ManagedNode): Promise<void> {
    await node.start();
    this.traffic.markUp(node.id);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.traffic.stop();
    await Promise.all(this.nodes.map(({ process }) => process.end('SIGKILL')));
    await this.#backend.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
