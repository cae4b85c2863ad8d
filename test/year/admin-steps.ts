/** What the admin does to the whole cluster. It may change an app only if the result lists that app. */
import { rmSync } from 'node:fs';
import { parseDocument } from 'yaml';
import { passwordFile, SHARED_SECRET } from './app-file.ts';
import type { App } from './app.ts';
import { Browser } from './browser.ts';
import { pass, within } from './clock.ts';
import type { Company, Result } from './company.ts';
import { DWELL_MS, SPREAD_MS } from './file-steps.ts';
import { visitorAddress } from './network.ts';
import { rejoin, restart } from './node-steps.ts';
import { Application, Server } from './servers.ts';
import { Broken, type Site, succeeded } from './site.ts';
import { type ADMIN_STEPS, SIMPLEST } from './story.ts';

const REFUSED_WITHIN_MS = 10_000;

export interface AdminScene {
  readonly company: Company;
  readonly apps: readonly App[];
  readonly options: readonly string[];
  /** The apps that have a step in this act, and a function that plays these steps. */
  readonly busy: readonly App[];
  readonly meanwhile: () => Promise<void>;
  /** The code that an upgrade installs. */
  readonly newCode: string;
  readonly resources: DisposableStack;
}

let unwelcomeCount = 1_000;
const nextUnwelcome = (): string => visitorAddress(unwelcomeCount++);

/** Runs a command, and judges what it has done to each app. The team of an app that it lists runs its pipeline again. */
async function judged({ apps }: AdminScene, command: () => Promise<Pick<Result, 'text'> | void>): Promise<void> {
  const sites = apps.flatMap((app) => app.sites.map((site) => ({ app, site })));
  for (const { site } of sites) site.held = [];
  try {
    const { text = '' } = (await command()) ?? {};
    await pass(DWELL_MS);
    await Promise.all(
      sites.map(({ app, site }) => app.attempt(() => (text.includes(site.name) ? repair(site) : verify(site)))),
    );
  } finally {
    for (const { site } of sites) site.held = null;
  }
}

async function verify(site: Site): Promise<void> {
  const held = site.held ?? [];
  site.held = null;
  for (const { message } of held) site.report(new Broken('isolated', message));
  await site.confirm('isolated');
}

async function repair(site: Site): Promise<void> {
  site.note('the result of the admin lists this app');
  site.allow({ isSound: false, movesSessions: true });
  if (site.intent.isDeleted) await site.run('delete', 'app', site.name);
  else await site.runPipeline('--overwrite');
  await site.confirm('no memory', SPREAD_MS);
}

async function expectRefused({ services, serving }: Company, address: string): Promise<void> {
  const isRefusedBy = async (node: string): Promise<boolean> => {
    const visitor = { address, user: null, cookies: new Map() };
    using browser = new Browser(services, {
      visitor,
      node,
      host: 'unknown.test',
      isSecure: false,
      password: null,
      patienceMs: REFUSED_WITHIN_MS,
    });
    return [0, 403].includes((await browser.send('GET', '/')).status);
  };
  const isRefused = await within(REFUSED_WITHIN_MS, async () =>
    (await Promise.all(serving.keys().map(isRefusedBy))).every(Boolean),
  );
  if (!isRefused) throw new Broken('truthful', `${address} is still served`);
}

