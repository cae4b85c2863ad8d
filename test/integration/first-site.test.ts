/**
 * Runs `proxy`, `expose` and `doctor` as a new user does, starting with the commands of the README.
 * production.test.ts covers ACME and virtual addresses.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { sendRequest } from '@flotilla/shared/runtime';
import { CERTIFICATE_ONE, freePorts, waitFor } from '@flotilla/shared/testing';
import { apiOf } from '../harness/api.ts';
import { flotilla, FlotillaProcess } from '../harness/process.ts';

type Ports = [number, number, number, number, number, number, number];
const [web, secure, first, second, tlsBackend, unused, api] = (await freePorts(7)) as Ports;
const directory = mkdtempSync(join(tmpdir(), 'flotilla-first-site-'));
const call = apiOf(`http://127.0.0.1:${api}`);
/** Names a directory of its own, so that no mistake can reach a public CA. */
const env = { FLOTILLA_SERVER: `127.0.0.1:${api}`, FLOTILLA_ACME_DIRECTORY: `https://127.0.0.1:${unused}/` };
const cli = (...args: string[]) => flotilla(args, { env });
const expose = (...args: string[]) => cli('expose', '--http-port', `${web}`, ...args);

/** Like many applications, the backends have no page at `/`. The second one also requires its name. */
function respond(id: string, rootStatus: number) {
  return ({ url, headers, socket }: IncomingMessage, response: ServerResponse): void => {
    if (url === '/' && id === 'second' && !headers.host?.endsWith('.test')) return void socket.destroy();
    response.writeHead(url === '/' ? rootStatus : 200).end(`${id} ${headers['x-forwarded-proto']}`);
  };
}
const backends: Server[] = [
  createServer(respond('first', 404)).listen(first, '127.0.0.1'),
  createServer(respond('second', 302)).listen(second, '127.0.0.1'),
  createTlsServer({ cert: CERTIFICATE_ONE.certPem, key: CERTIFICATE_ONE.keyPem }, respond('tls', 401)).listen(
    tlsBackend,
    '127.0.0.1',
  ),
];
await Promise.all(backends.map((server) => once(server, 'listening')));

const PROXY_ARGS = ['proxy', `:${web}`, '--to', `:${first}`];

let proxy: FlotillaProcess | undefined;
async function startProxy(args: readonly string[]): Promise<FlotillaProcess> {
  expect((await proxy?.end('SIGINT')) ?? { code: 0 }).toMatchObject({ code: 0 });
  // The settings of another node must have no effect.
  const env = { FLOTILLA_JOIN: `127.0.0.1:${unused}`, FLOTILLA_PORT_OFFSET: '1', FLOTILLA_PROXY_THREADS: '1' };
  proxy = new FlotillaProcess([...args, '--data-dir', join(directory, 'data'), '--api-port', `${api}`], env);
  proxy.start();
  await proxy.waitForOutput('Press Ctrl-C');
  return proxy;
}

afterAll(async () => {
  await proxy?.end('SIGKILL');
  for (const server of backends) server.close().closeAllConnections();
  rmSync(directory, { recursive: true, force: true });
});

const get = (host: string, url = `http://127.0.0.1:${web}/page`) =>
  sendRequest(url, {
    method: 'GET',
    headers: { host },
    agent: false,
    tls: { ca: CERTIFICATE_ONE.certPem, checkServerIdentity: () => undefined },
  });

/** Serves a backend with one command. */
async function startFirstProxy(): Promise<void> {
  const started = await startProxy(PROXY_ARGS);
  expect((await get('localhost')).text).toBe('first http');
  await started.waitForOutput(`backend localhost:${first} is up`);
  expect(started.output).toContain(`http://localhost:${web}/`);
  expect(started.output).toContain(`Dashboard  http://127.0.0.1:${api}/`);
  expect(started.output).not.toContain('{"');
}

