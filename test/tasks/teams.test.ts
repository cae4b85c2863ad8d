/** Two teams run their sites on three nodes, each with nothing but its own token, through the CLI and the dashboard. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { apiOf } from '../harness/api.ts';
import { hasBrowser } from '../harness/browser.ts';
import { WEB_PORT } from '../harness/cluster.ts';
import { Dashboard, tokenOf } from '../harness/dashboard.ts';
import { flotilla } from '../harness/process.ts';

const document = { listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http' }] };
const dashboard = new Dashboard({ nodes: 3, backends: 4, hasTokens: true });
const tokens: Record<string, string> = { admin: tokenOf('admin') };

const run = (team: string, line: string, ...more: string[]) =>
  flotilla([...line.split(' '), ...more], {
    env: { FLOTILLA_SERVER: dashboard.cluster.servers, FLOTILLA_TOKEN: tokens[team]! },
  });

/** A command that succeeds, but could not read something, would say so in a warning. */
async function succeed(team: string, line: string, ...more: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(team, line, ...more);
  expect({ line, code, stderr }).toEqual({
    line,
    code: 0,
    stderr: expect.not.stringMatching(/FORBIDDEN|token with a role|warning: cannot/),
  });
  return stdout;
}

function fileOf(name: string, content: object | string): string {
  const file = join(dashboard.cluster.directory, name);
  writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content));
  return file;
}

const addressOf = (at: number): string => `127.0.0.1:${dashboard.cluster.backends[at]!.port}`;
const visit = (host: string, path = '/') => apiOf(`http://127.0.0.1:${dashboard.node.webPort}`, { host })('GET', path);
const appOf = (app: string, fields: object) => ({ app, hosts: [`${app}.test`], httpPort: WEB_PORT, ...fields });
const shopFile = (fields: object = {}) =>
  fileOf(
    'shop.json',
    appOf('shop', {
      backends: [addressOf(0), addressOf(1)],
      pools: [{ name: 'shop-next', backends: [addressOf(2)] }],
      ...fields,
    }),
  );

beforeAll(async () => {
  if (!hasBrowser) return;
  await dashboard.replaceConfig(document);
  for (const team of ['shop', 'rival']) {
    const printed = await succeed(
      'admin',
      `tokens create ${team}-ci --app ${team} --host ${team}.test --backends 127.0.0.0/8`,
    );
    tokens[team] = printed.trimEnd();
  }
  const routes = [{ match: { path: '/broken' }, pool: 'rival-dead' }];
  const pools = [{ name: 'rival-dead', backends: ['127.0.0.1:1'] }];
  await run('rival', 'apply --yes', fileOf('rival.json', appOf('rival', { backends: [addressOf(3)], routes, pools })));
  await succeed('shop', 'apply --yes', shopFile());
});

it.skipIf(!hasBrowser)('changes, closes, deploys, shifts and rolls back its app', async () => {
  await succeed('shop', 'secrets set shop-users --file', fileOf('users', 'ann:{SHA}x'));
  const closed = shopFile({ filters: [{ type: 'basic-auth', users: 'shop-users' }] });
  expect((await run('shop', 'diff', closed)).stdout).toContain('shop-users');
  await succeed('shop', 'apply --yes --confirm-within 5m', closed);
  expect((await run('rival', 'abort')).stderr).toContain("there is no guarded change from this token's team");
  await succeed('shop', 'confirm');
  expect((await run('admin', 'abort')).stderr).toContain('there is no guarded change;');
  expect((await visit('shop.test')).status).toBe(401);
  await succeed('shop', 'rollback --app shop --yes');
  await succeed('shop', 'maintenance --app shop');
  expect([(await visit('shop.test')).status, (await visit('rival.test')).status]).toEqual([503, 200]);
  await succeed('shop', 'maintenance --app shop --end');
  expect(await succeed('shop', 'deploy shop --watch 0 -- true')).toMatch(/^deployed /m);
  await succeed('shop', 'shift shop --to shop-next --steps 100 --guard 1s');
  expect((await visit('shop.test')).body.backend).toBe('b3');
  await succeed('shop', 'rollback --app shop --yes');
  expect(await succeed('shop', 'deploy shop-next --status')).toContain('rolled back by apps@shop-ci');
  expect((await visit('shop.test')).body.backend).not.toBe('b3');
  expect(await succeed('admin', 'audit')).toContain('apps@shop-ci');
});