async function applyClusterFile(scene: AdminScene): Promise<void> {
  const { company, options } = scene;
  const [change, how = ''] = options;
  const document = parseDocument(await company.must('get', 'config'));
  const unwelcome = nextUnwelcome();
  const at = (document.toJS() as { listeners: { name: string }[] }).listeners.findIndex(({ name }) => name === 'http');
  if (change === 'deny') document.addIn(['listeners', at, 'deny'], unwelcome);
  else document.setIn(['settings', 'drainPropagationMs'], unwelcomeCount);
  await scene.meanwhile();
  const text = how === 'without revision' ? String(document).replace(/^# revision.*\n/, '') : String(document);
  // Without its comment, the file is compared with the last such file, and may change a value that was edited since.
  const decision = how === 'without revision' ? 'overwrite' : how;
  const flags = ['merge', 'overwrite'].includes(decision) ? [`--${decision}`] : [];
  const file = company.services.file('cluster.yaml', text);
  company.hasDenyRule ||= change === 'deny';
  await judged(scene, async () =>
    succeeded('apply', await company.run(company.admin, 'apply', file, '--yes', ...flags)),
  );
  if (change === 'deny') await expectRefused(company, unwelcome);
}

async function rollBack(scene: AdminScene): Promise<void> {
  const { company } = scene;
  const { revision } = await (await company.cluster.leader()).status();
  await company.must('route', 'http/old-site', '{ match: { host: old.test }, respond: { status: 410 } }');
  await scene.meanwhile();
  const run = (...flags: string[]) => company.run(company.admin, 'rollback', String(revision), '--yes', ...flags);
  await judged(scene, async () => {
    const whole = await run();
    const isRefused = whole.text.includes('this rollback would also undo');
    return succeeded('rollback', isRefused ? await run('--keep-apps') : whole);
  });
}

interface Sent {
  readonly body?: object;
  readonly revision?: number;
}

/** Sends a request as a script of the admin does. */
async function call({ cluster, admin }: Company, method: string, path: string, { body, revision }: Sent = {}) {
  const headers = { 'user-agent': 'script', ...(revision !== undefined && { 'if-match': `"${revision}"` }) };
  const response = await (await cluster.leader()).call(method, path, { body, headers });
  admin.log.push(`${method} ${path} gets ${response.status}`);
  return response;
}

async function denyThroughApi(scene: AdminScene): Promise<void> {
  const unwelcome = nextUnwelcome();
  await scene.meanwhile();
  scene.company.hasDenyRule = true;
  await judged(scene, async () => {
    const { status, text } = await call(scene.company, 'PATCH', '/v1/listeners/http?wait=all', {
      body: { deny: [unwelcome] },
    });
    if (status !== 200)
      throw new Broken('served', `PATCH of the listener's deny gets ${status}: ${text.slice(0, 200)}`);
    return { text };
  });
  await expectRefused(scene.company, unwelcome);
}

/** A script reads the configuration, drops what belongs to one app, and writes the rest back. Without `changeApps`, that must be refused. */
async function removeThroughApi(scene: AdminScene): Promise<void> {
  const { company, busy, options } = scene;
  const app = busy.find(({ site, twin, hasEnded }) => !site.intent.isDeleted && twin === null && !hasEnded);
  if (app === undefined) return;
  const { site } = app;
  const { revision } = await (await company.cluster.leader()).status();
  const { body } = await call(company, 'GET', '/v1/config');
  const isOthers = (item: unknown): boolean => !JSON.stringify(item).includes(site.name);
  const config = JSON.parse(JSON.stringify(body.config ?? body), (key, value: unknown) => {
    // The keys of `tls.assigned` and `tls.reserved` are hosts and certificates.
    if (key.includes(site.name)) return undefined;
    return Array.isArray(value) && ['routes', 'pools', 'certificates'].includes(key) ? value.filter(isOthers) : value;
  });
  const before = site.intent;
  site.allow({ isDeleted: true, isClosed: false });
  await judged({ ...scene, apps: scene.apps.filter((other) => other !== app) }, async () => {
    const query = options[0] === 'keep' ? '&keep=certificates,states' : `&changeApps=${site.name}`;
    const { status, text } = await call(company, 'PUT', `/v1/config?wait=all${query}`, { body: config, revision });
    site.note(`a script removes the app with PUT /v1/config?wait=all${query}, which gets ${status}`);
    if (status !== 200) site.allow(before);
    else if (options[0] === 'keep') throw new Broken('isolated', 'PUT /v1/config removes an app without changeApps');
    await app.attempt(() => site.confirm('truthful'));
    return { text };
  });
}

async function changeSharedPassword(scene: AdminScene): Promise<void> {
  const { company, apps } = scene;
  await scene.meanwhile();
  const password = (company.sharedPassword += 's');
  for (const site of apps.flatMap(({ sites }) => sites)) if (site.spec.uploads === 'borrowed') site.allow({ password });
  const file = company.services.file('staff.htpasswd', passwordFile(password));
  // No team may have to run its pipeline, not even that of an app that the result lists.
  await judged(scene, async () => void (await company.must('secrets set', SHARED_SECRET, '--file', file)));
}

async function addDefaultRoute(scene: AdminScene): Promise<void> {
  const { company } = scene;
  if (company.hasDefaultRoute) return scene.meanwhile();
  // It has no pages of its own, so that a visitor of a removed host does not take it for another app.
  const server = await Object.assign(new Server(new Application('default', SIMPLEST)), { flaw: 'tls' }).start();
  scene.resources.defer(() => server.kill());
  await call(company, 'PUT', '/v1/pools/fallback', {
    body: { name: 'fallback', health: { protocol: 'none' }, backends: [server.address] },
  });
  await judged(scene, async () =>
    succeeded('route', await company.run(company.admin, 'route', 'http/default', '{ pool: fallback }')),
  );
  company.hasDefaultRoute = true;
  await scene.meanwhile();
}

async function block(scene: AdminScene): Promise<void> {
  const unwelcome = nextUnwelcome();
  await judged(scene, async () => void (await scene.company.must('block', unwelcome, '--for', '1h')));
  await scene.meanwhile();
  await expectRefused(scene.company, unwelcome);
}

async function rotate(scene: AdminScene): Promise<void> {
  const { company } = scene;
  await scene.meanwhile();
  // The command replaces the files of the nodes, so it runs on one of their machines.
  company.admin.log.push('$ flotilla rotate all --yes');
  await judged(scene, () => company.without([], () => company.cluster.node('n1').must('rotate', 'all', '--yes')));
}

async function restore(scene: AdminScene): Promise<void> {
  const { company } = scene;
  const { nodes } = company.cluster;
  const first = company.cluster.node('n1');
  await scene.meanwhile();
  const file = company.services.file('backup.json', await company.must('backup', '--secrets', '-'));
  company.admin.log.push('all disks are lost\n$ flotilla restore backup.json');
  await judged(scene, () =>
    company.without(nodes, async () => {
      await Promise.all(nodes.map(({ process }) => process.end('SIGKILL')));
      rmSync(first.dataDir, { recursive: true });
      await first.must('restore', file, '--data-dir', first.dataDir);
      await first.start();
      for (const node of nodes.slice(1)) await rejoin(node, first);
    }),
  );
}

async function upgrade(scene: AdminScene): Promise<void> {
  const { company, newCode } = scene;
  if (company.code === newCode) return;
  await judged(scene, async () => {
    for (const node of company.cluster.nodes) {
      company.admin.log.push(`${node.id} is upgraded`);
      node.process.code = newCode;
      await restart(company, node);
    }
    company.code = newCode;
    // The cluster also finishes by itself, but it refuses `--app` and `secrets allow` until then.
    await company.must('upgrade finish');
  });
}

export const ADMIN_PLAYS: Readonly<Record<keyof typeof ADMIN_STEPS, (scene: AdminScene) => Promise<void>>> = {
  'apply the cluster file': applyClusterFile,
  'roll the cluster back': rollBack,
  'deny through the API': denyThroughApi,
  'remove through the API': removeThroughApi,
  'change the shared password': changeSharedPassword,
  'add a default route': addDefaultRoute,
  block,
  rotate,
  restore,
  upgrade,
};