/** Refuses a second proxy on the same port instead of sharing it. */
async function startSecondProxy(): Promise<void> {
  const args = ['proxy', `:${web}`, '--to', `:${second}`, '--data-dir', join(directory, 'other')];
  const { code, stderr } = await flotilla(args);
  expect([code, stderr]).toEqual([69, expect.stringContaining(`port ${web} is already in use\nStop the program`)]);
}

/** Adds a site ahead of the catch-all route, after a dry run, and only once. */
async function exposeSite(): Promise<void> {
  const args = ['wiki.test', '--to', `:${second}`];
  const before = (await call('GET', '/v1/config')).body;
  const dry = await expose(...args, '--dry-run');
  expect([dry.code, dry.stdout], dry.stderr).toEqual([0, expect.stringContaining('+ pools.wiki-test')]);
  expect((await call('GET', '/v1/config')).body).toEqual(before);
  const done = await expose(...args);
  expect([done.code, done.stdout], done.stderr).toEqual([
    0,
    expect.stringContaining(`Serving http://wiki.test:${web}/`),
  ]);
  expect([(await get('wiki.test')).text, (await get('other.test')).text]).toEqual(['second http', 'first http']);
  await proxy!.waitForOutput(`backend localhost:${second} is up`);
  const repeated = await expose(...args, '--https-port', '8443', '--output', 'json');
  expect(JSON.parse(repeated.stdout)).toMatchObject({ changed: false, problems: [] });
  expect(repeated.stderr.match(/--\S+ has no effect/g)).toEqual(['--https-port has no effect']);
}

/** Keeps both sites if two commands run at once, and fails for the one that leaves the default pool for a failing check. */
async function exposeTwoAtOnce(): Promise<void> {
  const results = await Promise.all(
    ['a.test', 'b.internal'].map((name) => expose(name, '--to', `127.0.0.1:${second}`)),
  );
  expect(results.map(({ code, stderr }) => [code, stderr])).toEqual([
    [0, ''],
    [
      1,
      expect.stringMatching(/^warning: no backend of pool b-internal is up.*\n.*sends b.internal to other.*rollback/s),
    ],
  ]);
  await call('PATCH', '/v1/pools/b-internal', { body: { health: { unhealthyAfter: 1, intervalMs: 2_000 } } });
  await proxy!.waitForOutput(`backend 127.0.0.1:${second} is down`);
  expect([(await get('a.test')).text, (await get('b.internal')).text]).toEqual(['second http', 'second http']);
}

/** Serves HTTPS with an uploaded certificate in front of an https backend, and redirects HTTP. */
async function exposeHttps(): Promise<void> {
  await call('PUT', '/v1/certificates/one', { body: CERTIFICATE_ONE });
  const args = ['one.example', '--to', `https://127.0.0.1:${tlsBackend}`, '--skip-verify', '--certificate', 'one'];
  const taken = await expose(...args, '--https-port', `${first}`);
  expect([taken.code, taken.stderr]).toEqual([1, expect.stringMatching(/EADDRINUSE[^]*--https-port/)]);
  const { code, stderr } = await expose(...args, '--https-port', `${secure}`);
  expect(code, stderr).toBe(0);
  expect((await get(`one.example:${web}`)).headers.location).toBe(`https://one.example:${secure}/page`);
  expect((await get('one.example', `https://127.0.0.1:${secure}/page`)).text).toBe('tls https');
  await proxy!.waitForOutput(`backend 127.0.0.1:${tlsBackend} is up`);
}

/** Checks a running node without taking its own ports for conflicts, and fails if there is none. */
async function runDoctor(): Promise<void> {
  const { code, stdout } = await cli('doctor', '--output', 'json');
  const { ok, findings } = JSON.parse(stdout) as { ok: boolean; findings: Record<string, string>[] };
  // The speed of the disk and the limits of this machine decide some of the results.
  expect([code, ok]).toEqual(findings.some(({ status }) => status === 'failure') ? [1, false] : [0, true]);
  const statusOf = (name: string) => findings.filter(({ check }) => check === name).map(({ status }) => status);
  expect(['node', 'ports', 'clock', 'backends'].map((name) => statusOf(name)[0])).toEqual([
    'ok',
    'ok',
    'ok',
    'warning',
  ]);
  expect(stdout).toContain('of synced writes take');
  const absent = await cli('doctor', '--server', `127.0.0.1:${unused}`);
  expect([absent.code, absent.stdout]).toEqual([1, expect.stringMatching(/^failure +node .*\n +fix: Start/)]);
}

