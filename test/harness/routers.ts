/** Runs FRR and BIRD on machines of a test network. Both install the routes that they learn in the kernel. */
import { type ChildProcess, spawn } from 'node:child_process';
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Machine, run } from './lan.ts';

const FRR = '/usr/lib/frr';
const BIRD = '/usr/sbin/bird';
const OUTPUT_MAX_CHARS = 20_000;

export function hasRouters(): boolean {
  return existsSync(`${FRR}/bgpd`) && existsSync(BIRD);
}

class Router {
  readonly machine: Machine;
  protected readonly directory: string;
  readonly #children: ChildProcess[] = [];
  output = '';

  constructor(machine: Machine) {
    this.machine = machine;
    this.directory = mkdtempSync(join(tmpdir(), 'flotilla-router-'));
    // FRR drops its privileges, so the directory must be writable by its user.
    chmodSync(this.directory, 0o777);
  }

  /** Simulates a router crash: kills the daemons and flushes their routes from the kernel. */
  async end(): Promise<void> {
    const ended = this.#children.map(async (child) => {
      if (child.exitCode !== null || child.signalCode !== null) return;
      const exit = new Promise((resolve) => child.once('exit', resolve));
      child.kill('SIGKILL');
      await exit;
    });
    await Promise.all(ended);
    this.#children.length = 0;
    const { namespace } = this.machine;
    // Flushing the nexthop objects also deletes the FRR routes that refer to them.
    run('ip', ['-n', namespace, 'nexthop', 'flush']);
    for (const family of ['-4', '-6']) run('ip', [family, '-n', namespace, 'route', 'flush', 'proto', 'bird']);
  }

  async remove(): Promise<void> {
    await this.end();
    rmSync(this.directory, { recursive: true, force: true });
  }

  isListening(): boolean {
    return run('ip', ['netns', 'exec', this.machine.namespace, 'ss', '-Hltn', 'sport = 179']) !== '';
  }

  /** Returns the next hops of the kernel's route to an address. */
  hops(ip: string): string[] {
    const family = ip.includes(':') ? '-6' : '-4';
    const text = run('ip', [family, '-n', this.machine.namespace, 'route', 'show', ip]);
    return [...text.matchAll(/\bvia (?:inet6? )?([0-9a-f.:]+)/g)]
      .map((match) => match[1] ?? '')
      .sort((a, b) => (a < b ? -1 : 1));
  }

  protected spawn(program: string, args: readonly string[]): void {
    const [first = '', ...more] = [...this.machine.within, program, ...args];
    const child = spawn(first, more, { stdio: ['ignore', 'pipe', 'pipe'] });
    const capture = (chunk: Buffer): void => {
      this.output = (this.output + chunk.toString('utf8')).slice(-OUTPUT_MAX_CHARS);
    };
    child.stdout.on('data', capture);
    child.stderr.on('data', capture);
    this.#children.push(child);
  }
}

export class FrrRouter extends Router {
  readonly #config: string;

  /** `config` is the bgpd configuration. bfdd is started if it mentions BFD. */
  constructor(machine: Machine, config: string) {
    super(machine);
    this.#config = config;
  }

  start(): void {
    const pathOf = (name: string): string => join(this.directory, name);
    writeFileSync(pathOf('zebra.conf'), 'hostname router\n');
    writeFileSync(pathOf('bgpd.conf'), `${this.#config}\n`);
    const common = [
      '-z',
      pathOf('zserv.api'),
      '--vty_socket',
      this.directory,
      '-u',
      'frr',
      '-g',
      'frr',
      '--log',
      'stdout',
    ];
    rmSync(pathOf('zserv.api'), { force: true });
    this.spawn(`${FRR}/zebra`, ['-f', pathOf('zebra.conf'), '-i', pathOf('zebra.pid'), ...common]);
    // Wait for zebra's socket, because a daemon that fails to connect retries only after 10 s.
    const afterZebra = ['-c', 'until [ -S "$0" ]; do sleep 0.05; done; exec "$@"', pathOf('zserv.api')];
    const bfdd = [`${FRR}/bfdd`, '-f', pathOf('zebra.conf'), '-i', pathOf('bfdd.pid'), '--bfdctl', pathOf('bfdd.sock')];
    if (this.#config.includes(' bfd')) this.spawn('sh', [...afterZebra, ...bfdd, ...common]);
    this.spawn('sh', [...afterZebra, `${FRR}/bgpd`, '-f', pathOf('bgpd.conf'), '-i', pathOf('bgpd.pid'), ...common]);
  }

  /** Runs a vtysh command and returns its output. */
  query(command: string): string {
    return run('vtysh', ['--vty_socket', this.directory, '-c', command]);
  }
}

export class BirdRouter extends Router {
  readonly #config: string;

  constructor(machine: Machine, config: string) {
    super(machine);
    this.#config = config;
  }

  start(): void {
    const file = join(this.directory, 'bird.conf');
    writeFileSync(file, `${this.#config}\n`);
    this.spawn(BIRD, ['-f', '-c', file, '-s', join(this.directory, 'bird.ctl')]);
  }

  query(command: string): string {
    return run('birdc', ['-s', join(this.directory, 'bird.ctl'), ...command.split(' ')]);
  }
}
