/**
 * Three sites in network namespaces, which serve one zone: `fra` has three nodes, `nyc` and `sgp` have one each. A
 * client resolves the names through Unbound, which finds the sites by a delegation in the parent zone.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SitesStatus } from '@flotilla/shared/api';
import { waitFor } from '@flotilla/shared/testing';
import { ClusterLan } from './cluster-lan.ts';
import { Cluster, type ClusterNode } from './cluster.ts';
import { RemoteTasks } from './remote-tasks.ts';
import type { SiteTasks } from './sites-agent.ts';

const AGENT = new URL('sites-agent.ts', import.meta.url);

export const ZONE = 'gslb.example.com';
export const SITES = ['fra', 'nyc', 'sgp'] as const;
export type Site = (typeof SITES)[number];
export const NODES_OF = { fra: ['fra1', 'fra2', 'fra3'], nyc: ['nyc1'], sgp: ['sgp1'] } as const;
export const NODES: readonly string[] = SITES.flatMap((site) => NODES_OF[site]);
export const SITES_WAIT = { everyMs: 200, timeoutMs: 60_000 };

/** The sites in the answers for each name, separated by spaces. A failed query appears as its error code. */
export type Answers = Readonly<Record<'www' | 'db' | 'app', string>>;
export type Name = keyof Answers | 'ledger';
export const HEALTHY: Answers = { www: 'fra nyc sgp', db: 'nyc', app: 'sgp' };

const RESOLVER = '127.0.0.1';
const BACKENDS = [0, 1];
const TRAFFIC_INTERVAL_MS = 50;
/** An answer for a weighted name has only some of the sites. So many answers practically never miss one. */
const WEIGHTED_QUERIES_COUNT = 48;

const backendPort = (site: Site, index: number): number => 9_000 + 10 * SITES.indexOf(site) + index;
const siteOf = (node: string): Site => node.slice(0, 3) as Site;

export interface SitesOptions {
  readonly intervalMs: number;
  readonly failbackMs: number;
}

export class Sites {
  readonly #resources = new AsyncDisposableStack();
  readonly lan = this.#resources.use(new ClusterLan(NODES, ['backends']));
  readonly #client = new RemoteTasks<SiteTasks>(AGENT, this.lan.machine('client').within);
  readonly #backends = new RemoteTasks<SiteTasks>(AGENT, this.lan.machine('backends').within);
  readonly #clusters = new Map<Site, Cluster>();
  readonly #options: SitesOptions;
  /** The machines whose network needs a repair. */
  readonly #blocked = new Set<string>();
  #restoresCount = 0;

  private constructor(options: SitesOptions) {
    this.#options = options;
  }

  /** `restore` starts the sites. */
  static async prepare(options: SitesOptions): Promise<Sites> {
    const sites = new Sites(options);
    for (const site of SITES) {
      const settings = { bindAddress: '0.0.0.0' };
      const cluster = await Cluster.prepare({ network: sites.lan, ids: NODES_OF[site], settings });
      sites.#clusters.set(site, sites.#resources.use(cluster));
    }
    sites.#startUnbound(sites.#clusters.get('fra')!.directory);
    return sites;
  }

  address(machine: string): string {
    return this.lan.machine(machine).address;
  }

  node(name: string): ClusterNode {
    return this.#clusters.get(siteOf(name))!.node(name);
  }

  status(node: string): Promise<SitesStatus> {
    return this.node(node).callUntilOk('GET', '/v1/sites');
  }

