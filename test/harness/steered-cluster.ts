/** Three nodes in separate network namespaces that share virtual addresses, plus a client. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { waitFor } from '@flotilla/shared/testing';
import { AddressWatch, Agent, Lan, type Machine, SLOW_POLL } from './lan.ts';
import { FlotillaProcess } from './process.ts';

const NAMES = ['n1', 'n2', 'n3'] as const;
const WAIT = { ...SLOW_POLL, timeoutMs: 90_000 };
/** A listener that redirects, so it needs no backend. */
const LISTENER = { name: 'web', port: 80, protocol: 'http', routes: [{ redirect: { path: '/there' } }] };

const DYNALITE_AGENT = fileURLToPath(new URL('dynalite-agent.ts', import.meta.url));

/** Keeps the AWS SDK from looking for credentials elsewhere. */
export const AWS_TEST_ENVIRONMENT = {
  AWS_ACCESS_KEY_ID: 'AKIDTEST',
  AWS_SECRET_ACCESS_KEY: 'secret',
  AWS_EC2_METADATA_DISABLED: 'true',
};

export class SteeredCluster {
  readonly lan: Lan;
  readonly client: Agent;
  readonly watch: AddressWatch;
  readonly nodes: ReadonlyMap<string, FlotillaProcess>;
  readonly #directory = mkdtempSync(join(tmpdir(), 'flotilla-steered-'));

  /** `addresses` are the virtual addresses to watch, without prefix length. `others` names additional machines. */
  constructor(
    addresses: readonly string[],
    settings: (name: string) => Readonly<Record<string, string>> = () => ({}),
    others: readonly string[] = [],
  ) {
    this.lan = new Lan([...NAMES, 'client', ...others]);
    this.client = new Agent(this.lan.machine('client'));
    const machines = this.machines();
    const peers = machines.map(({ name, address }) => `${name}=${address}:7500`).join(',');
    this.watch = new AddressWatch(machines, addresses);
    this.nodes = new Map(
      machines.map(({ name, address, within }) => {
        const node = new FlotillaProcess(['node', '--stop-on-stdin-close'], {
          FLOTILLA_NODE_ID: name,
          FLOTILLA_DATA_DIR: join(this.#directory, name),
          FLOTILLA_PEERS: peers,
          FLOTILLA_API_LISTEN: `${address}:7400`,
          FLOTILLA_RAFT_LISTEN: `${address}:7500`,
          FLOTILLA_CLUSTER_SECRET: 'a secret of these three nodes alone',
          FLOTILLA_INSECURE: '1',
          FLOTILLA_PROXY_THREADS: '1',
          FLOTILLA_WARM_UP_MS: '0',
          FLOTILLA_BIND_ADDRESS: '::',
          ...settings(name),
        });
        node.within = within;
        return [name, node];
      }),
    );
  }

  machines(): readonly Machine[] {
    return NAMES.map((name) => this.lan.machine(name));
  }

  node(name: string): FlotillaProcess {
    const found = this.nodes.get(name);
    if (found === undefined) throw new Error(`unknown node ${name}`);
    return found;
  }

  api(name: string, path: string): string {
    return `http://${this.lan.machine(name).address}:7400${path}`;
  }

  /** The value for `--server`. */
  get servers(): string {
    return this.machines()
      .map(({ address }) => `${address}:7400`)
      .join();
  }

  /** Starts etcd on one of the additional machines. It is killed when the network is removed. */
  startEtcd(machine: string): void {
    const { address, within } = this.lan.machine(machine);
    const url = `http://${address}:2379`;
    const urls = ['--listen-client-urls', url, '--advertise-client-urls', url];
    const [program = '', ...args] = [...within, 'etcd', '--data-dir', join(this.#directory, machine), ...urls];
    spawn(program, args, { stdio: 'ignore' });
  }

  /** Starts the DynamoDB API on port 8000 of an additional machine. It is killed when the network is removed. */
  async startDynalite(machine: string): Promise<void> {
    const { address, within } = this.lan.machine(machine);
    const [program, ...args] = [...within, process.execPath, DYNALITE_AGENT, address, '8000'];
    const env = { ...process.env, ...AWS_TEST_ENVIRONMENT };
    await once(spawn(program, args, { env, stdio: ['ignore', 'pipe', 'inherit'] }).stdout, 'data');
  }

  /** Resolves when all nodes are ready and every address is held. */
  async start(
    steering: { readonly addresses: readonly object[]; readonly dns?: object; readonly leaseMs?: number },
    more: object = {},
  ): Promise<void> {
    for (const node of this.nodes.values()) node.start();
    await this.configure(steering, more);
    await this.settled();
  }

  async configure(steering: object, more: object = {}): Promise<void> {
    const body = { listeners: [LISTENER], steering, ...more };
    const put = async () => (await this.client.call('PUT', this.api('n1', '/v1/config'), body)).status === 200;
    await waitFor('the configuration to be accepted', put, WAIT);
  }

  async ready(): Promise<void> {
    const isReady = async (name: string) => (await this.client.call('GET', this.api(name, '/ready'))).status === 200;
    // Usually only one node is starting, and the others need not be polled meanwhile.
    for (const name of NAMES) await waitFor(`${name} to be ready`, () => isReady(name), WAIT);
    const all = async () => (await Promise.all(NAMES.map(isReady))).every(Boolean);
    await waitFor('all nodes to be ready', all, WAIT);
  }

  async settled(): Promise<void> {
    await this.ready();
    // Wait until every node can hold addresses and no move is pending.
    await waitFor('the addresses to settle', () => this.#isSettled(), WAIT);
  }

  async #isSettled(): Promise<boolean> {
    const { status, body } = await this.client.call('GET', this.api('n1', '/v1/steering'));
    if (status !== 200) return false;
    const { addresses, nodes } = body as {
      readonly addresses: readonly {
        readonly address: string;
        readonly holders: readonly string[];
        movingTo: unknown;
      }[];
      readonly nodes: readonly unknown[];
    };
    const isHeld = addresses.every(({ address, holders, movingTo }) => {
      const [on, ...more] = this.watch.holders(address.split('/')[0] ?? '');
      return movingTo === null && on !== undefined && on === holders[0] && more.length === 0;
    });
    return nodes.length === NAMES.length && isHeld;
  }

  async makeLeader(name: string): Promise<void> {
    const isLeader = async (): Promise<boolean> => {
      const { body } = await this.client.call('GET', this.api(name, '/v1/status'));
      if ((body as { leader?: { id: string } | null } | null)?.leader?.id === name) return true;
      await this.client.call('POST', this.api(name, '/v1/leader/transfer'), { to: name });
      return false;
    };
    await waitFor(`${name} to be the leader`, isLeader, WAIT);
  }

  async holder(address: string): Promise<string> {
    return waitFor(`a holder of ${address}`, () => this.watch.holders(address)[0] ?? null, WAIT);
  }

  remove(): void {
    this.watch.end();
    this.client.end();
    try {
      this.lan.remove();
    } finally {
      rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
    }
  }
}
