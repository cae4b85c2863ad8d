/** Tests that no entrance adds a login filter that does not state whom it admits, and that stored ones keep working. */
import { LEVEL_OF, type Problem } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { TestCluster, type TestNode, testToken } from '../../testing/index.ts';
import { ScriptedProvider } from '../../testing/scripted-provider.ts';
import { checkDocument } from '../../index.ts';
import { AppLog } from '../apps/testing/app-log.ts';
import { ADMIN, type Call, callAs, createToken, must } from '../tokens/testing/teams.ts';
import { undecidedLogins } from './undecided.ts';

const OPEN = { type: 'jwt', jwksUrl: 'https://127.0.1.9/keys', issuer: 'id', claimHeaders: { A: 'a', B: 'b' } };
const EDITED = { ...OPEN, requireExpiry: false };
const DECIDED = { ...OPEN, anyAudience: true };
const [port = 0] = await freePorts(1);

const route = (name: string, filter: object) => ({
  name,
  match: { host: `${name}.test` },
  filters: [filter],
  respond: { status: 200 },
});
const listener = (...routes: object[]) => ({ name: 'web', port, protocol: 'http', routes });
const cluster = (...routes: object[]) => ({ listeners: [listener(...routes)] });
const app = (filter: object, fields: object = {}) => ({
  app: 'wiki',
  hosts: ['wiki.test'],
  backends: ['127.0.1.1:80'],
  health: { protocol: 'none' },
  httpPort: port,
  plainHttp: true,
  filters: [filter],
  ...fields,
});

/** The previous release has stored the route `api` and the app `wiki`, both without the decision. */
function previousRelease(): AppLog {
  const log = new AppLog(LEVEL_OF.loginDecisions - 1);
  log.applyCluster(cluster(route('api', OPEN)));
  log.apply(app(OPEN));
  return log;
}

/** Restores a backup of the previous release. */
async function start() {
  const provider = new ScriptedProvider('scripted', 'leader');
  const nodes = new TestCluster({ tokens: [testToken('admin', ADMIN)] }, { providers: [provider] });
  onTestFinished(() => nodes.close());
  const node = await nodes.startFrom(previousRelease().state, { authorization: `Bearer ${ADMIN}` });
  await node.whenLevelRaised({ authorization: `Bearer ${ADMIN}` });
  return { node, provider, admin: callAs(node, ADMIN) };
}

async function expectProblems(call: Call, ...summaries: string[]): Promise<void> {
  const listed = await waitFor(`${summaries.length} problems`, async () => {
    const items: Problem[] = (await must(call('GET', '/v1/problems'))).items;
    const own = items.filter(({ code }) => code === 'login-unrestricted');
    const isExpected = own.every(({ summary }, at) => summary.includes(summaries[at] ?? ''));
    return own.length === summaries.length && isExpected && own;
  });
  expect(listed).toMatchObject(
    summaries.map((text) => ({ severity: 'warning', summary: expect.stringContaining(text) })),
  );
}

const [ROUTES, CONFIG, APP] = ['/v1/listeners/web/routes', '/v1/config?keep=apps', '/v1/apps/wiki'];

it('refuses added, copied and edited filters at each entrance, and names their position', async () => {
  const { admin } = await start();
  const writes: [method: string, path: string, body: object, position: string][] = [
    ['PUT', CONFIG, cluster(route('api', EDITED)), 'listeners[0].routes[0].filters[0]'],
    ['PUT', CONFIG, cluster(route('api', OPEN), route('copy', OPEN)), 'listeners[0].routes[1].filters[0]'],
    ['PUT', '/v1/listeners/web', listener(route('api', EDITED)), 'routes[0].filters[0]'],
    ['PATCH', '/v1/listeners/web', { filters: [OPEN] }, 'filters[0]'],
    ['PUT', `${ROUTES}/copy`, route('copy', OPEN), 'filters[0]'],
    ['PATCH', `${ROUTES}/api`, { filters: [EDITED] }, 'filters[0]'],
    ['PUT', APP, app(EDITED), 'filters[0]'],
    ['PUT', APP, app(OPEN, { routes: [{ match: { path: '/a' }, filters: [OPEN] }] }), 'routes[0].filters[0]'],
    ['POST', '/v1/apps', { apps: [app(OPEN, { app: 'blog', hosts: ['blog.test'] })] }, 'apps[0].filters[0]'],
    [
      'POST',
      '/v1/apps',
      { apps: [app(OPEN)], config: cluster(route('api', OPEN), route('copy', OPEN)) },
      'config.listeners[0].routes[1].filters[0]',
    ],
  ];
  for (const [method, path, body, position] of writes)
    for (const query of ['force=true', 'dryRun=true']) {
      const response = await admin(method, `${path}${path.includes('?') ? '&' : '?'}${query}`, body);
      expect(response.status, response.text).toBe(422);
      const detail = { path: position, message: expect.stringContaining('"anyAudience: true"') };
      expect(response.body.error.details).toContainEqual(detail);
    }
});

