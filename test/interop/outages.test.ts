/**
 * Produces outages on real nodes, next to harmless situations that resemble them, and checks that exactly the right
 * example alerts fire.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer, type ListenOptions, type Server } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { expectIncidents, freePorts, NameServer, waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode, WEB_PORT, WITH_FAULTS } from '../harness/cluster.ts';
import { canMakeNetworks, run } from '../harness/lan.ts';
import { LoopbackSites } from '../harness/loopback-sites.ts';
import { outputOf } from './applications/programs.ts';
import { ALERT_NAMES, expectFiring, type Targets } from './firing-alerts.ts';
import { has } from './tools.ts';

const DAY_MS = 86_400_000;
/** Enough requests in a minute for the alert on uneven load. */
const BUSY_COUNT = 660;
const CHECKED = { protocol: 'tcp', intervalMs: 300, timeoutMs: 300, unhealthyAfter: 2, healthyAfter: 1 };
const UNCHECKED = { protocol: 'none' };
const OK = { respond: { status: 200 } };
/** Makes one task of the leader throw whenever it reads the clock. */
const LEADER_TASK_BUG = `const now = performance.now.bind(performance);
performance.now = () => {
  if (new Error().stack.split('\\n')[2]?.includes('updateLiveness')) throw new TypeError('injected bug');
  return now();
};`;

const web = (...routes: object[]) => ({ name: 'web', port: WEB_PORT, protocol: 'http', routes });
const to = (name: string) => ({ name, match: { path: `/${name}` }, pool: name });
const at = (port: number, more: object = {}) => ({ address: `127.0.0.1:${port}`, ...more });
const pool = (name: string, health: object, ...backends: object[]) => ({
  name,
  health,
  backends: backends.map((backend, index) => ({ id: `b${index + 1}`, ...backend })),
});
const targetsOf = ({ nodes }: Cluster): Targets => nodes.map(({ id, call }) => [id, () => call('GET', '/metrics')]);
const metricsOf = async ({ call }: ClusterNode): Promise<string> => (await call('GET', '/metrics')).body;
const resizeDisk = (directory: string, size: string) => run('mount', ['-o', `remount,size=${size}`, directory]);

/** Repeats a change until the cluster accepts it, because a busy machine may cause an election. */
function change(node: ClusterNode, method: string, path: string, body?: object): Promise<{ revision: number }> {
  return waitFor(`${method} ${path}`, async () => {
    const response = await node.call(method, path, { body });
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
    return { revision: response.body.revision };
  });
}

const configure = (node: ClusterNode, document: object, query = '') =>
  change(node, 'PUT', `/v1/config?wait=applied&force=true${query}`, document);

async function send({ webPort }: ClusterNode, counts: Readonly<Record<string, number>>): Promise<void> {
  // curl repeats a request for each fragment, at a fraction of the cost of fetch.
  const urls = Object.entries(counts).map(([path, count]) => `http://127.0.0.1:${webPort}/${path}#[1-${count}]`);
  await outputOf('curl', ['-sS', '--fail-early', '--noproxy', '*', ...urls]);
}

async function listen(options: ListenOptions): Promise<Server> {
  const server = createServer((socket) => socket.on('error', () => undefined).resume());
  onTestFinished(() => void server.close());
  await once(server.listen(options), 'listening');
  return server;
}

async function start(nodes: number): Promise<Cluster> {
  const envOf = (_id: string, directory: string) => ({ FLOTILLA_DEBUG: 'diverge', FLOTILLA_SOCKET_DIRS: directory });
  const cluster = await Cluster.start({
    ...WITH_FAULTS,
    nodes,
    backends: 1,
    document: { listeners: [web(OK)] },
    envOf,
  });
  for (const node of cluster.nodes) resizeDisk(node.dataDir, '2g');
  return cluster;
}

it('produces an outage for every alert rule', () => {
  const source = readFileSync(import.meta.filename, 'utf8');
  expect(ALERT_NAMES.filter((name) => !new RegExp(`['\`]${name}\\b`).test(source))).toEqual([]);
});

