/** Machines for tests of the steering process: network namespaces whose `eth0` and `eth1` are on two switches. */
import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createInterface, type Interface } from 'node:readline';
import { promisify } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { onTestFinished } from 'vitest';

export const isPossible = spawnSync('unshare', ['-n', 'nft', 'list', 'tables']).status === 0;

let createdCount = 0;

/** Like `waitFor`, but polls less often, because each command on a machine starts several processes. */
export function poll<T>(
  what: string,
  condition: () => T | Promise<T>,
  options: { readonly timeoutMs?: number } = {},
): Promise<NonNullable<T>> {
  return waitFor(what, condition, { everyMs: 150, ...options });
}

export class TestMachine {
  readonly namespace = `fl-steer-${process.pid}-${++createdCount}`;
  readonly #children: ChildProcess[] = [];

  /** It is removed when the test ends. */
  constructor() {
    execFileSync('ip', ['netns', 'add', this.namespace]);
    onTestFinished(() => {
      for (const child of this.#children) child.kill('SIGKILL');
      execFileSync('ip', ['netns', 'del', this.namespace]);
    });
    this.sh('ip link set lo up');
  }

  sh(script: string): string {
    return execFileSync('nsenter', [...this.enter, 'sh', '-ec', script], { encoding: 'utf8' });
  }

  /** Like `sh`, but the timers of the test keep running meanwhile. */
  async shAsync(script: string): Promise<string> {
    return (await promisify(execFile)('nsenter', [...this.enter, 'sh', '-ec', script])).stdout;
  }

  /** The `nsenter` arguments that enter this machine's namespace. */
  get enter(): string[] {
    return [`--net=/run/netns/${this.namespace}`];
  }

  has(ip: string, device = 'eth0'): boolean {
    return this.addresses(device).includes(ip);
  }

  addresses(device = 'eth0'): string[] {
    return Array.from(this.sh(`ip -o addr show dev ${device}`).matchAll(/ inet6? ([^/]+)/g), ([, ip = '']) => ip);
  }

  mac(device = 'eth0'): string {
    return /link\/ether (\S+)/.exec(this.sh(`ip link show dev ${device}`))?.[1] ?? '';
  }

  /** Lists the routes, neighbors, rules and nftables tables that steering has added. */
  leftovers(): string[] {
    const routing = ['route show table all', 'neighbor show', 'rule show'].flatMap((what) => [
      `ip -4 ${what}`,
      `ip -6 ${what}`,
    ]);
    const lines = this.sh([...routing, 'nft list tables'].join(';')).split('\n');
    return lines.filter((line) => /proto 117|flotilla/.test(line));
  }

  /** Like `leftovers`, but without the lease gate, which stays as long as any address is configured. */
  temporaryObjects(): string[] {
    return this.leftovers().filter((line) => !line.endsWith('_lease'));
  }

  /**
   * Starts counting the announcements of an address that this machine receives.
   * Returns a function that reads the count.
   */
  countAnnouncements(ip: string): () => number {
    const table = `netdev announced_${ip.replace(/\W/g, '_')}`;
    const frame = ip.includes(':')
      ? `ip6 saddr ${ip} icmpv6 type nd-neighbor-advert`
      : `arp saddr ip ${ip} arp operation request`;
    this.sh(
      `nft 'table ${table} { chain frames { type filter hook ingress device eth0 priority 0; ${frame} counter; }; }'`,
    );
    return () => Number(/packets (\d+)/.exec(this.sh(`nft list table ${table}`))?.[1]);
  }

  /** Starts a Python interpreter that evaluates one statement for each call. It starts much faster than Node.js. */
  python(): (statement: string) => Promise<string> {
    const child = spawn('nsenter', [...this.enter, '/usr/bin/python3', '-Suc', INTERPRETER], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const lines: Interface = createInterface({ input: child.stdout });
    this.#children.push(child);
    return async (statement) => {
      child.stdin.write(`${statement}\n`);
      return String((await once(lines, 'line'))[0]);
    };
  }
}

/**
 * A Python script that evaluates statements and prints errors by their type. Its `serve(name, port)` replies to each
 * byte with the name, replies to `L` with 300,000 bytes, and closes at `Q`.
 */
const INTERPRETER = `
import socket, sys, _thread
def reply(peer, name):
    try:
        while (request := peer.recv(1)) not in b'Q': peer.sendall(b'x' * 300000 if request == b'L' else name)
    except OSError: pass
    peer.close()
def serve(name, port=80):
    server = socket.create_server(('::', port), family=socket.AF_INET6, dualstack_ipv6=True)
    def accept():
        while True: _thread.start_new_thread(reply, (server.accept()[0], name.encode()))
    _thread.start_new_thread(accept, ())
def dial(host, port=80, timeout=30, source=0):
    family, _, _, _, address = socket.getaddrinfo(host, port)[0]
    peer = socket.socket(family)
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, source != 0)
    peer.settimeout(timeout); peer.bind(('', source)); peer.connect(address)
    return peer
def quit(peer): peer.send(b'Q'); peer.recv(1); peer.close()
def ask(peer): peer.send(b'?'); return peer.recv(99).decode()
def download(peer): peer.send(b'L'); return len(peer.makefile('rb').read(300000))
for line in sys.stdin:
    try: print(eval(line, globals()))
    except OSError as error: print(type(error).__name__)`;

export class TestLan {
  readonly switch = new TestMachine();
  #hostsCount = 0;

  constructor() {
    this.switch.sh('for lan in lan0 lan1; do ip link add $lan up type bridge forward_delay 0 mcast_snooping 0; done');
  }

  /** Machine N has 10.0.0.N and fd00::N on `eth0`, and 10.0.1.N and fd01::N on `eth1`. */
  add(): TestMachine {
    const machine = new TestMachine();
    const host = ++this.#hostsCount;
    // Link-local addresses would be unusable for a second.
    machine.sh('echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad');
    for (const lan of [0, 1]) this.connect(machine, host, lan);
    return machine;
  }

  /** Creates an interface. Its port on the switch is `pHOST-LAN`. */
  connect(machine: TestMachine, host: number, lan: number): void {
    const [port, device] = [`p${host}-${lan}`, `eth${lan}`];
    this.switch.sh(`ip link add ${port} up master lan${lan} type veth peer name ${device} netns ${machine.namespace}`);
    machine.sh(
      `ip addr add 10.0.${lan}.${host}/24 dev ${device}; ip addr add fd0${lan}::${host}/64 dev ${device}; ip link set ${device} up`,
    );
  }
}