it('accepts unchanged files, and other changes of the route or app', async () => {
  const { admin } = await start();
  const respelled = { ...OPEN, claimHeaders: { B: 'b', A: 'a' }, clockToleranceMs: '30s', audiences: [] };
  const grown = app(OPEN, { hosts: ['wiki.test', 'docs.test'], routes: [{ match: { path: '/a' } }] });
  const writes: [method: string, path: string, body?: object][] = [
    ['PUT', CONFIG, cluster(route('api', OPEN))],
    ['PUT', APP, app(OPEN)],
    ['PUT', '/v1/config', await must(admin('GET', '/v1/config'))],
    ['PUT', CONFIG, cluster(route('renamed', respelled))],
    ['PUT', `${ROUTES}/renamed`, { ...route('renamed', OPEN), respond: { status: 204 } }],
    ['PATCH', `${ROUTES}/renamed`, { filters: [{ type: 'compress' }, OPEN] }],
    ['POST', '/v1/apps', { apps: [grown], config: cluster(route('api', OPEN)) }],
    ['PUT', `${APP}/maintenance`, {}],
    ['PUT', '/v1/apps/next', { ...grown, app: 'next', renamedFrom: 'wiki' }],
    ['PUT', '/v1/apps/api?takeOver=true', app(OPEN, { app: 'api', hosts: ['api.test'] })],
  ];
  for (const [method, path, body] of writes) await must(admin(method, path, body));
});

it('lists a problem for the owner until the file has the decision, and again after each kind of undo', async () => {
  const { node, admin, provider } = await start();
  const scope = { hosts: ['wiki.test'], backends: ['127.0.1.0/24', 'https://127.0.1.9'] };
  const team = callAs(node, await createToken(node, { name: 'wiki', apps: ['wiki'], ...scope }));
  const otherTeam = callAs(node, await createToken(node, { name: 'web', apps: ['web', 'api'], ...scope }));
  const ofApp =
    'The jwt filter at filters[0] of app wiki accepts tokens for any application; add "audiences: [NAME]", or "anyAudience: true"';
  const ofRoute = 'of route api on listener web accepts';
  await expectProblems(admin, ofApp, ofRoute);
  await expectProblems(team, ofApp);
  await expectProblems(otherTeam);

  const { revision } = await must(admin('GET', '/v1/status'));
  const undos: ((guarded: number) => ReturnType<Call>)[] = [
    (guarded) => admin('POST', `/v1/guards/${guarded}/abort`),
    () => admin('POST', '/v1/config/rollback?changeApps=wiki', { revision }),
    async () => {
      await must(admin('POST', '/v1/config/rollback', { revision, keep: ['apps'] }));
      return team('POST', `${APP}/rollback`);
    },
  ];
  for (const [at, undo] of undos.entries()) {
    const files = { apps: [app(DECIDED)], config: cluster(route('api', DECIDED)) };
    const written = await must(admin('POST', `/v1/apps?edits=overwrite${at === 0 ? '&guardMs=600000' : ''}`, files));
    await expectProblems(admin);
    expect((await team('PUT', APP, app(OPEN))).status).toBe(422);
    await must(undo(written.revision));
    await expectProblems(admin, ofApp, ofRoute);
    await must(team('PUT', `${APP}?edits=overwrite`, app(OPEN)));
  }

  await must(team('PUT', APP, app(DECIDED)));
  const value = { listener: 'web', order: '', route: route('provided', OPEN) };
  await provider.list([{ kind: 'route', name: 'provided', object: 'HTTPRoute shop/api', value } as never]);
  await expectProblems(admin, ofRoute, 'The jwt filter of HTTPRoute shop/api accepts');
});

it('accepts such a filter until all members are upgraded, and reports that the new fields must wait', () => {
  const log = previousRelease();
  log.announce('n2', LEVEL_OF.loginDecisions);
  log.apply(app(EDITED));
  expect(() => log.apply(app(DECIDED))).toThrow('needs a higher feature level');
  expect(undecidedLogins(log.state)[0]?.summary).toContain('once the upgrade is finished');
  log.announce('n1', LEVEL_OF.loginDecisions);
  expect(() => log.apply(app(OPEN))).toThrow('must state whom it admits');
});

it('reports the filter of a listener', () => {
  const log = new TestLog();
  log.join('n1');
  log.run({
    type: 'config.replace',
    document: { listeners: [{ ...listener(route('api', DECIDED)), filters: [OPEN] }] },
  });
  expect(undecidedLogins(log.state)).toMatchObject([{ subject: 'listener/web' }]);
});

it('refuses such a filter offline and in an initial configuration', async () => {
  const seedConfig = cluster(route('api', OPEN));
  const details = [{ path: 'listeners[0].routes[0].filters[0]', message: expect.stringContaining('anyAudience') }];
  expect(() => checkDocument(seedConfig)).toThrow(expect.objectContaining({ details }));
  const nodes = new TestCluster({ seedConfig });
  onTestFinished(() => nodes.close());
  const [node] = (await nodes.start(1)) as [TestNode];
  await waitFor('the refusal', () => node.logLines.some((line) => line.includes('must state whom it admits')));
});