describe.skipIf(!has('promtool') || !has('curl') || !canMakeNetworks())('the example alerts', () => {
  it('fire for failing traffic, but not for crawlers, idle pools and maintenance', async () => {
    await using cluster = await start(1);
    const [node, targets, live] = [cluster.node('n1'), targetsOf(cluster), cluster.backends[0]!.port];
    const [closed = 0, idle = 0] = await freePorts(2);
    const api = pool('api', CHECKED, at(live), at(closed, { state: 'maintenance' }));
    const split = [{ pool: 'standby', weight: 0 }];
    await configure(node, {
      listeners: [
        web(to('api'), to('db'), to('empty'), to('broken'), { match: { path: '/split' }, pool: 'api', split }),
      ],
      pools: [
        api,
        pool('db', CHECKED, at(live, { state: 'maintenance' }), at(closed)),
        pool('broken', UNCHECKED, at(closed)),
        ...['empty', 'standby', 'unused'].map((name) => pool(name, CHECKED)),
      ],
    });
    const down = ['PoolDown db', 'BackendDown db b2', 'PoolDown empty'];
    await expectFiring(targets, down, () => send(node, { api: 20, unknown: 30, broken: 1 }));
    const errors = ['Errors broken', 'RouteErrors web broken', 'NoRoute web'];
    await expectFiring(targets, [...down, ...errors], () => send(node, { api: 20, unknown: 70, broken: 5 }));

    // The series of a backend, a pool and a route disappear with them.
    expect(await metricsOf(node)).toMatch(/^flotilla_requests_total.*pool="api",backend="b1"/m);
    await configure(node, { listeners: [web(to('api'))], pools: [pool('api', CHECKED, at(live, { id: 'new' }))] });
    await expect
      .poll(async () => (await metricsOf(node)).match(/.*"(b1|broken|db)".*/g), { timeout: 30_000 })
      .toBeNull();
    expect(await metricsOf(node)).toContain('flotilla_request_duration_seconds_count{listener="web",pool="api"}');

    const server = await listen({ host: '127.0.0.1', port: idle });
    const tcp = { ...web({ name: 'db', pool: 'db' }), name: 'tcp', protocol: 'tcp', timeouts: { tunnelMs: 200 } };
    await configure(node, { listeners: [tcp], pools: [pool('db', UNCHECKED, at(idle))] });
    const waitForClose = () =>
      new Promise((resolve) => connect(node.webPort, '127.0.0.1').on('error', resolve).on('close', resolve).resume());
    const connectMany = () => Promise.all(Array.from({ length: 10 }, waitForClose));
    await expectFiring(targets, [], connectMany);
    server.close();
    await expectFiring(targets, ['Errors db', 'RouteErrors tcp db'], connectMany);
    expect((await metricsOf(node)).match(/^flotilla_(?!connections).*"web".*/gm)).toBeNull();

    await configure(node, {
      listeners: [{ ...tcp, name: 'full', maxConnections: 1 }],
      pools: [pool('db', UNCHECKED, at(idle))],
    });
    const reopened = await listen({ host: '127.0.0.1', port: idle });
    await expectFiring(targets, ['ListenerErrors full', 'ClientsFailing'], connectMany).finally(() => reopened.close());

    await using client = createSocket('udp4');
    for (const [name, metric, options] of [
      ['udp', 'errors', {}],
      ['one-way', 'udp_dropped', { udp: { responses: 0 } }],
    ] as const) {
      const listener = { ...web({ pool: 'db' }), name, protocol: 'udp', ...options };
      await configure(node, { listeners: [listener], pools: [pool('db', UNCHECKED, at(closed))] });
      const failed = new RegExp(`^flotilla_${metric}_total.*"${name}".*"backend-unreachable"} (\\d+)`, 'm');
      const failedCount = async () => Number(failed.exec(await metricsOf(node))?.[1] ?? 0);
      await expectFiring(targets, ['Errors db'], async () => {
        const before = await failedCount();
        await waitFor('refused datagrams', async () => {
          client.send('ping', node.webPort, '127.0.0.1');
          return (await failedCount()) >= before + 5;
        });
      });
    }
  });

  it('fire for guards, certificates, discovery, DNS, the disk, reloads and backups only if these fail', async () => {
    await using cluster = await start(1);
    const [node, targets] = [cluster.node('n1'), targetsOf(cluster)];
    const [closed = 0, dnsPort = 0] = await freePorts(2);
    const pools = ['a', 'b'].map((name) => pool(name, UNCHECKED, at(cluster.backends[0]!.port)));
    const guarded = (withinMs: number, react?: (revision: number) => Promise<unknown>) => async () => {
      await configure(node, { listeners: [web(to('a'))], pools });
      const { revision } = await configure(
        node,
        { listeners: [web({ ...to('a'), pool: 'b' })], pools },
        `&confirmWithinMs=${withinMs}`,
      );
      await react?.(revision);
      await waitFor('the guard to end', async () => (await metricsOf(node)).includes('\nflotilla_guards_active 0'));
    };
    const abort = (revision: number) => node.call('POST', `/v1/guards/${revision}/abort`);
    const blockUndo = (revision: number) => change(node, 'DELETE', '/v1/pools/a').then(() => abort(revision));
    await expectFiring(targets, [], guarded(60_000, abort));
    await expectFiring(targets, ['ChangeUndone unconfirmed'], guarded(1_000));
    await expectFiring(targets, ['AccessReopened'], async () => {
      const listeners = [{ ...web(to('a')), deny: ['10.0.0.0/8'] }];
      await abort((await configure(node, { listeners, pools }, '&guardMs=60000')).revision);
    });
    await expectFiring(targets, ['UndoFailed aborted'], guarded(60_000, blockUndo));

    const names = await NameServer.start();
    onTestFinished(() => names.close());
    names.set('found.test', { a: ['127.0.0.1'] });
    const discovered = (name: string) => ({
      name,
      health: UNCHECKED,
      discover: { name: `${name}.test`, port: closed, servers: [names.address] },
    });
    const issuer = await (await TestAuthority.create()).issueAuthority('intermediate');
    const certificate = async (name: string, days: number, chain = issuer.certPem) => {
      const { certPem, keyPem } = await issuer.issue(`${name}.test`, undefined, new Date(Date.now() + days * DAY_MS));
      return { name, certPem: `${certPem}\n${chain}`, keyPem };
    };
    const occupant = createSocket('udp4').unref();
    await once(occupant.bind(dnsPort, '127.0.0.1'), 'listening');
    const healthy = {
      listeners: [web(OK)],
      pools: [discovered('found')],
      certificates: [await certificate('valid', 15)],
      steering: { dns: { port: WEB_PORT + dnsPort - node.webPort, zones: [{ name: 'lb.test' }] } },
    };
    const ordered = { name: 'ordered', acme: { domains: ['app.test'], directory: `https://127.0.0.1:${closed}/dir` } };
    await configure(node, {
      ...healthy,
      pools: [discovered('lost')],
      certificates: [await certificate('old', 13), await certificate('bare', 90, ''), ordered],
    });
    const settings = readFileSync(node.settingsFile, 'utf8');
    writeFileSync(node.settingsFile, `${settings}apiTokensFile: ${join(cluster.directory, 'missing')}\n`);
    node.process.signal('SIGHUP');
    resizeDisk(node.dataDir, '900m');
    await expectFiring(targets, [
      'CertificateEnds old',
      'CertificateIncomplete bare',
      'AcmeFailing ordered',
      'AcmeCertificateEnds ordered',
      'DiscoveryFault lost',
      'DnsDown n1',
      'SteeringProblem n1',
      'ReloadFailed n1',
      'DiskFills n1',
    ]);

    occupant.close();
    writeFileSync(node.settingsFile, settings);
    node.process.signal('SIGHUP');
    resizeDisk(node.dataDir, '2g');
    await configure(node, healthy);
    await expectFiring(targets, []);

    await node.process.end('SIGKILL');
    const backupDir = { FLOTILLA_BACKUP_DIR: join(cluster.directory, 'backups') };
    node.process.start({ ...backupDir, FLOTILLA_BACKUP_COMMAND: 'false' });
    await expectFiring(targets, ['BackupFailing n1']);

    await node.process.end('SIGKILL');
    node.process.start({ ...backupDir, FLOTILLA_DOCKER_SOCKET: join(cluster.directory, 'missing') });
    await waitFor('a backup', async () => (await metricsOf(node)).includes('\nflotilla_backup_failing 0'));
    await expectFiring(targets, ['ProviderDown']);
  });

  it('fire for a hung disk and for a bug in a leader task', async () => {
    expectIncidents('crash');
    await using cluster = await start(1);
    const [node, targets] = [cluster.node('n1'), targetsOf(cluster)];
    cluster.faults.hangDisk('n1', true);
    await expectFiring(targets, ['DiskStalled n1']).finally(() => cluster.faults.hangDisk('n1', false));

    const preload = join(cluster.directory, 'bug.cjs');
    writeFileSync(preload, LEADER_TASK_BUG);
    await node.process.end('SIGKILL');
    node.process.start({ NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --require ${preload}` });
    await node.process.waitForOutput(/injected bug/);
    const bugsLine = async () => /^flotilla_unexpected_errors_total .*/m.exec(await metricsOf(node))?.[0];
    await expectFiring(targets, ['UnexpectedErrors n1'], async () => {
      const before = await bugsLine();
      await waitFor('the task to fail again', async () => (await bugsLine()) !== before);
    });
  });

  it('fire for uneven load and failing nodes, but not for a witness, a drain or little traffic', async () => {
    expectIncidents('divergence', 'quarantine');
    await using cluster = await start(3);
    const [n1, n2, n3] = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')];
    const targets = targetsOf(cluster);
    const load =
      (...counts: number[]) =>
      () =>
        Promise.all(counts.map((count, index) => send(cluster.nodes[index]!, { '': count })));
    await expectFiring(targets, [], load(60));
    await expectFiring(targets, ['UnevenLoad n3'], load(BUSY_COUNT, BUSY_COUNT / 2));
    await change(n1, 'PUT', '/v1/members/n3/drain', {});
    await expectFiring(targets, ['DrainLasts n3'], load(BUSY_COUNT, BUSY_COUNT / 2));
    await change(n1, 'DELETE', '/v1/members/n3/drain');

    await n3.process.end('SIGKILL');
    await expectFiring(targets, ['NodeDown n3']);
    // n3 returns with its port taken, and with an empty directory where the others have the application's socket.
    const sockets = join(cluster.directory, 'sockets');
    mkdirSync(sockets);
    const application = await listen({ path: join(sockets, 'app') });
    const occupant = await listen({ host: '127.0.0.1', port: n3.webPort });
    n3.process.within = ['unshare', '--mount', 'sh', '-c', 'mount -t tmpfs none "$0" && exec "$@"', sockets];
    n3.process.start();
    await n3.process.waitForOutput(/EADDRINUSE|in use/);
    await expectFiring(targets, ['NodeNotReady n3']);
    occupant.close();
    await n3.waitReady();
    const serving = (backend: object) => ({ listeners: [web(to('app'), OK)], pools: [pool('app', CHECKED, backend)] });
    await configure(n1, serving({ address: `unix:${sockets}/app` }));
    await expectFiring(targets, ['PoolDownOnNode n3 app', 'BackendDown app b1']);

    const backend = cluster.backends[0]!;
    await configure(n3, serving(at(backend.port)));
    cluster.relays.partition(['n3'], ['n1', 'n2']);
    await expectFiring(targets, ['NodeBehind n3']);
    await backend.kill();
    await expectFiring(targets, ['NodeBehind n3', 'PoolDown app', 'BackendDown app b1']);
    cluster.relays.heal();

    await n3.process.end('SIGKILL');
    n3.process.start({ FLOTILLA_WITNESS: '1' });
    await configure(n3, serving({ address: `unix:${sockets}/app` }));
    await expectFiring(targets, [], load(BUSY_COUNT, BUSY_COUNT / 2));
    application.close();
    await expectFiring(targets, ['PoolDown app', 'BackendDown app b1']);

    // A long drain keeps the node fenced.
    await configure(n2, { listeners: [web(OK)], settings: { drainPropagationMs: 60_000 } });
    n2.process.signal('SIGUSR2');
    await waitFor('the quarantine', async () =>
      JSON.stringify((await n2.call('GET', '/ready')).body).includes('quarantined'),
    );
    await expectFiring(targets, ['NodeFenced']);
    await Promise.all([n2, n3].map((node) => node.process.end('SIGKILL')));
    await expectFiring(targets, ['NodeFenced', 'NodeDown n2', 'NodeDown n3', 'NoLeader']);
    await cluster.node('n1').process.end('SIGKILL');
    await expectFiring(targets, ['NodeDown n1', 'NodeDown n2', 'NodeDown n3', 'ClusterDown']);
  });

  it('fire for an address without a holder and a dead router, but not for the load of a single address', async () => {
    const address = '10.77.0.100';
    await using cluster = await Cluster.prepare({ network: 'lan', addresses: [address] });
    const targets = targetsOf(cluster);
    const addresses = [{ name: 'web', address: `${address}/24` }];
    const listeners = [{ ...web(OK), addresses: ['web'] }];
    await cluster.start({ steering: { addresses }, listeners });
    await expectFiring(targets, [], async () => {
      for (let sent = 0; sent < BUSY_COUNT; sent++)
        expect((await cluster.client.call('GET', `http://${address}:${WEB_PORT}/`)).status).toBe(200);
    });

    const neighbors = [{ address: cluster.lan.machine('client').address, asn: 65_000 }];
    const bgp = { asn: 65_001, neighbors, announce: ['web'] };
    await cluster.configure({
      steering: { addresses: [...addresses, { name: 'unserved', address: '10.77.0.101/24' }] },
      listeners,
    });
    await expectFiring(targets, ['AddressWithoutHolder unserved']);
    await cluster.configure({ steering: { addresses, bgp }, listeners });
    await expectFiring(
      targets,
      cluster.ids.map((name) => `BgpDown ${name}`),
    );
    // The cluster only moves an address for another program.
    await cluster.configure({ steering: { addresses }, listeners: [] });
    await expectFiring(targets, []);
  });

  it('fire for sites that differ, cannot serve or are unreachable, but only once for a drained site', async () => {
    await using sites = await LoopbackSites.start();
    const [ams, fra, targets] = [sites.node('ams'), sites.node('fra'), targetsOf(sites.cluster('ams'))];
    await expectFiring(targets, []);
    const { body: document } = await fra.call('GET', '/v1/config');
    const changed = structuredClone(document);
    changed.steering.dns.zones[0].ttlSeconds = 2;
    await configure(fra, changed);
    await expectFiring(targets, ['SiteConfigDiffers fra']);
    await configure(fra, document);

    await sites.cluster('fra').backends[0]!.kill();
    await expectFiring(targets, ['SiteDown db.sites.test fra', 'SiteDown www.sites.test fra']);
    await change(ams, 'PUT', '/v1/sites/fra/drain', {});
    await expectFiring(targets, ['SiteDrainLasts fra']);
    await sites.node('nyc').process.end('SIGKILL');
    await expectFiring(targets, ['NameWithoutSite db.sites.test', 'SiteDrainLasts fra', 'SiteUnreachable nyc']);
    await fra.process.end('SIGKILL');
    await change(ams, 'DELETE', '/v1/sites/fra/drain');
    await expectFiring(targets, [
      'NameWithoutSite db.sites.test',
      'SiteCutOff n1',
      'SiteUnreachable fra',
      'SiteUnreachable nyc',
    ]);
  });
});
