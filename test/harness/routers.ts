/** Real routers for tests: FRR and BIRD on machines of a test's network. Both leave the routes that they learn in the kernel. */
import { type ChildProcess, spawn } from 'node:child_process';
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Machine, run } from './lan.ts';

const FRR = '/usr/lib/frr';
const BIRD = '/usr/sbin/bird';
const OUTPUT_KEPT_CHARS = 20_000;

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
    // FRR gives up its rights.
    chmodSync(this.directory, 0o777);
  }

  /** Ends at once, as a crash does, and forgets its routes, as a machine does. */
  async end(): Promise<void> {
    const ended = this.#children.map(async (child) => {
      if (child.exitCode !== null || child.signalCode !== null) return;
      const exit = new Promise((settle) => child.once('exit', settle));
      child.kill('SIGKILL');
      await exit;
    });
    await Promise.all(ended);
    this.#children.length = 0;
    const { namespace } = this.machine;
    // The routes of FRR go with the next hops that they name.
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

  /** Next hops of the kernel's route to an address. */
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
    const keep = (chunk: Buffer): void => {
      this.output = (this.output + chunk.toString('utf8')).slice(-OUTPUT_KEPT_CHARS);
    };
    child.stdout.on('data', keep);
    child.stderr.on('data', keep);
    this.#children.push(child);
  }
}

export class FrrRouter extends Router {
  readonly #config: string;

  /** `config`: of bgpd. bfdd is started if it mentions BFD. */
  constructor(machine: Machine, config: string) {
    super(machine);
    this.#config = config;
  }

  start(): void {
    const at = (name: string): string => join(this.directory, name);
    writeFileSync(at('zebra.conf'), 'hostname router\n');
    writeFileSync(at('bgpd.conf'), `${this.#config}\n`);
    const common = ['-z', at('zserv.api'), '--vty_socket', this.directory, '-u', 'frr', '-g', 'frr', '--log', 'stdout'];
    rmSync(at('zserv.api'), { force: true });
    this.spawn(`${FRR}/zebra`, ['-f', at('zebra.conf'), '-i', at('zebra.pid'), ...common]);
    // A daemon that finds no zebra tries again only after 10 s.
    const afterZebra = ['-c', 'until [ -S "$0" ]; do sleep 0.05; done; exec "$@"', at('zserv.api')];
    const bfdd = [`${FRR}/bfdd`, '-f', at('zebra.conf'), '-i', at('bfdd.pid'), '--bfdctl', at('bfdd.sock')];
    if (this.#config.includes(' bfd')) this.spawn('sh', [...afterZebra, ...bfdd, ...common]);
    this.spawn('sh', [...afterZebra, `${FRR}/bgpd`, '-f', at('bgpd.conf'), '-i', at('bgpd.pid'), ...common]);
  }

  /** What a command of its shell answers. */
  ask(command: string): string {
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

  ask(command: string): string {
    return run('birdc', ['-s', join(this.directory, 'bird.ctl'), ...command.split(' ')]);
  }
}
