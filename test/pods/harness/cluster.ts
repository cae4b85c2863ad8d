/**
 * A Kubernetes cluster with three kubelets, containerd, the bridge CNI plug-in and kube-proxy, but without DNS. Each
 * machine is a set of namespaces (machine.sh), and none has a route to the outside. layout.ts has the addresses.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { inject } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Shell } from '../../manual/shell.ts';
import { writeCredentials, writeWorkerFiles } from './files.ts';
import {
  ALL_WORKERS,
  API_URL,
  LAN,
  LAN_PREFIX_BITS,
  POD_NETWORKS,
  SERVICE_NETWORKS,
  type Worker,
  WORKERS,
} from './layout.ts';
import { MachineLogs } from './logs.ts';
import { execute, MACHINE_COMMAND, PATH, type RunOptions } from './programs.ts';

/** The name of the machine with the switch, the control plane and the clients. */
const CONTROL = 'control';
/** On a worker's disk, containerd has a directory here for each container that runs. */
const TASKS = 'lib/containerd/io.containerd.runtime.v2.task/k8s.io';

/** Options of `waitFor` for conditions that run kubectl, which is too expensive to poll often. */
export const SLOWLY = { timeoutMs: 180_000, everyMs: 500 };

export interface ClusterOptions {
  readonly proxyMode?: 'iptables' | 'nftables';
  /** Gives machines and pods IPv6 addresses too, and allows IPv6 Services. IPv4 stays the primary family. */
  readonly dualStack?: boolean;
  /** Installs the definitions in `FLOTILLA_TEST_GATEWAY_API`. */
  readonly gatewayApi?: boolean;
  /** Adds a fourth worker, which is not among the default `machines` of the chart. */
  readonly spare?: boolean;
}

// oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields of objects
export type Json = any;

interface Machine {
  /** The process that created the namespaces. */
  readonly parent: ChildProcessWithoutNullStreams;
  /** The first process in them. */
  readonly pid: number;
}

export class PodCluster {
  /** For files of the test. All machines see it, and it is deleted with the cluster. */
  readonly directory = mkdtempSync(join(tmpdir(), 'flotilla-pods-'));
  readonly #options: ClusterOptions;
  readonly #logs = new MachineLogs(this.directory);
  readonly #machines = new Map<string, Machine>();
  readonly #clients = new Set<ChildProcessWithoutNullStreams>();
  readonly #env = { PATH, HOME: this.directory, KUBECONFIG: join(this.directory, 'kubeconfig') };

  private constructor(options: ClusterOptions) {
    this.#options = options;
  }

