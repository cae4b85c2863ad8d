/** Names an app by its name or host, and a backend by its address, in the commands where a user would try that. */
import { writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode, WEB_PORT } from '../harness/cluster.ts';

const NAMES = ['shop', 'shop.test', 'WWW.shop.test'];

let cluster: Cluster;
let node: ClusterNode;
/** The addresses of shop's backend, and of blog's, where nothing listens. */
let live: string;
let dead: string;

beforeAll(async () => {
  const document = { listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [] }], pools: [] };
  cluster = await Cluster.start({ nodes: 1, backends: 1, document });
  node = cluster.node('n1');
  [live, dead] = [`127.0.0.1:${cluster.backends[0]!.port}`, `127.0.0.1:${(await freePorts(1))[0]}`];
  await put('shop', { hosts: ['shop.test', 'www.shop.test'], backends: [live] });
  await put('blog', { hosts: ['blog.test'], backends: [dead] });
});
afterAll(() => cluster[Symbol.asyncDispose]());

async function put(app: string, fields: object): Promise<void> {
  const { body, status } = await node.call('PUT', `/v1/apps/${app}?wait=all`, {
    body: { app, httpPort: WEB_PORT, ...fields },
  });
  expect(status, JSON.stringify(body)).toBeLessThan(300);
}

/** Returns the standard output and error of a command, after checking its exit code. */
async function run(code: number, ...args: string[]): Promise<string> {
  const result = await node.run(...args);
  expect(result.code, `${args.join(' ')}: ${result.stdout}${result.stderr}`).toBe(code);
  return result.stdout + result.stderr;
}

const visit = (host: string) =>
  new Promise((resolve) =>
    get({ host: '127.0.0.1', port: node.webPort, headers: { host }, agent: false }, (response) =>
      response.resume().on('end', resolve),
    ),
  );

const idOf = (address: string): string => address.replaceAll(/[.:]/g, '-');

it.each(['apps', 'status', 'health', 'history'])('limits `%s` to the app with a name or host', async (command) => {
  for (const name of NAMES) {
    const text = await run(0, command, name);
    expect(text).toContain('shop');
    expect(text).not.toContain('blog');
  }
  expect(await run(1, command, 'nothing.test')).toContain('no app has the name or host nothing.test');
});

it('shows the problems and failures of one app, with the address of its backend', async () => {
  await visit('blog.test');
  await waitFor('the problem of blog', async () => (await node.run('problems')).stdout.includes('pool-down'));
  const status = await run(0, 'status', 'blog');
  expect(status).toMatch(new RegExp(`pool-down[^]*blog +${dead} +down`));
  expect(status).not.toContain(`blog/${idOf(dead)}`);
  for (const args of [['--app', 'blog'], ['--app', 'blog.test'], ['blog']])
    expect(await run(0, 'failures', ...args)).toContain('GET blog.test/');
  expect(await run(0, 'failures', '--app', 'shop')).toContain('none found');
  expect(await run(0, 'failures', 'no-such-request')).toContain('none found');
  expect(await run(1, 'problems', '--app', 'blog.test')).toContain('pool-down');
  expect(await run(0, 'problems', '--app', 'shop')).not.toContain('blog');
  expect(await run(3, 'problems', '--app', 'nothing')).toContain('no app has the name');
  const events = await run(0, 'events', '--app', 'shop');
  expect([events.includes('app shop'), events.includes('blog')]).toEqual([true, false]);
});

it('traces all hosts of one app', async () => {
  const { id } = JSON.parse(await run(0, 'trace', '--app', 'shop', '--detach', '--output', 'json'));
  await waitFor('a traced request', async () => {
    for (const host of ['blog.test', 'www.shop.test']) await visit(host);
    return (await run(0, 'trace', id)).includes('www.shop.test');
  });
  expect(await run(0, 'trace', id)).not.toContain('blog');
  await run(0, 'trace', id, '--end');
});

it('shows a generated id as the address in text, and keeps it in JSON', async () => {
  for (const args of [['health'], ['top', '--once'], ['explain', 'shop.test']]) {
    const text = await run(0, ...args);
    expect(text).toContain(live);
    expect(text).not.toContain(idOf(live));
  }
  const { items } = JSON.parse(await run(0, 'health', 'shop', '--output', 'json'));
  expect(items).toMatchObject([{ pool: 'shop', backend: idOf(live) }]);
  expect(await run(0, 'get', 'backends', live)).toContain(`id: ${idOf(live)}`);
});