/** Keeps edits on a second start, and replaces only the backends if the arguments differ. */
async function editAndRestart(): Promise<void> {
  const file = join(directory, 'proxy.yaml');
  writeFileSync(file, (await cli('get', 'config')).stdout.replace(`localhost:${first}`, `127.0.0.1:${first}`));
  expect((await cli('apply', '--yes', file)).code).toBe(0);
  const edited = (await call('GET', '/v1/config')).body;
  expect((await startProxy(PROXY_ARGS)).output).toContain('The arguments are unchanged');
  expect((await call('GET', '/v1/config')).body).toEqual(edited);
  await startProxy(['proxy', `:${web}`, '--to', `https://localhost:${tlsBackend}`, '--skip-verify']);
  await waitFor('the new backend', async () => (await get('localhost')).text === 'tls http');
  expect((await get('wiki.test')).text).toBe('second http');
}

/** Serves an imported configuration, and exits with an error if the import drops a directive or closes a pool. */
async function importConfiguration(): Promise<void> {
  const [haproxy, keepalived, result] = ['haproxy.cfg', 'lvs', 'imported.yaml'].map((name) => join(directory, name));
  const writeService = (checker: string): void =>
    writeFileSync(keepalived!, `virtual_server 127.0.0.1 ${unused} { real_server 127.0.0.1 ${second} { ${checker} } }`);
  writeFileSync(haproxy!, `listen Shop\n  bind :${web}\n  mode http\n  server a 127.0.0.1:${first}\n`);
  writeService('TCP_CHECK { }');
  const imported = await cli('import', '--all', haproxy!, keepalived!);
  expect([imported.code, imported.stderr]).toEqual([0, expect.stringContaining(`${haproxy}:3: mode http`)]);
  writeFileSync(result!, imported.stdout);
  expect(await cli('apply', '--yes', result!)).toMatchObject({ code: 0 });
  await waitFor('the imported listener', async () => (await get('localhost')).text === 'first http');
  await waitFor('the virtual server', async () =>
    (await get('localhost', `http://127.0.0.1:${unused}/page`)).text.startsWith('second'),
  );

  writeFileSync(haproxy!, '  rate-limit sessions 10\n', { flag: 'a' });
  expect(await cli('import', haproxy!)).toMatchObject({ code: 1, stdout: expect.stringContaining('name: shop') });

  writeService('MISC_CHECK { misc_path is_primary }');
  const closed = await cli('import', '--quiet', '--output', 'json', keepalived!);
  expect([closed.code, closed.stdout]).toEqual([1, expect.stringContaining('state: maintenance')]);
  const { directives } = JSON.parse(closed.stderr) as { directives: { outcome: string }[] };
  expect(directives.map(({ outcome }) => outcome)).toEqual(['different', 'unsafe']);
  writeFileSync(keepalived!, `virtual_server 127.0.0.1 99999 { real_server 127.0.0.1 ${second} { } }`);
  const invalid = await cli('import', keepalived!);
  expect([invalid.code, invalid.stderr]).toEqual([78, expect.stringMatching(/lvs:1: .*listeners\[0\]\.port/)]);
}

it('takes a new user from the command of the README to several sites, a restart and an import', async () => {
  await startFirstProxy();
  await startSecondProxy();
  await exposeSite();
  await exposeTwoAtOnce();
  await exposeHttps();
  await runDoctor();
  await editAndRestart();
  await importConfiguration();
});
