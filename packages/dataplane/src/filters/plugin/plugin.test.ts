/** Tests that plug-ins are loaded and run, and that no broken plug-in lets a request through. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { FilterInput } from '@flotilla/shared';
import { createLineLogger } from '@flotilla/shared/runtime';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, expect, it } from 'vitest';
import { CACHE_BYTES } from '../../testing/cached-site.ts';
import {
  configuredSnapshot,
  filterEvents,
  PROTOCOLS,
  send,
  startApp,
  startConfiguredProxy,
} from '../../testing/configured-proxy.ts';

const EXAMPLES = fileURLToPath(new URL('../../../../../examples/plugins', import.meta.url));
const directory = mkdtempSync(join(tmpdir(), 'flotilla-plugins-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

let installedCount = 0;

/** Writes a module under a new name, because Node.js caches modules by path. */
function install(source: string, suffix = '.ts'): string {
  const name = `p${++installedCount}`;
  const path = join(directory, name + suffix);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, source);
  return name;
}

async function start(filters: readonly FilterInput[], pluginDir: string | null = directory) {
  const app = await startApp();
  const lines: string[] = [];
  const log = createLineLogger({ node: 'test', thread: 'proxy' }, (line) => lines.push(line));
  const proxy = await startConfiguredProxy(
    { routes: [{ pool: 'app', filters }] },
    {
      pools: { app: app.port },
      secrets: { keys: 'alice:k1', other: 'x' },
      context: { log, ...(pluginDir === null ? {} : { pluginDir }) },
    },
  );
  return { app, proxy, logged: () => lines.join('') };
}

const STAMP = `() => ({ onResponse: (_, response) => response.headers.set('X-Stamp', 'yes') })`;

it.each(PROTOCOLS)('runs the example plug-in over %s', async (protocol) => {
  const filter = { type: 'plugin', name: 'api-key', config: { keys: 'keys' }, secrets: ['keys'] } as const;
  const { app, proxy } = await start([filter], EXAMPLES);
  const admitted = await send(proxy.port, '/', { protocol, headers: { 'x-api-key': 'k1', x_client: 'root' } });
  expect([admitted.status, admitted.headers.vary]).toEqual([200, 'X-Api-Key']);
  expect((await send(proxy.port, '/', { protocol })).headers['x-flotilla-error']).toBe('invalid-api-key');
  const forwarded = app.seen.map(({ headers }) => [headers['x-client'], headers['x_client'], headers['x-api-key']]);
  expect(forwarded).toEqual([['alice', undefined, undefined]]);
  expect(filterEvents(proxy, 'plugin:api-key')).toEqual({ applied: 2, rejected: 1, responded: 1 });
});

