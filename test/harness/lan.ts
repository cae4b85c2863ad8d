/**
 * Simulates machines on a LAN with network namespaces on a bridge. Each has an interface `eth0` and its own address.
 * Requires root, and changes nothing outside these namespaces.
 */
import { type ChildProcess, execFileSync, fork, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { rounds, waitFor } from '@flotilla/shared/testing';
import type { ApiCall, ApiRequestOptions } from './api.ts';
import type { CallResult, LanTasks, QueryReport, TrafficReport } from './lan-agent.ts';
import { RemoteTasks } from './remote-tasks.ts';
import type { StreamReport, Streams } from './stream-agent.ts';
import { SwitchWatch } from './switch-watch.ts';

const STREAM_AGENT = fileURLToPath(new URL('stream-agent.ts', import.meta.url));
const CALL_TIMEOUT_MS = 5_000;
const HOLDER_WITHIN_MS = 90_000;

/** A connection every 5 ms takes a quarter of a core, so tests that send for a long time do that only in a release run. */
export const SPARSE_TRAFFIC_MS = rounds(40, 5);
/** Options of `waitFor` for conditions that start a program or query several nodes, which costs far more than a pause. */
export const SLOW_POLL = { everyMs: 150 };

/** Returns whether this process can create network namespaces and use nftables. */
export function canMakeNetworks(): boolean {
  if (process.getuid?.() !== 0) return false;
  const name = `fl-try-${process.pid}`;
  try {
    run('ip', ['netns', 'add', name]);
    run('ip', ['netns', 'exec', name, 'nft', 'list', 'tables']);
    return true;
  } catch {
    return false;
  } finally {
    spawnSync('ip', ['netns', 'del', name]);
  }
}

export function run(program: string, args: readonly string[], input = ''): string {
  return execFileSync(program, args, { input, encoding: 'utf8', stdio: ['pipe', 'pipe', 'pipe'] });
}

export interface Machine {
  readonly name: string;
  readonly address: string;
  readonly namespace: string;
  /** The command prefix that runs a program on this machine. */
  readonly within: readonly string[];
}

export class Lan {
  readonly machines: readonly Machine[];
  readonly #bridge: string;
  readonly #switch: SwitchWatch;

  /** Creates one machine per name, with the addresses 10.77.0.1, 10.77.0.2 … and fd77::1, fd77::2 … */
  constructor(names: readonly string[]) {
    const tag = `fl${process.pid}`;
    this.#bridge = `${tag}-lan`;
    run('ip', ['netns', 'add', this.#bridge]);
    const lan = ['-n', this.#bridge];
    run('ip', [...lan, 'link', 'add', 'br0', 'type', 'bridge', 'forward_delay', '0']);
    // A real switch has no IP firewall. Disable bridge netfilter so that benchmarks do not include its cost.
    const off = ['iptables', 'ip6tables'].map((kind) => `net.bridge.bridge-nf-call-${kind}=0`);
    run('ip', ['netns', 'exec', this.#bridge, 'sysctl', '-qew', ...off]);
    run('ip', [...lan, 'link', 'set', 'br0', 'up']);
    this.machines = names.map((name, index) => {
      const namespace = `${tag}-${name}`;
      const address = `10.77.0.${index + 1}`;
      run('ip', ['netns', 'add', namespace]);
      run('ip', ['-n', namespace, 'link', 'set', 'lo', 'up']);
      return { name, address, namespace, within: ['ip', 'netns', 'exec', namespace] };
    });
    for (const name of names) this.connect(name);
    this.#switch = new SwitchWatch(this.#bridge);
  }

  /** Creates the machine's interface, with its addresses. */
  connect(name: string): void {
    const { namespace } = this.machine(name);
    const port = ['link', 'add', `to-${name}`, 'up', 'master', 'br0'];
    run('ip', ['-n', this.#bridge, ...port, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace]);
    this.assignAddresses(name);
  }

  /** Brings `eth0` up and adds its addresses. `options` is appended to `ip addr add`. */
  assignAddresses(name: string, options = ''): void {
    const { namespace, address } = this.machine(name);
    const commands = [
      'link set eth0 up',
      `addr add ${address}/24 dev eth0 ${options}`,
      `addr add fd77::${address.split('.')[3]}/64 dev eth0 nodad ${options}`,
    ];
    run('ip', ['-n', namespace, '-batch', '-'], `${commands.join('\n')}\n`);
  }

  machine(name: string): Machine {
    const found = this.machines.find((machine) => machine.name === name);
    if (found === undefined) throw new Error(`unknown machine ${name}`);
    return found;
  }

  /** Runs shell commands on a machine and returns their output. Throws if one of them fails. */
  shell(name: string, script: string, input = ''): string {
    return run('ip', ['netns', 'exec', this.machine(name).namespace, 'sh', '-ec', script], input);
  }

  /** Plugs in or unplugs the machine's network cable. */
  plug(name: string, isConnected: boolean): void {
    run('ip', ['-n', this.#bridge, 'link', 'set', `to-${name}`, isConnected ? 'up' : 'down']);
  }

  /** Removes an address from a machine if it is present. */
  removeAddress(name: string, address: string): void {
    run('ip', ['-n', this.machine(name).namespace, 'addr', 'flush', 'dev', 'eth0', 'to', address]);
  }

  /** Drops all frames between each pair of machines, replacing earlier partitions. An empty list heals the network. */
  partition(pairs: readonly (readonly [string, string])[]): void {
    const rules = pairs.flatMap(([a, b]) => [
      `  iifname "to-${a}" oifname "to-${b}" drop`,
      `  iifname "to-${b}" oifname "to-${a}" drop`,
    ]);
    const table = ['table bridge cut', 'delete table bridge cut'];
    if (rules.length > 0)
      table.push('table bridge cut {', ' chain f {', '  type filter hook forward priority 0;', ...rules, ' }', '}');
    run('ip', ['netns', 'exec', this.#bridge, 'nft', '-f', '-'], `${table.join('\n')}\n`);
  }

  /** Ends all partitions, plugs all machines in and resumes their processes. */
  heal(): void {
    this.partition([]);
    for (const { name } of this.machines) {
      this.plug(name, true);
      this.signalAll(name, 'SIGCONT');
    }
  }

  /** Makes the switch drop this share of all frames. */
  loseFrames(percent: number): void {
    const chain = `chain f { type filter hook forward priority 0; numgen random mod 100 < ${percent} drop; }`;
    run('ip', ['netns', 'exec', this.#bridge, 'nft', `table bridge loss { ${chain}; }`]);
  }

  /** Kills all processes on a machine. */
  powerOff(name: string): void {
    this.signalAll(name, 'SIGKILL');
  }

  signalAll(name: string, signal: NodeJS.Signals): void {
    signalProcesses(this.machine(name).namespace, signal, isAddressMonitor);
  }

  /**
   * Kills the remaining processes and deletes the network. Throws if a MAC address appeared on several switch ports.
   */
  remove(): void {
    for (const { namespace } of [...this.machines, { namespace: this.#bridge }]) {
      signalProcesses(namespace, 'SIGKILL');
      run('ip', ['netns', 'del', namespace]);
    }
    this.#switch.check();
  }
}

/** Identifies the `ip monitor` process of an `AddressWatch`, which must survive faults injected into its namespace. */
function isAddressMonitor(pid: string): boolean {
  return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('\0monitor\0');
}

function signalProcesses(
  namespace: string,
  signal: NodeJS.Signals,
  isSpared: (pid: string) => boolean = () => false,
): void {
  for (const pid of run('ip', ['netns', 'pids', namespace]).split('\n')) {
    try {
      if (pid !== '' && !isSpared(pid)) process.kill(Number(pid), signal);
    } catch {
      // The process has already exited.
    }
  }
}

/** Passes a machine's kernel events to `onLine`. Each line starts with a UTC timestamp in brackets. */
export function monitor(
  { namespace }: Machine,
  object: 'address' | 'neigh',
  onLine: (line: string) => void,
): ChildProcess {
  const child = spawn('ip', ['-ts', '-o', '-n', namespace, 'monitor', object], {
    stdio: ['ignore', 'pipe', 'ignore'],
    env: { ...process.env, TZ: 'UTC' },
  });
  // The monitor timestamps each event when it reads it, so it must not wait for a CPU.
  spawnSync('chrt', ['--fifo', '--pid', '1', String(child.pid)]);
  createInterface(child.stdout).on('line', onLine);
  return child;
}

/** Shorter overlaps are ignored, because scheduling can delay the `ip monitor` processes by this much. */
const OVERLAP_TOLERANCE_MS = 25;

interface Overlap {
  readonly address: string;
  readonly machines: readonly string[];
  readonly ms: number;
}

/** Uses kernel address events to measure how long an address was assigned to several machines at once. */
export class AddressWatch {
  readonly #monitors: readonly ChildProcess[];
  readonly #holders = new Map<string, Set<string>>();
  readonly #overlaps: Overlap[] = [];
  readonly #since = new Map<string, { readonly machines: string[]; readonly atMs: number }>();
  readonly addresses: readonly string[];
  readonly events: string[] = [];

  constructor(machines: readonly Machine[], addresses: readonly string[]) {
    this.addresses = addresses;
    this.#monitors = machines.map((machine) => monitor(machine, 'address', (line) => this.#read(machine.name, line)));
  }

  /** Includes overlaps that have not ended. */
  get overlaps(): readonly Overlap[] {
    const open = [...this.#since].map(([address, { machines, atMs }]) => ({
      address,
      machines,
      ms: Date.now() - atMs,
    }));
    return [...this.#overlaps, ...open.filter(({ ms }) => ms > OVERLAP_TOLERANCE_MS)];
  }

  holders(address: string): readonly string[] {
    return [...(this.#holders.get(address) ?? [])];
  }

  /** Waits until a machine has the address, and returns its name. */
  holder(address: string): Promise<string> {
    return waitFor(`a holder of ${address}`, () => this.holders(address)[0], { timeoutMs: HOLDER_WITHIN_MS });
  }

  /** Whether each watched address in the cluster's status is only on its holder, and is not about to move. */
  agreesWith(status: readonly { address: string; holders: readonly string[]; movingTo: unknown }[]): boolean {
    return status.every(({ address, holders, movingTo }) => {
      const [ip = ''] = address.split('/');
      const [on, ...more] = this.holders(ip);
      const isHeld = movingTo === null && on !== undefined && on === holders[0] && more.length === 0;
      return isHeld || !this.addresses.includes(ip);
    });
  }

  end(): void {
    for (const child of this.#monitors) child.kill();
  }

  #read(machine: string, line: string): void {
    const match = /^\[([^\]]+)\]\s*(Deleted )?.* inet6? ([0-9a-f.:]+)\//.exec(line);
    const address = match?.[3] ?? '';
    if (match === null || !this.addresses.includes(address)) return;
    const atMs = Date.parse(`${match[1] ?? ''}Z`);
    const on = this.#holders.get(address) ?? new Set<string>();
    this.#holders.set(address, on);
    const before = on.size;
    if (match[2] === undefined) on.add(machine);
    else on.delete(machine);
    if (on.size !== before) this.events.push(`${match[1]} ${address} ${match[2] === undefined ? '+' : '-'}${machine}`);
    const since = this.#since.get(address);
    if (since !== undefined && on.size < 2) {
      const ms = atMs - since.atMs;
      if (ms > OVERLAP_TOLERANCE_MS) this.#overlaps.push({ address, machines: since.machines, ms });
      this.#since.delete(address);
    }
    if (since === undefined && on.size >= 2) this.#since.set(address, { machines: [...on], atMs });
  }
}

/** Starts `stream-agent.ts` on a machine, to serve or hold long-lived connections. */
export function streamAgent({ name, within }: Machine, args: readonly string[]): ChildProcess {
  const [program = '', ...prefixArgs] = within;
  const env = { ...process.env, MACHINE_NAME: name };
  return fork(STREAM_AGENT, args, { execPath: program, execArgv: [...prefixArgs, process.execPath], env });
}

/** Opens long-lived connections from a machine. The returned function closes them and reports which ones broke. */
export async function holdStreams(
  machine: Machine,
  ...groups: readonly Streams[]
): Promise<() => Promise<StreamReport>> {
  const agent = streamAgent(machine, ['hold', JSON.stringify(groups)]);
  await once(agent, 'message');
  return async () => {
    const response = once(agent, 'message') as Promise<[StreamReport]>;
    agent.send('end');
    return (await response)[0];
  };
}

/** Controls a `lan-agent.ts` process, which sends requests from one of the machines. */
export class Agent extends RemoteTasks<LanTasks> {
  constructor({ within }: Machine) {
    super(new URL('lan-agent.ts', import.meta.url), within);
  }

  /** Sends an HTTP request from the machine. Returns status 0 if there is no response. */
  call(method: string, url: string, options: ApiRequestOptions = { timeoutMs: CALL_TIMEOUT_MS }): Promise<CallResult> {
    return this.run('call', method, url, options);
  }

  /** Creates a client for an API that the machine can reach. A call rejects only if no response arrives. */
  apiOf(base: string): ApiCall {
    return async (method, path, options = {}) => {
      const result = await this.call(method, base + path, options);
      if (result.status === 0) throw new Error(result.text);
      return { ...result, headers: new Headers(result.headers) };
    };
  }

  /** Sends a request on a new connection every `intervalMs` until `stopTraffic` is called. */
  async startTraffic(url: string, intervalMs = 5): Promise<void> {
    await this.run('startTraffic', url, intervalMs);
  }

  stopTraffic(): Promise<TrafficReport> {
    return this.run('stopTraffic');
  }

  /** Sends one DNS query. Returns the IPv4 addresses of the name, separated by commas, or an error code. */
  resolve(server: string, name: string): Promise<string> {
    return this.run('resolve', server, name);
  }

  /** Sends a DNS query every few milliseconds until it is stopped. */
  async startQueries(server: string, name: string): Promise<void> {
    await this.run('startQueries', server, name);
  }

  stopQueries(): Promise<QueryReport> {
    return this.run('stopQueries');
  }
}