it('changes a backend that is named by its address, unless two pools have it', async () => {
  const backend = async () => (await node.call('GET', `/v1/pools/shop/backends/${idOf(live)}`)).body;
  expect(await run(0, 'drain', live)).toContain(`shop/${live} gets no new sessions`);
  await run(0, 'weight', `shop/${live}`, '7');
  expect(await backend()).toMatchObject({ state: 'draining', weight: 7 });
  await put('twin', { hosts: ['twin.test'], backends: [{ id: 'b1', address: live }] });
  expect(await run(64, 'undrain', live)).toContain('twin/b1');
  expect(await run(0, 'drain', '--app', 'twin', live)).toContain('twin/b1 gets no new sessions');
  expect(await run(0, 'undrain', '--app', 'twin.test', 'b1')).toContain('twin/b1 is enabled');
  expect(await run(1, 'drain', '--app', 'blog', live)).toContain('have no backend');
  await run(0, 'undrain', `shop/${live}`);
  expect(await backend()).toMatchObject({ state: 'enabled' });
  expect(await run(0, 'health', 'twin')).toMatch(/^twin +b1 /m);
  expect(await run(1, 'maintenance', `blog/${live}`)).toContain('there is no backend');
  const deploy = ['deploy', 'twin.test', '--only', live, '--min-in-service', '0', '--watch', '1s', '--', 'true'];
  expect(await run(0, ...deploy)).toContain('twin/b1');
});

it('follows the routes of an app to a pool that it does not own, and deploys only its own', async () => {
  const pool = { health: { protocol: 'none' }, backends: [{ id: 'b1', address: live }] };
  expect((await node.call('PUT', '/v1/pools/common', { body: { name: 'common', ...pool } })).status).toBeLessThan(300);
  const login = { type: 'forward-auth', pool: 'portal-auth', path: '/verify' };
  const pools = [{ name: 'portal-auth', ...pool }];
  await put('portal', { hosts: ['portal.test'], routes: [{ pool: 'common' }], filters: [login], pools });
  expect(await run(0, 'health', 'portal')).toMatch(/^common +b1 /m);
  expect(await run(1, 'drain', '--app', 'portal', 'common/b1')).toContain('have no backend');
  for (const name of ['portal', 'portal.test'])
    expect(await run(64, 'deploy', name, '--', 'true')).toContain('app portal uses common');
  await put('store', { hosts: ['store.test'], routes: [{ pool: 'web-v1' }], pools: [{ name: 'web-v1', ...pool }] });
  expect(await run(0, 'deploy', 'store', '--min-in-service', '0', '--watch', '1s', '--', 'true')).toContain(
    'web-v1/b1',
  );
});

it('closes, rolls back and deletes an app that is named by its host', async () => {
  await put('wiki', { hosts: ['wiki.test'], backends: [live] });
  await put('wiki', { hosts: ['wiki.test'], backends: [dead] });
  expect(await run(64, 'maintenance', 'wiki')).toContain('--app wiki');
  expect(await run(0, 'maintenance', 'wiki.test')).toContain('app wiki responds with 503');
  expect(await run(0, 'maintenance', '--app', 'wiki.test', '--end')).toContain('no longer');
  expect(await run(0, 'rollback', 'wiki.test')).toContain('restored app wiki');
  expect(await run(64, 'rollback', '1x')).toContain('must be an integer');
  expect(await run(0, 'explain', 'wiki')).toContain('use wiki.test');
  expect(await run(1, 'purge', 'wiki')).toContain('use wiki.test');
  await run(64, 'delete', 'app', '..');
  expect(await run(0, 'delete', 'app', 'wiki.test')).toContain('deleted app wiki');
});

it('finds a certificate by its host, and replaces it only with one for the same names', async () => {
  const authority = await TestAuthority.create();
  const fileFor = async (...names: string[]): Promise<string> => {
    const { certPem, keyPem } = await authority.issue('shop', names);
    const file = join(cluster.directory, `${names.length}.pem`);
    writeFileSync(file, `${certPem}\n${keyPem}`);
    return file;
  };
  const both = await fileFor('shop.test', 'other.test');
  await run(0, 'certs', 'put', 'both', both);
  expect(await run(0, 'certs', 'put', 'shop.test', both)).toContain('certificate both');
  expect(await run(64, 'certs', 'put', 'shop.test', await fileFor('shop.test'))).toContain('shop.test has: both');
  expect(await run(0, 'certs', 'list', 'shop')).toMatch(/^both /m);
  expect(await run(1, 'certs', 'renew', 'shop.test')).toContain('certs put both');
  expect(await run(1, 'certs', 'renew', 'blog.test')).toContain('there is no certificate named or for "blog.test"');
});