  get #workers(): readonly Worker[] {
    return this.#options.spare ? ALL_WORKERS : WORKERS;
  }

  static async start(options: ClusterOptions = {}): Promise<PodCluster> {
    const cluster = new PodCluster(options);
    const steps = [cluster.#startControlPlane(), cluster.#installImages()];
    steps.push(Promise.all(steps).then(() => cluster.#startWorkers()));
    const failure = (await Promise.allSettled(steps)).find((step) => step.status === 'rejected');
    if (failure === undefined) return cluster;
    await cluster[Symbol.asyncDispose]();
    throw failure.reason;
  }

  /** Returns the values of the address families that the cluster has. */
  families<T>(pair: readonly T[]): T[] {
    return pair.slice(0, this.#options.dualStack ? 2 : 1);
  }

  /** Runs a client on the machines' network, at the addresses `LAN`. Its interface is the bridge `lan`. */
  run(command: readonly string[], options: RunOptions = {}): Promise<string> {
    return this.runOn(CONTROL, command, options);
  }

  /** Runs a command on a worker. Its interface is `eth0`. */
  runOn(machine: string, command: readonly string[], options: RunOptions = {}): Promise<string> {
    return execute(this.#enter(machine, command), { ...options, env: { ...this.#env, ...options.env } });
  }

  /**
   * Starts a program on the network, or on a worker. It ends with the cluster at the latest. A worker's program is not
   * the returned process but its child, so end it through its standard input and not with a signal.
   */
  spawn(command: readonly string[], machine = CONTROL): ChildProcessWithoutNullStreams {
    const [program = '', ...args] = this.#enter(machine, command);
    const child = spawn(program, args, { env: this.#env });
    this.#clients.add(child);
    return child.once('exit', () => this.#clients.delete(child));
  }

  /** Starts a shell on the machines' network. The caller must dispose of it. */
  shell(): Shell {
    return new Shell({ cwd: this.directory, env: this.#env, wrapper: this.#enter(CONTROL, []) });
  }

  kubectl(...args: string[]): Promise<string> {
    return this.run(['kubectl', ...args]);
  }

  helm(...args: string[]): Promise<string> {
    return this.run(['helm', ...args]);
  }

  /** Returns the object or list that `kubectl get` finds. */
  async get(...args: string[]): Promise<Json> {
    return JSON.parse(await this.kubectl('get', ...args, '--output=json'));
  }

  async apply(...items: readonly object[]): Promise<void> {
    const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
    await this.run(['kubectl', 'apply', '--server-side', '--force-conflicts', '--validate=false', '-f', '-'], {
      input,
    });
  }

  /** Cuts the power of a worker. Its link goes first, so that no peer sees a connection close. */
  async powerOff(machine: string): Promise<void> {
    await this.run(['ip', 'link', 'delete', machine]);
    await this.#kill(machine);
    // At its next start, the kubelet would wait 6 s for each cgroup that has lost its container.
    this.#removeCgroups(machine);
  }

  /** Boots a worker with the disk that it had. */
  async powerOn(machine: string): Promise<void> {
    const worker = this.#workers.find(({ name }) => name === machine);
    if (worker === undefined) throw new Error(`there is no machine ${machine}`);
    writeWorkerFiles(join(this.directory, machine), this.families(worker.podNetworks));
    const { parent, pid } = await this.#boot(machine, ['worker', machine], {
      NODE_ADDRESSES: this.families(worker.addresses).join(),
      POD_NETWORKS: this.families(POD_NETWORKS).join(),
      PROXY_MODE: this.#options.proxyMode ?? 'iptables',
    });
    await this.#ip(CONTROL, [
      `link add ${machine} type veth peer name eth0 address ${worker.mac} netns ${pid}`,
      `link set ${machine} master lan up`,
    ]);
    const routes = this.#workers
      .filter((other) => other !== worker)
      .flatMap(({ podNetworks, addresses }) =>
        this.families(podNetworks).map((network, family) => `route add ${network} via ${addresses[family]}`),
      );
    // A Service's address needs some route before kube-proxy can rewrite it. The switch forwards nothing.
    const defaults = this.families(LAN).map((address) => `route add default via ${address}`);
    await this.#ip(machine, [...this.#interfaceCommands('eth0', worker.addresses), ...routes, ...defaults]);
    await this.runOn(machine, ['sysctl', '-qew', 'net.ipv4.ip_forward=1', 'net.ipv6.conf.all.forwarding=1']);
    parent.stdin.end('\n');
  }

  /** Stops everything, and keeps the logs of the programs and pods in the test results. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.kill('SIGKILL');
    await Promise.all([...this.#machines.keys()].map((machine) => this.#kill(machine)));
    this.#logs.save();
    for (const { name } of this.#workers) this.#removeCgroups(name);
    // The disks have tens of thousands of files, and Node.js would send each one through its thread pool.
    await execute(['rm', '-rf', this.directory]);
  }

  /** Killed containers leave their cgroups behind. Other empty cgroups may belong to containers that are starting. */
  #removeCgroups(machine: string): void {
    const ids = globSync('*', { cwd: join(this.directory, machine, TASKS) });
    for (const path of globSync('/sys/fs/cgroup/{,*/}k8s.io/*/')) {
      try {
        if (ids.includes(basename(path))) rmdirSync(path);
      } catch {
        // The kernel refuses to remove a cgroup that is in use.
      }
    }
  }

  /** Gives each worker hard links to the files of image-store.ts. */
  async #installImages(): Promise<void> {
    const store = inject('imageStore');
    for (const { name } of this.#workers) {
      const copy = join(this.directory, name, 'lib');
      mkdirSync(join(this.directory, name));
      await execute(['cp', '--archive', '--link', store, copy]);
      // Only the databases are changed in place.
      for (const path of globSync('containerd/*/*.db', { cwd: store }))
        await execute(['cp', '--remove-destination', join(store, path), join(copy, path)]);
    }
  }

  async #startControlPlane(): Promise<void> {
    await writeCredentials(this.directory);
    const { parent } = await this.#boot(CONTROL, ['control'], {
      API_ADDRESS: LAN[0],
      SERVICE_NETWORKS: this.families(SERVICE_NETWORKS).join(),
    });
    // Without a fixed MAC address, a bridge changes its own when a port is removed.
    const bridge = 'link add lan address 02:00:00:00:00:01 type bridge mcast_snooping 0';
    await this.#ip(CONTROL, [bridge, ...this.#interfaceCommands('lan', LAN)]);
    // A switch has no firewall, and a new namespace may inherit the forwarding of the real machine.
    const off = ['bridge.bridge-nf-call-iptables', 'bridge.bridge-nf-call-ip6tables', 'ipv4.ip_forward'];
    await this.run(['sysctl', '-qew', ...off.map((name) => `net.${name}=0`)]);
    parent.stdin.end('\n');
    await waitFor('the controller manager', () => this.kubectl('get', 'serviceaccount', 'default'), SLOWLY);
    if (this.#options.gatewayApi) {
      const definitions = globSync(join(process.env['FLOTILLA_TEST_GATEWAY_API'] ?? '', 'gateway.*.yaml'));
      if (definitions.length === 0) throw new Error('FLOTILLA_TEST_GATEWAY_API names no directory with definitions');
      await this.kubectl('create', '--validate=false', ...definitions.flatMap((file) => ['-f', file]));
      await this.kubectl('wait', '--for=condition=Established', 'crd', '--all', '--timeout=120s');
    }
  }

  async #startWorkers(): Promise<void> {
    for (const { name } of this.#workers) await this.powerOn(name);
    const nodes = this.#workers.map(({ name }) => `node/${name}`);
    await waitFor('the kubelets', () => this.kubectl('wait', '--for=condition=Ready', ...nodes), SLOWLY);
  }

  /** The machine waits for a line on its standard input before it starts any program. */
  async #boot(name: string, args: readonly string[], variables: NodeJS.ProcessEnv): Promise<Machine> {
    const cwd = join(this.directory, name);
    mkdirSync(cwd, { recursive: true });
    const [program = '', ...first] = MACHINE_COMMAND;
    // Less frequent garbage collection saves CPU time.
    const env = { ...this.#env, ...variables, API_URL, GOGC: '300' };
    const parent = spawn(program, [...first, ...args], { cwd, env });
    parent.stderr.pipe(process.stderr, { end: false });
    await Promise.race([once(parent.stdout, 'data'), once(parent, 'exit')]);
    if (parent.exitCode !== null) throw new Error(`the machine ${name} did not start`);
    const machine = { parent, pid: Number(readFileSync(`/proc/${parent.pid}/task/${parent.pid}/children`, 'utf8')) };
    this.#machines.set(name, machine);
    parent.once('exit', () => this.#machines.delete(name));
    return machine;
  }

  /** The kernel ends all processes of a PID namespace with the first, and their mounts go with them. */
  async #kill(name: string): Promise<void> {
    const machine = this.#machines.get(name);
    if (machine === undefined) return;
    machine.parent.stderr.unpipe();
    process.kill(machine.pid, 'SIGKILL');
    await once(machine.parent, 'exit');
  }

  #enter(name: string, command: readonly string[]): string[] {
    const machine = this.#machines.get(name);
    if (machine === undefined) throw new Error(`the machine ${name} is off`);
    const namespaces = name === CONTROL ? ['--net'] : ['--net', '--mount', '--uts', '--pid'];
    return ['nsenter', `--target=${machine.pid}`, ...namespaces, ...command];
  }

  #interfaceCommands(device: string, addresses: readonly [string, string]): string[] {
    const add = (address: string, family: number): string =>
      `address add ${address}/${LAN_PREFIX_BITS[family]} dev ${device}${family === 1 ? ' nodad' : ''}`;
    return ['link set lo up', `link set ${device} up`, ...this.families(addresses).map(add)];
  }

  #ip(machine: string, commands: readonly string[]): Promise<string> {
    return this.runOn(machine, ['ip', '-batch', '-'], { input: `${commands.join('\n')}\n` });
  }
}
