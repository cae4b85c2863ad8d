/** Lets Corosync and Pacemaker run the nodes on the machines of a cluster, as docs/pacemaker.md describes. */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmodSync, closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NodeLog, waitFor } from '@flotilla/shared/testing';
import { stringify } from 'yaml';
import { run as runTool } from '../interop/tools.ts';
import type { Cluster } from './cluster.ts';
import { flotilla, REPOSITORY } from './process.ts';

const MACHINE = join(REPOSITORY, 'test/harness/pacemaker-machine.sh');
const ISOLATED = ['--mount', '--uts', '--ipc', '--pid', '--fork', '--mount-proc', '--kill-child'];
const TIMEOUT_MS = 90_000;
const LOGS = '/var/log/corosync/corosync.log /var/log/pacemaker/pacemaker.log /var/log/flotilla.log';

export class Pacemaker {
  readonly #cluster: Cluster;
  /** The files that all machines can read. */
  readonly #shared: string;
  readonly #machines = new Map<string, ChildProcess>();
  readonly #logs = new Map<string, NodeLog>();

  /** The cluster must have three nodes on a LAN, and must not be started. Disposing of it also ends Pacemaker. */
  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#shared = cluster.directory;
  }

  async start(configuration: object): Promise<void> {
    chmodSync(this.#shared, 0o755);
    await this.#writeFiles(configuration);
    for (const name of this.#cluster.ids) {
      const { within, address } = this.#cluster.lan.machine(name);
      const [program = '', ...args] = within;
      const machine = [MACHINE, name, address, this.#shared, REPOSITORY];
      const logFile = openSync(join(this.#shared, `${name}.log`), 'w');
      const all = [...args, 'unshare', ...ISOLATED, 'sh', ...machine];
      this.#machines.set(name, spawn(program, all, { stdio: ['ignore', logFile, logFile] }));
      closeSync(logFile);
    }
    const areOnline = async () => (await this.on('n1', 'crm_mon --one-shot')).includes('Online: [ n1 n2 n3 ]');
    await this.until('Pacemaker on three machines', areOnline);
  }

  /** Writes the files that docs/production.md installs on each machine, and the Corosync configuration. */
  async #writeFiles(configuration: object): Promise<void> {
    const files = join(this.#shared, 'files');
    mkdirSync(files);
    await flotilla(['certs', 'init', '--dir', files]);
    const machines = this.#cluster.ids.map((name) => this.#cluster.lan.machine(name));
    for (const { name, address } of machines)
      await flotilla(['certs', 'issue', name, '--dir', files, '--host', address]);
    const token = randomBytes(16).toString('hex');
    const settings = {
      dataDir: '/var/lib/flotilla/data',
      peers: Object.fromEntries(machines.map(({ name, address }) => [name, `${address}:7500`])),
      tlsCa: '/etc/flotilla/ca.pem',
      tlsCert: '/etc/flotilla/node.pem',
      tlsKey: '/etc/flotilla/node-key.pem',
      apiTlsCert: '/etc/flotilla/node.pem',
      apiTlsKey: '/etc/flotilla/node-key.pem',
      apiTokensFile: '/etc/flotilla/tokens',
      initialConfig: '/etc/flotilla/cluster.yaml',
      proxyThreads: 1,
    };
    writeFileSync(join(files, 'token'), token);
    writeFileSync(join(files, 'tokens'), `operator@pacemaker:${token}\n`);
    writeFileSync(join(files, 'flotilla.yaml'), stringify(settings));
    writeFileSync(join(files, 'cluster.yaml'), stringify(configuration));
    writeFileSync(join(files, 'authkey'), randomBytes(256), { mode: 0o400 });
    const nodes = machines.flatMap(({ name, address }) => [name, `addr=${address}`]);
    const conf = ['--corosync_conf', join(files, 'corosync.conf')];
    const result = await runTool('pcs', ['cluster', 'setup', 'web', ...nodes, ...conf]);
    if (result.code !== 0) throw new Error(result.stderr);
  }

  /** Like `waitFor`, but adds the machines' logs to the error on timeout. */
  async until<T>(description: string, condition: () => T | Promise<T>): Promise<NonNullable<T>> {
    try {
      return await waitFor(description, condition, { timeoutMs: TIMEOUT_MS, everyMs: 250 });
    } catch (error) {
      const logs = this.#cluster.ids.map(async (name) => {
        const more = await this.on(name, `tail -n 25 ${LOGS}`).catch(String);
        return `--- ${name}\n${readFileSync(join(this.#shared, `${name}.log`), 'utf8').slice(-2_000)}${more}`;
      });
      throw new Error(`${(error as Error).message}\n${(await Promise.all(logs)).join('\n')}`, { cause: error });
    }
  }

  /** Runs shell commands on a machine. If they fail, throws an error with their output. */
  async on(name: string, commands: string): Promise<string> {
    const outside = this.#machines.get(name)?.pid;
    const first = readFileSync(`/proc/${outside}/task/${outside}/children`, 'utf8').trim();
    const namespaces = ['--target', first, '--mount', '--uts', '--ipc', '--net', '--pid'];
    const { code, stdout, stderr } = await runTool('nsenter', [...namespaces, 'sh', '-ec', commands]);
    if (code !== 0) throw new Error(`${name}: ${commands}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Runs the code block of docs/pacemaker.md that starts with `prefix`, substituting the test network's addresses. */
  runDocumented(name: string, prefix: string): Promise<string> {
    const page = readFileSync(join(REPOSITORY, 'docs/pacemaker.md'), 'utf8');
    const blocks = [...page.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, text = '']) => text);
    const block = blocks.find((text) => text.startsWith(prefix));
    if (block === undefined) throw new Error(`docs/pacemaker.md has no commands that begin with "${prefix}"`);
    return this.on(name, block.replaceAll('10.0.0.', '10.77.0.'));
  }

  /** Sends a GET request to a node's API. Returns the body, or '' if the request fails. */
  get(path: string, name = 'n1'): Promise<string> {
    const access = '--cacert /etc/flotilla/ca.pem --header "authorization: Bearer $(cat /etc/flotilla/token)"';
    return this.on(name, `curl -sf ${access} https://${this.#cluster.lan.machine(name).address}:7400${path} || true`);
  }

  async allReady(): Promise<void> {
    for (const name of this.#cluster.ids) await this.until(`${name} to be ready`, () => this.get('/ready', name));
  }

  async heldBy(name: string, address: string): Promise<void> {
    await this.until(`${address} on ${name} alone`, () => this.#cluster.watch.holders(address).join() === name);
  }

  /** Returns the PID of the node on a machine, or '' if it is not running. */
  async pid(name: string): Promise<string> {
    const file = '/run/resource-agents/flotilla.pid';
    return (await this.on(name, `read -r pid since <${file} && kill -0 $pid && echo $pid || true`)).trim();
  }

  /** Copies new log output of the nodes to their `NodeLog`. */
  async collectLogs(): Promise<void> {
    for (const name of this.#machines.keys()) {
      const log = this.#logs.getOrInsertComputed(name, () => new NodeLog(name));
      const text = await this.on(name, 'cat /var/log/flotilla.log').catch(() => '');
      log.append(text.slice(log.text.length));
    }
  }
}