it.skipIf(!hasBrowser)('sees its own failures, traces and problems, and nothing of the other team', async () => {
  await succeed(
    'shop',
    'apply --yes --overwrite',
    shopFile({ routes: [{ match: { path: '/fail' }, respond: { status: 500 } }] }),
  );
  await succeed('shop', 'trace --path / --detach');
  await visit('rival.test', '/broken');
  await visit('shop.test', '/fail');
  await waitFor('the failure', async () => (await succeed('shop', 'failures')).includes('/fail'));
  await waitFor('the problem', async () => (await run('rival', 'problems')).stdout.includes('rival-dead'));
  expect(await succeed('rival', 'failures')).toContain('/broken');
  expect(await succeed('shop', 'failures --app shop.test')).toContain('/fail');
  expect(await succeed('shop', 'status shop.test')).toContain(addressOf(0));
  expect((await run('shop', 'failures --app rival')).stderr).toContain('no app has the name or host rival');
  const call = apiOf(`http://${dashboard.cluster.nodes[1]!.api}`, { authorization: `Bearer ${tokens['shop']}` });
  const [{ id }] = (await call('GET', '/v1/traces')).body.items;
  expect((await call('GET', `/v1/traces/${id}`)).body).toMatchObject({
    count: 1,
    items: [{ access: { host: 'shop.test' } }],
  });
  const explain = `explain http://shop.test:${WEB_PORT}/`;
  const gets = ['app shop', 'config', 'pools', 'listeners', 'secrets'].map((what) => `get ${what}`);
  for (const line of [
    'status',
    'apps',
    'health',
    'problems',
    'failures',
    'events',
    'history',
    'audit',
    'guards',
    'certs list',
    'top --once',
    explain,
    ...gets,
  ])
    expect(await succeed('shop', line), line).not.toContain('rival');
});

it.skipIf(!hasBrowser)('does not see the failures of the previous owner of a host', async () => {
  await succeed('rival', 'delete app rival --yes');
  tokens['heir'] = (await succeed('admin', 'tokens create heir --app heir --host rival.test')).trimEnd();
  const routes = [{ respond: { status: 500 } }];
  await run('heir', 'apply --yes', fileOf('heir.json', appOf('heir', { hosts: ['rival.test'], routes })));
  await visit('rival.test', '/new');
  await waitFor('the failure', async () => (await succeed('heir', 'failures')).includes('/new'));
  expect(await succeed('heir', 'failures')).not.toContain('/broken');
});

it.skipIf(!hasBrowser)('gets a refusal that names the field and the missing scope', async () => {
  const { code, stderr } = await run('shop', 'apply --yes', shopFile({ hosts: ['shop.test', 'rival.test'] }));
  expect([code === 0, stderr]).toEqual([false, expect.stringMatching(/hosts\[1\].*lacks --host rival\.test/)]);
});

it.skipIf(!hasBrowser)('opens each page that the dashboard offers without an error', async () => {
  const { page } = dashboard;
  const refused: string[] = [];
  page.on('response', (response) => void (response.status() === 403 && refused.push(response.url())));
  await page.evaluate(`sessionStorage.setItem('flotilla-token', '${tokens['shop']}')`);
  await page.goto(`http://${dashboard.node.api}/`);
  await page.getByText('shop.test').first().waitFor();
  const links = await page.getByRole('navigation', { name: 'Pages' }).getByRole('link').all();
  expect(links).toHaveLength(8);
  for (const link of links) {
    await link.click();
    await page.waitForResponse(/v1\/status/);
    await page.waitForResponse(/v1\/status/);
    expect(await page.locator('main').innerText()).not.toMatch(/rival|could not be shown/);
  }
  expect(refused).toEqual([]);
});

it.skipIf(!hasBrowser)('is listed with its last use, and stops working when it is revoked', async () => {
  expect(await succeed('admin', 'tokens list')).toMatch(
    /shop-ci +apps shop; hosts shop.test; backends 127.0.0.0\/8 +never +\d/,
  );
  await succeed('admin', 'tokens revoke shop-ci');
  expect((await run('shop', 'apps')).stderr).toContain('revoked');
  expect((await visit('shop.test')).status).toBe(200);
});