it('passes the tests of the example plug-in', async () => {
  const args = ['--test-reporter=tap', join(EXAMPLES, 'api-key.test.ts')];
  expect((await promisify(execFile)(process.execPath, args)).stdout).toMatch(/^# pass 3\n# fail 0$/m);
});

it.each([
  ['.ts', `const stamp: unknown = ${STAMP}; export default stamp;`],
  ['.js', `export default ${STAMP};`],
  ['.js', `module.exports = ${STAMP};`],
  ['/index.ts', `export default ${STAMP};`],
])('runs the response hook of NAME%s without a config for the first request: %s', async (suffix, source) => {
  const { proxy } = await start([{ type: 'plugin', name: install(source, suffix) }]);
  expect((await send(proxy.port, '/')).headers['x-stamp']).toBe('yes');
});

it('runs the response hook for the first request if an earlier filter responds', async () => {
  const first = install(
    'export default () => new (class { #status = 403; onError() {} onRequest() { return { status: this.#status }; } })',
  );
  const { proxy } = await start([first, install(`export default ${STAMP}`)].map((name) => ({ type: 'plugin', name })));
  expect(await send(proxy.port, '/')).toMatchObject({ status: 403, headers: { 'x-stamp': 'yes' } });
});

it.each([
  ['export default (', 'cannot load'],
  ['import "./absent.ts"; export default () => ({ onRequest() {} })', 'Cannot find module'],
  ['throw new Error("at the top"); export {}', 'at the top'],
  ['await 1; export default () => ({ onRequest() {} })', 'must not use top-level await'],
  ['export const filter = () => ({ onRequest() {} })', 'must be a function'],
  ['export default () => { throw new Error("in the factory") }', 'in the factory'],
  ['export default async () => { throw new Error("later") }', 'must not be asynchronous'],
  ['export default () => {}', 'must return an object with one of'],
  ['export default () => ({ onrequest() {}, onComplete() {} })', 'unknown hook onrequest'],
  ['class A { onrequest() {} }; export default () => new (class extends A { onComplete() {} })', 'hook onrequest'],
  ['export default () => ({ onRequest: undefined, onComplete() {} })', 'onRequest of plug-in'],
  ['export default () => ({ onRequest() { throw null } })', 'a filter failed'],
  ['export default () => ({ async onRequest() { throw new Error("in the hook") } })', 'in the hook'],
  ['export default () => ({ onRequest: () => false })', 'the status of a response'],
  ['export default (_, s) => ({ onRequest() { s.secret("other") } })', 'to the secrets of the plugin filter'],
  ['export default (_, s) => ({ onRequest: () => s.subrequest("app", {}) })', 'to the pools of the plugin filter'],
])('responds with 500 and logs the cause for: %s', async (source, cause) => {
  const { app, proxy, logged } = await start([{ type: 'plugin', name: install(source), secrets: ['keys'] }]);
  for (const protocol of PROTOCOLS) expect((await send(proxy.port, '/', { protocol })).status).toBe(500);
  expect(app.seen).toEqual([]);
  expect(logged()).toContain(cause);
});

it('responds with 500 on a node without a plug-in directory', async () => {
  const { proxy, logged } = await start([{ type: 'plugin', name: 'api-key' }], null);
  expect((await send(proxy.port, '/')).status).toBe(500);
  expect(logged()).toContain('plug-in api-key is missing: pluginDir is not set');
});

it('responds with 500 while a plug-in is missing or still empty, and uses it once it is installed', async () => {
  const { app, proxy } = await start([{ type: 'plugin', name: 'late' }]);
  expect((await send(proxy.port, '/')).status).toBe(500);
  expect(app.seen).toEqual([]);
  const name = install('');
  const empty = await start([{ type: 'plugin', name }]);
  expect((await send(empty.proxy.port, '/')).status).toBe(500);
  for (const each of ['late', name]) writeFileSync(join(directory, `${each}.ts`), `export default ${STAMP}`);
  await waitFor('the complete file', async () => (await send(empty.proxy.port, '/')).status === 200);
  await waitFor('the plug-in', async () => (await send(proxy.port, '/')).headers['x-stamp'] === 'yes');
});

it.each([
  ['body: "text"', 'must be a Uint8Array'],
  ['body: new ArrayBuffer(1)', 'must be a Uint8Array'],
  ['timeoutMs: undefined', 'needs timeoutMs'],
  ['method: undefined', 'is not a valid method'],
])('rejects a subrequest with %s before it takes a connection', async (field, cause) => {
  const name = install(`export default (_, services) => ({
    onRequest: () => services.subrequest('app', { method: 'POST', target: '/', timeoutMs: 1000, maxBodyBytes: 9, ${field} }),
  })`);
  const { proxy, logged } = await start([{ type: 'plugin', name, pools: ['app'] }]);
  expect((await send(proxy.port, '/')).status).toBe(500);
  expect(logged()).toContain(cause);
  expect(proxy.pool('app').backends[0]?.runtime.upstream).toBeNull();
});

it('counts numeric events as text, and still counts failures after too many events', async () => {
  const name = install(`export default (_, services) => ({
    onRequest() { for (let event = 0; event < 99; event++) services.count(event); throw new Error('planned'); },
  })`);
  const { proxy } = await start([{ type: 'plugin', name }]);
  await send(proxy.port, '/');
  const events = proxy.stats.listener('web').filters.get(`plugin:${name}`);
  expect(['0', '98', 'failed'].map((event) => events?.get(event))).toEqual([1, undefined, 1]);
});

it('sends a subrequest to a declared pool', async () => {
  const name = install(`export default (config, services) => ({
    onRequest: () => services.subrequest('app', { method: 'GET', target: config.paths.pop(), timeoutMs: 30_000, maxBodyBytes: 9 }),
  })`);
  const { app, proxy } = await start([{ type: 'plugin', name, config: { paths: ['/check'] }, pools: ['app'] }]);
  expect((await send(proxy.port, '/')).text).toBe('ok');
  expect(app.seen.map(({ url }) => url)).toEqual(['/check']);
});

const nested = (depth: number): object => (depth === 0 ? {} : { a: nested(depth - 1) });

it.each([
  [{ name: '../x' }, 'name: must be 1 to 63'],
  [{ secrets: ['absent'] }, 'secrets[0]: there is no secret "absent"'],
  [{ pools: ['absent'] }, 'pools[0]: there is no pool "absent"'],
  [{ config: [] }, 'config: must be an object'],
  [{ config: nested(16) }, 'config: must have at most 16 nested levels'],
  [{ config: { a: [Infinity] } }, 'config: must contain only finite numbers'],
  [{ config: { a: JSON.parse('{"__proto__":1}') as object } }, 'config: must not have a field named __proto__'],
  [{ config: { a: 'x'.repeat(65_536) } }, 'config: must have at most 65536 characters'],
])('rejects invalid filter %#', (fields, message) => {
  const filters = [{ type: 'plugin', name: 'x', ...fields } as FilterInput];
  expect(() => configuredSnapshot({ filters, routes: [{ respond: { status: 200 } }] })).toThrow(message);
});

it('sees each response before the cache stores it, so there is no refresh in the background', async () => {
  const name = install(`export default () => ({
    onResponse(request, response) { if (request.headers.get('x-draft')) response.headers.set('Cache-Control', 'private'); },
  });`);
  const app = await startApp(({ headers }, response) =>
    response
      .writeHead(200, { 'cache-control': 'public, max-age=1, stale-while-revalidate=600', age: '5' })
      .end(headers['x-draft'] === undefined ? 'published' : 'draft'),
  );
  const proxy = await startConfiguredProxy(
    {
      routes: [
        {
          pool: 'app',
          filters: [
            { type: 'cache', trustBackend: true },
            { type: 'plugin', name },
          ],
        },
      ],
    },
    { pools: { app: app.port }, context: { pluginDir: directory } },
  );
  proxy.useCache(new SharedArrayBuffer(CACHE_BYTES));
  await waitFor('the plug-in', async () => (await send(proxy.port, '/')).status === 200);
  expect((await send(proxy.port, '/', { headers: { 'x-draft': '1' } })).text).toBe('draft');
  expect((await send(proxy.port, '/')).text).toBe('published');
});