  /** Starts whatever is not running, repairs the network, and waits until all nodes give the `HEALTHY` answers. */
  async restore(): Promise<void> {
    this.#restoresCount++;
    await this.stopTraffic();
    for (const site of SITES) await this.startBackends(site);
    for (const name of this.#blocked) this.#plug(name);
    const clusters = [...this.#clusters.values()];
    await Promise.all(clusters.map((cluster) => cluster.recover()));
    await this.configure();
    for (const cluster of clusters) await cluster.waitReady();
    const isCalm = async (node: string): Promise<boolean> => {
      const { sites, names } = await this.status(node);
      for (const { name, drain } of sites) if (drain) await this.node(node).call('DELETE', `/v1/sites/${name}/drain`);
      const isWhole = names
        .flatMap(({ targets }) => targets)
        .every(
          ({ site, state, addresses, failbackInMs }) =>
            /serving|standby/.test(state) && !failbackInMs && addresses.length === NODES_OF[site as Site].length,
        );
      const isConnected = sites.every(({ contact, problems }) => /self|direct/.test(contact) && problems.length === 0);
      if (!isWhole || !isConnected) throw new Error(JSON.stringify({ sites, names }));
      return true;
    };
    for (const node of NODES) await waitFor(`${node} to see healthy sites`, () => isCalm(node), SITES_WAIT);
    await this.waitForAnswers(NODES, HEALTHY);
  }

  /** Applies the configuration to one site after the other. It has the name `ledger` only if given its delay. */
  async configure(ledgerFailbackMs?: number): Promise<void> {
    for (const [site, cluster] of this.#clusters) await cluster.configure(this.#document(site, ledgerFailbackMs));
  }

  async startBackends(site: Site): Promise<void> {
    for (const index of BACKENDS) await this.#backends.run('startBackend', backendPort(site, index), site);
  }

  async stopBackends(site: Site, count = BACKENDS.length): Promise<void> {
    for (const index of BACKENDS.slice(0, count)) await this.#backends.run('stopBackend', backendPort(site, index));
  }

  /** Drops all packets between each pair of sites, replacing earlier cuts. The client still reaches every site. */
  cut(links: readonly (readonly [Site, Site])[]): void {
    this.lan.partition(
      links.flatMap(([a, b]) => NODES_OF[a].flatMap((from) => NODES_OF[b].map((to) => [from, to] as const))),
    );
  }

  /** Makes a machine drop the incoming packets that match an nftables expression, or none if it is null. */
  block(machine: string, match: string | null): void {
    if (match !== null) this.#blocked.add(machine);
    const rule = match === null ? '' : `iifname "eth0" ${match} drop;`;
    const table = `table inet block { chain input { type filter hook input priority 0; ${rule} }; }`;
    this.lan.shell(machine, 'nft -f -', `table inet block\ndelete table inet block\n${table}\n`);
  }

  /** Drops all packets from and to a node until `powerOn`. To its peers it is dead, but it needs no restart. */
  unplug(node: string): void {
    this.block(node, '');
    this.lan.shell(node, 'ip route add blackhole 10.77.0.0/25');
  }

  /** Kills a node, without closing or refusing any connection of its peers. */
  async powerOff(node: string): Promise<void> {
    this.unplug(node);
    this.lan.powerOff(node);
    await this.node(node).process.waitForEnd();
  }

  powerOn(node: string): void {
    if (this.#blocked.has(node)) this.#plug(node);
    if (!this.node(node).isRunning) this.node(node).process.start();
  }

  /** Queries the DNS server of a node, and returns the addresses of a name, or error codes. */
  resolve(node: string, name: Name): Promise<string[]> {
    const count = name === 'www' ? WEIGHTED_QUERIES_COUNT : 1;
    const possible = NODES.map((each) => this.address(each));
    return this.#client.run('resolve', this.address(node), `${name}.${ZONE}`, count, possible);
  }

  async answer(node: string, name: Name): Promise<string> {
    const sites = (await this.resolve(node, name)).map((address) => {
      const owner = NODES.find((other) => this.address(other) === address);
      return owner === undefined ? address : siteOf(owner);
    });
    return [...new Set(sites)].sort().join(' ');
  }

  async answers(node: string): Promise<Answers> {
    const [www, db, app] = await Promise.all([
      this.answer(node, 'www'),
      this.answer(node, 'db'),
      this.answer(node, 'app'),
    ]);
    return { www, db, app };
  }

  async waitForAnswers(nodes: readonly string[], expected: Partial<Record<Name, string>>): Promise<void> {
    const matches = async (node: string): Promise<boolean> => {
      for (const [name, sites] of Object.entries(expected)) {
        const answer = await this.answer(node, name as Name);
        if (answer !== sites) throw new Error(`${name} has ${answer}`);
      }
      return true;
    };
    for (const node of nodes)
      await waitFor(`${node} to answer ${JSON.stringify(expected)}`, () => matches(node), SITES_WAIT);
  }

  /** Starts requests for all names, with new counts. */
  startTraffic(): Promise<void> {
    const names = Object.keys(HEALTHY).map((name) => `${name}.${ZONE}`);
    return this.#client.run('startTraffic', RESOLVER, names, TRAFFIC_INTERVAL_MS);
  }

  /** Waits until each of the given sites has served further requests for its name. */
  async waitForTraffic(expected: Partial<Answers>, count = 5): Promise<void> {
    const before = await this.#client.run('traffic');
    const isServed = async (): Promise<boolean> => {
      const now = await this.#client.run('traffic');
      const added = (name: string, site: string): number =>
        (now.served[name]?.[site] ?? 0) - (before.served[name]?.[site] ?? 0);
      for (const [name, sites] of Object.entries(expected))
        if (sites.split(' ').some((site) => added(`${name}.${ZONE}`, site) < count))
          throw new Error(JSON.stringify({ served: now.served, failures: now.failures.slice(-3) }));
      return true;
    };
    await waitFor(`requests to reach ${JSON.stringify(expected)}`, isServed, SITES_WAIT);
  }

  stopTraffic() {
    return this.#client.run('stopTraffic');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  #plug(machine: string): void {
    this.#blocked.delete(machine);
    this.block(machine, null);
    this.lan.shell(machine, 'ip route flush type blackhole');
  }

  #document(site: Site, ledgerFailbackMs?: number): object {
    const { intervalMs, failbackMs } = this.#options;
    const members = SITES.map((name) => ({ name, addresses: NODES_OF[name].map((node) => this.address(node)) }));
    const regions = [
      { name: 'europe', prefer: ['fra', 'nyc'], networks: ['10.1.0.0/16'] },
      { name: 'asia', prefer: ['sgp', 'nyc'], networks: [`${this.address('client')}/32`] },
    ];
    const check = { pool: 'app', checkPort: 80 };
    const failover = { ...check, policy: 'failover', targets: [{ site: 'nyc' }, { site: 'fra' }, { site: 'sgp' }] };
    const records = [
      { name: 'www', sites: { ...check, policy: 'weighted', minHealthy: BACKENDS.length } },
      { name: 'db', sites: { ...failover, failbackMs } },
      { name: 'app', sites: { ...check, policy: 'nearest' } },
      ...(ledgerFailbackMs ? [{ name: 'ledger', sites: { ...failover, failbackMs: ledgerFailbackMs } }] : []),
    ];
    const backends = BACKENDS.map((index) => `${this.address('backends')}:${backendPort(site, index)}`);
    // Backends that fail repeatedly are held down for 30 s or more. A new path ends that.
    const path = `/ready/${this.#restoresCount}`;
    const health = { path, intervalMs: 500, timeoutMs: 500, healthyAfter: 1, unhealthyAfter: 4 };
    return {
      secrets: [{ name: 'sites', value: 'a secret that the three sites share' }],
      listeners: [{ name: 'web', port: 80, protocol: 'http', routes: [{ pool: 'app' }] }],
      pools: [{ name: 'app', backends, health }],
      steering: {
        site,
        dns: {
          maxAnswersPerSecond: 0,
          sites: { secret: 'sites', intervalMs, members, regions },
          zones: [{ name: ZONE, ttlSeconds: 1, records }],
        },
      },
    };
  }

  /** Unbound holds the parent zone itself, and follows its delegation like that of any other server. */
  #startUnbound(directory: string): void {
    const [zoneFile, configFile] = [join(directory, 'parent.zone'), join(directory, 'unbound.conf')];
    const delegation = SITES.flatMap((site) => [
      `${ZONE}. 3600 NS ${site}.ns.${ZONE}.`,
      ...NODES_OF[site].map((node) => `${site}.ns.${ZONE}. 3600 A ${this.address(node)}`),
    ]);
    const apex = ['example.com. 3600 SOA ns.example.com. hostmaster.example.com. 1 3600 600 86400 60'];
    writeFileSync(zoneFile, `${[...apex, 'example.com. 3600 NS ns.example.com.', ...delegation].join('\n')}\n`);
    const config = `server:
      interface: ${RESOLVER}
      username: ""
      chroot: ""
      pidfile: ""
      use-syslog: no
      do-ip6: no
      module-config: "iterator"
      # One test must not inherit the timeouts of the name servers that another has stopped.
      infra-host-ttl: 5
    auth-zone:
      name: example.com
      zonefile: "${zoneFile}"
      for-downstream: no
    `;
    writeFileSync(configFile, config);
    const [program, ...args] = [...this.lan.machine('client').within, 'unbound', '-d', '-c', configFile];
    spawn(program, args, { stdio: 'ignore' });
  }
}
