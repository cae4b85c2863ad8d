/** Three machines (namespaces) on which Corosync and Pacemaker run the nodes, by the commands of docs/pacemaker.md, and a client. */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmodSync, closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NodeLog, waitFor } from '@flotilla/shared/testing';
import { stringify } from 'yaml';
import { run as runTool } from '../strangers/tools.ts';
import { AddressWatch, Agent, Lan } from './lan.ts';
import { flotilla, REPOSITORY } from './process.ts';

const MACHINE = join(REPOSITORY, 'test/harness/pacemaker-machine.sh');
const NAMES = ['n1', 'n2', 'n3'] as const;
const ISOLATED = ['--mount', '--uts', '--ipc', '--pid', '--fork', '--mount-proc', '--kill-child'];
const PATIENCE_MS = 90_000;
const LOGS = '/var/log/corosync/corosync.log /var/log/pacemaker/pacemaker.log /var/log/flotilla.log';

export class PacemakerCluster {
  readonly lan = new Lan([...NAMES, 'client']);
  readonly client = new Agent(this.lan.machine('client'));
  readonly watch: AddressWatch;
  readonly #shared = mkdtempSync(join(tmpdir(), 'flotilla-pacemaker-'));
  readonly #machines = new Map<string, ChildProcess>();
  readonly #logs = new Map<string, NodeLog>();

  /** `addresses`: virtual addresses that may appear, without prefix. */
  constructor(addresses: readonly string[]) {
    const machines = NAMES.map((name) => this.lan.machine(name));
    this.watch = new AddressWatch(machines, addresses);
  }

  async start(configuration: object): Promise<void> {
    chmodSync(this.#shared, 0o755);
    await this.#writeFiles(configuration);
    for (const name of NAMES) {
      const { within, address } = this.lan.machine(name);
      const [program = '', ...args] = within;
      const machine = [MACHINE, name, address, this.#shared, REPOSITORY];
      const said = openSync(join(this.#shared, `${name}.log`), 'w');
      const all = [...args, 'unshare', ...ISOLATED, 'sh', ...machine];
      this.#machines.set(name, spawn(program, all, { stdio: ['ignore', said, said] }));
      closeSync(said);
    }
    const areOnline = async () => (await this.on('n1', 'crm_mon --one-shot')).includes('Online: [ n1 n2 n3 ]');
    await this.until('Pacemaker on three machines', areOnline);
  }

  /** What docs/production.md copies to each machine, and one cluster of Corosync. */
  async #writeFiles(configuration: object): Promise<void> {
    const files = join(this.#shared, 'files');
    mkdirSync(files);
    await flotilla(['certs', 'init', '--dir', files]);
    const machines = NAMES.map((name) => this.lan.machine(name));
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
      warmUpMs: 0,
    };
    writeFileSync(join(files, 'token'), token);
    writeFileSync(join(files, 'tokens'), `operator@pacemaker:${token}\n`);
    writeFileSync(join(files, 'flotilla.yaml'), stringify(settings));
    writeFileSync(join(files, 'cluster.yaml'), stringify(configuration));
    writeFileSync(join(files, 'authkey'), randomBytes(256), { mode: 0o400 });
    const nodes = machines.flatMap(({ name, address }) => [name, `addr=${address}`]);
    const conf = ['--corosync_conf', join(files, 'corosync.conf')];
    const made = await runTool('pcs', ['cluster', 'setup', 'web', ...nodes, ...conf]);
    if (made.code !== 0) throw new Error(made.stderr);
  }

  /** As `waitFor`, and tells what the machines said where it waits in vain. */
  async until<T>(what: string, condition: () => T | Promise<T>): Promise<NonNullable<T>> {
    try {
      return await waitFor(what, condition, { timeoutMs: PATIENCE_MS, everyMs: 250 });
    } catch (error) {
      const logs = NAMES.map(async (name) => {
        const more = await this.on(name, `tail -n 25 ${LOGS}`).catch(String);
        return `--- ${name}\n${readFileSync(join(this.#shared, `${name}.log`), 'utf8').slice(-2_000)}${more}`;
      });
      throw new Error(`${(error as Error).message}\n${(await Promise.all(logs)).join('\n')}`, { cause: error });
    }
  }

  /** Runs commands on a machine; throws what they said where they fail. */
  async on(name: string, commands: string): Promise<string> {
    const outside = this.#machines.get(name)?.pid;
    const first = readFileSync(`/proc/${outside}/task/${outside}/children`, 'utf8').trim();
    const place = ['--target', first, '--mount', '--uts', '--ipc', '--net', '--pid'];
    const { code, stdout, stderr } = await runTool('nsenter', [...place, 'sh', '-ec', commands]);
    if (code !== 0) throw new Error(`${name}: ${commands}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Commands of docs/pacemaker.md that begin with these words, with the addresses of these machines. */
  follow(name: string, beginning: string): Promise<string> {
    const page = readFileSync(join(REPOSITORY, 'docs/pacemaker.md'), 'utf8');
    const blocks = [...page.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, text = '']) => text);
    const block = blocks.find((text) => text.startsWith(beginning));
    if (block === undefined) throw new Error(`docs/pacemaker.md has no commands that begin with "${beginning}"`);
    return this.on(name, block.replaceAll('10.0.0.', '10.77.0.'));
  }

  /** What the API of n1 answers; '' where it does not, or not with success. */
  ask(path: string, name = 'n1'): Promise<string> {
    const access = '--cacert /etc/flotilla/ca.pem --header "authorization: Bearer $(cat /etc/flotilla/token)"';
    return this.on(name, `curl -sf ${access} https://${this.lan.machine(name).address}:7400${path} || true`);
  }

  async allReady(): Promise<void> {
    const areReady = async () => (await Promise.all(NAMES.map((name) => this.ask('/ready', name)))).every(Boolean);
    await this.until('all nodes to be ready', areReady);
  }

  async heldBy(name: string, address: string): Promise<void> {
    await this.until(`${address} on ${name} alone`, () => this.watch.holders(address).join() === name);
  }

  /** Process of the machine's node; '' where there is none. */
  async pid(name: string): Promise<string> {
    const file = '/run/resource-agents/flotilla.pid';
    return (await this.on(name, `read -r pid since <${file} && kill -0 $pid && echo $pid || true`)).trim();
  }

  /** Passes on what the nodes have logged since the last call. */
  async collectLogs(): Promise<void> {
    for (const name of this.#machines.keys()) {
      const log = this.#logs.getOrInsertComputed(name, () => new NodeLog(name));
      const text = await this.on(name, 'cat /var/log/flotilla.log').catch(() => '');
      log.append(text.slice(log.text.length));
    }
  }

  async remove(): Promise<void> {
    await this.collectLogs();
    this.watch.end();
    this.client.end();
    this.lan.remove();
    rmSync(this.#shared, { recursive: true, force: true, maxRetries: 5 });
  }
}
