/**
 * Machines on one network, as network namespaces on a bridge: each with an interface `eth0` and an address of its own. Needs root;
 * nothing outside these namespaces is touched.
 */
import { type ChildProcess, execFileSync, fork, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { AgentAnswer, AgentTask, QueryReport, TrafficReport } from './lan-agent.ts';
import type { StreamKind, StreamReport } from './stream-agent.ts';
import { SwitchWatch } from './switch-watch.ts';

const AGENT = fileURLToPath(new URL('lan-agent.ts', import.meta.url));
const STREAM_AGENT = fileURLToPath(new URL('stream-agent.ts', import.meta.url));

/** Whether this machine lets us make namespaces and rules. */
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
  /** Runs what follows on that machine. */
  readonly within: readonly string[];
}

export class Lan {
  readonly machines: readonly Machine[];
  readonly #bridge: string;
  readonly #switch: SwitchWatch;

  /** `names`: of the machines; they get 10.77.0.1, 10.77.0.2 … and fd77::1, fd77::2 … */
  constructor(names: readonly string[]) {
    const tag = `fl${process.pid}`;
    this.#bridge = `${tag}-lan`;
    run('ip', ['netns', 'add', this.#bridge]);
    const lan = ['-n', this.#bridge];
    run('ip', [...lan, 'link', 'add', 'br0', 'type', 'bridge', 'forward_delay', '0']);
    // A switch has no IP firewall. Where the kernel gives bridges one, benchmarks would charge each balancer for it.
    const off = ['iptables', 'ip6tables'].map((kind) => `net.bridge.bridge-nf-call-${kind}=0`);
    run('ip', ['netns', 'exec', this.#bridge, 'sysctl', '-qew', ...off]);
    run('ip', [...lan, 'link', 'set', 'br0', 'up']);
    this.machines = names.map((name, at) => {
      const namespace = `${tag}-${name}`;
      const address = `10.77.0.${at + 1}`;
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

  /** `options`: more words for `ip addr add`. */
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
    const found = this.machines.find((one) => one.name === name);
    if (found === undefined) throw new Error(`there is no machine ${name}`);
    return found;
  }

  /** Its cable is pulled out, or put back. */
  plug(name: string, isIn: boolean): void {
    run('ip', ['-n', this.#bridge, 'link', 'set', `to-${name}`, isIn ? 'up' : 'down']);
  }

  /** Takes an address off a machine, where it is there. */
  forget(name: string, address: string): void {
    run('ip', ['-n', this.machine(name).namespace, 'addr', 'flush', 'dev', 'eth0', 'to', address]);
  }

  /** Nothing passes between these pairs any more; none: all is well again. */
  separate(pairs: readonly (readonly [string, string])[]): void {
    const rules = pairs.flatMap(([a, b]) => [
      `  iifname "to-${a}" oifname "to-${b}" drop`,
      `  iifname "to-${b}" oifname "to-${a}" drop`,
    ]);
    const table = ['table bridge cut', 'delete table bridge cut'];
    if (rules.length > 0)
      table.push('table bridge cut {', ' chain f {', '  type filter hook forward priority 0;', ...rules, ' }', '}');
    run('ip', ['netns', 'exec', this.#bridge, 'nft', '-f', '-'], `${table.join('\n')}\n`);
  }

  /** Everything that runs on a machine ends at once. */
  powerOff(name: string): void {
    this.signalAll(name, 'SIGKILL');
  }

  signalAll(name: string, signal: NodeJS.Signals): void {
    signalProcesses(this.machine(name).namespace, signal, isWatching);
  }

  /** Ends what still runs there, and the network. Throws where a machine has misled the switch. */
  remove(): void {
    for (const { namespace } of [...this.machines, { namespace: this.#bridge }]) {
      signalProcesses(namespace, 'SIGKILL');
      run('ip', ['netns', 'del', namespace]);
    }
    this.#switch.check();
  }
}

/** An `AddressWatch` looks on from outside, though the kernel counts it among the machine's processes. */
function isWatching(pid: string): boolean {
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
      // Gone by itself.
    }
  }
}

/** The processes that tell of changes may be so late: they take their turns with everything else. */
const LATE_MS = 25;

interface Overlap {
  readonly address: string;
  readonly machines: readonly string[];
  readonly ms: number;
}

/** Tells for how long an address stood on the interfaces of several machines at once, as the kernels report it. */
export class AddressWatch {
  readonly #monitors: readonly ChildProcess[];
  readonly #on = new Map<string, Set<string>>();
  readonly #overlaps: Overlap[] = [];
  readonly #since = new Map<string, { readonly machines: string[]; readonly atMs: number }>();
  readonly events: string[] = [];

  constructor(machines: readonly Machine[], addresses: readonly string[]) {
    this.#monitors = machines.map(({ name, namespace }) => {
      const child = spawn('ip', ['-ts', '-o', '-n', namespace, 'monitor', 'address'], {
        stdio: ['ignore', 'pipe', 'ignore'],
        env: { ...process.env, TZ: 'UTC' },
      });
      // The monitor timestamps each event when it reads it, so it must not wait for a CPU.
      spawnSync('chrt', ['--fifo', '--pid', '1', String(child.pid)]);
      let rest = '';
      child.stdout.setEncoding('utf8').on('data', (text: string) => {
        const lines = (rest + text).split('\n');
        rest = lines.pop() ?? '';
        for (const line of lines) this.#read(name, line, addresses);
      });
      return child;
    });
  }

  /** Includes overlaps that have not ended. */
  get overlaps(): readonly Overlap[] {
    const open = [...this.#since].map(([address, { machines, atMs }]) => ({
      address,
      machines,
      ms: Date.now() - atMs,
    }));
    return [...this.#overlaps, ...open.filter(({ ms }) => ms > LATE_MS)];
  }

  holders(address: string): readonly string[] {
    return [...(this.#on.get(address) ?? [])];
  }

  end(): void {
    for (const monitor of this.#monitors) monitor.kill();
  }

  #read(machine: string, line: string, addresses: readonly string[]): void {
    const match = /^\[([^\]]+)\]\s*(Deleted )?.* inet6? ([0-9a-f.:]+)\//.exec(line);
    const address = match?.[3] ?? '';
    if (match === null || !addresses.includes(address)) return;
    const atMs = Date.parse(`${match[1] ?? ''}Z`);
    const on = this.#on.get(address) ?? new Set<string>();
    this.#on.set(address, on);
    const before = on.size;
    if (match[2] === undefined) on.add(machine);
    else on.delete(machine);
    if (on.size !== before) this.events.push(`${match[1]} ${address} ${match[2] === undefined ? '+' : '-'}${machine}`);
    const since = this.#since.get(address);
    if (since !== undefined && on.size < 2) {
      const ms = atMs - since.atMs;
      if (ms > LATE_MS) this.#overlaps.push({ address, machines: since.machines, ms });
      this.#since.delete(address);
    }
    if (since === undefined && on.size >= 2) this.#since.set(address, { machines: [...on], atMs });
  }
}

/** A process on one of the machines that serves or holds connections: see `stream-agent.ts`. */
export function streamAgent({ within: [program = '', ...more] }: Machine, args: readonly string[]): ChildProcess {
  return fork(STREAM_AGENT, args, { execPath: program, execArgv: [...more, process.execPath] });
}

export interface Streams {
  readonly host: string;
  readonly port: number;
  readonly count: number;
  readonly kind?: StreamKind;
}

/** Connections from a machine that stay open until the answer is called, which tells what became of them. */
export async function holdStreams(machine: Machine, streams: Streams): Promise<() => Promise<StreamReport>> {
  const { host, port, count, kind = 'echo' } = streams;
  const agent = streamAgent(machine, ['hold', host, String(port), String(count), kind]);
  await once(agent, 'message');
  return async () => {
    const answer = once(agent, 'message') as Promise<[StreamReport]>;
    agent.send('end');
    return (await answer)[0];
  };
}

/** A process on one of the machines that asks and measures for the test. */
export class Agent {
  readonly #child: ChildProcess;
  readonly #open = new Map<number, (answer: AgentAnswer) => void>();
  #next = 1;

  constructor({ within }: Machine) {
    const [program = '', ...args] = within;
    this.#child = fork(AGENT, [], { execPath: program, execArgv: [...args, process.execPath] });
    this.#child.on('message', (answer: AgentAnswer) => {
      this.#open.get(answer.id)?.(answer);
      this.#open.delete(answer.id);
    });
  }

  /** Status 0: no answer. */
  call(method: string, url: string, body?: unknown): Promise<{ readonly status: number; readonly body: unknown }> {
    return this.#ask({ type: 'call', method, url, body: body ?? null }) as Promise<{ status: number; body: unknown }>;
  }

  /** Opens a connection every few milliseconds, each for one request, until it is told to stop. */
  async startTraffic(url: string): Promise<void> {
    await this.#ask({ type: 'start', url });
  }

  stopTraffic(): Promise<TrafficReport> {
    return this.#ask({ type: 'stop' }) as Promise<TrafficReport>;
  }

  /** Sends a DNS query every few milliseconds until it is stopped. */
  async startQueries(server: string, name: string): Promise<void> {
    await this.#ask({ type: 'start-queries', server, name });
  }

  stopQueries(): Promise<QueryReport> {
    return this.#ask({ type: 'stop-queries' }) as Promise<QueryReport>;
  }

  end(): void {
    this.#child.kill('SIGKILL');
  }

  #ask(question: AgentTask): Promise<unknown> {
    const id = this.#next++;
    return new Promise((settle) => {
      this.#open.set(id, ({ value }) => settle(value));
      this.#child.send({ ...question, id });
    });
  }
}
