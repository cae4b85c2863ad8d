/**
 * Tests the CLI's diagnostics: traces, the search for failed requests, failing health checks, explain, maintenance and
 * backups, and which of them work without a quorum.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { apiOf } from '../../harness/api.ts';
import type { Cluster, ClusterNode } from '../../harness/cluster.ts';
import { flotilla, FlotillaProcess } from '../../harness/process.ts';
import { freshCluster } from './cluster.ts';

let cluster: Cluster;
const directory = mkdtempSync(join(tmpdir(), 'flotilla-diagnostics-'));
const file = join(directory, 'cluster.yaml');
/** An ordinary web server that serves `/` but has no `/ready`. */
const plain = createServer((request, response) => void response.writeHead(request.url === '/' ? 200 : 404).end());

const documentOf = (health: object) => ({
  listeners: [{ name: 'shop', port: 8080, protocol: 'http', routes: [{ pool: 'plain' }] }],
  pools: [
    { name: 'plain', health, backends: [{ id: 'b1', address: `127.0.0.1:${(plain.address() as AddressInfo).port}` }] },
  ],
});

beforeAll(async () => {
  await new Promise<void>((done) => void plain.listen(0, '127.0.0.1', done));
  cluster = await freshCluster();
  for (const id of ['b2', 'b3']) await cluster.request('DELETE', `/v1/pools/api/backends/${id}?wait=all`);
});
afterAll(() => {
  plain.close();
  rmSync(directory, { recursive: true, force: true });
});

async function run(...args: string[]) {
  const servers = cluster.nodes.filter((node) => node.isRunning).map(({ api }) => api);
  const done = await flotilla(args, { env: { FLOTILLA_SERVER: servers.join(',') } });
  expect(done.code, `${args.join(' ')}: ${done.stderr}`).toBe(0);
  return done;
}

const untilStatus = (pattern: RegExp) =>
  waitFor(String(pattern), async () => pattern.test((await run('status')).stdout));

/** Opens a new connection. `fetch` could reuse one that belongs to the removed listener of an earlier suite. */
const get = (node: ClusterNode, path: string, headers: Record<string, string> = {}) =>
  apiOf(`http://127.0.0.1:${node.webPort}`)('GET', path, { headers });

/** Streams matching requests from all nodes and ends the trace when the command exits. */
async function streamTrace(): Promise<void> {
  const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const command = new FlotillaProcess(['trace', '--path', '/checkout', '--server', first.api]);
  command.start();
  const id = (await command.waitForOutput(/flotilla trace [0-9a-f]{8}/)).slice(-8);
  await get(second, '/checkout/1', { 'x-request-id': 'my-42' });
  await get(third, '/checkout/2');
  await get(third, '/other');
  await command.waitForOutput(/n2 127\.0\.0\.1 GET 127\.0\.0\.1:\d+\/checkout\/1 200 api\/b1 .* my-42/);
  await command.waitForOutput('/checkout/2');
  expect((await command.end('SIGINT')).code).toBe(0);
  expect(command.output).not.toContain('/other');

  await get(second, '/checkout/3');
  const read = await flotilla(['trace', id, '--output', 'json', '--server', third.api]);
  expect(read.code, read.stderr).toBe(0);
  const lines = read.stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { access: { target: string } });
  expect(lines.map(({ access }) => access.target)).toEqual(['/checkout/1', '/checkout/2']);
  expect((await flotilla(['trace', '--server', second.api])).stdout).toMatch(new RegExp(`${id}.*/checkout.*ended`));
}

/** Finds a backend's 500 response by request ID through any node. */
async function findFailure(): Promise<void> {
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode];
  await using failing = createServer((_request, response) => void response.writeHead(500).end());
  await once(failing.listen(0, '127.0.0.1'), 'listening');
  const { body: original } = await first.call('GET', '/v1/pools/api');
  const backends = [{ id: 'failing', address: `127.0.0.1:${(failing.address() as AddressInfo).port}` }];
  const setPool = (body: object) => first.call('PUT', '/v1/pools/api?wait=all', { body });
  await setPool({ health: { protocol: 'none' }, backends });
  expect((await get(second, '/pay', { 'x-request-id': 'order-7' })).status).toBe(500);
  await get(second, '/other');
  const search = async (id: string) => (await flotilla(['failures', id, '--server', first.api])).stdout;
  expect(await waitFor('the failure', () => search('order-7'))).toMatch(
    /^.* n2 .*\/pay 500 api\/failing .*order-7.*\n$/,
  );
  expect(await search('order-8')).toBe('');
  expect((await setPool(original)).status).toBe(200);
}

/** Warns immediately that health checks fail and suggests changing health.path. */
async function applyFailingHealthCheck(): Promise<void> {
  const apply = async (health: object) => {
    writeFileSync(file, stringify(documentOf(health)));
    return flotilla(['apply', '--yes', '--overwrite', file, '--server', cluster.nodes[0]!.api]);
  };
  const warning = /warning: no backend of pool plain is up, so its requests get 503: b1: status 404\. .*health\.path/;
  expect(await apply({ path: '/ready' })).toMatchObject({ code: 1, stderr: expect.stringMatching(warning) });
  await untilStatus(/warning: No backend of pool plain is up \(b1: status 404\).*health\.path/);
  expect((await flotilla(['problems', '--server', cluster.nodes[1]!.api])).code).toBe(1);
  // The default check accepts the 404.
  expect(await apply({})).toMatchObject({ code: 0, stderr: '' });
  await waitFor('no problems', async () => !/warning|critical/.test((await run('status')).stdout));
  expect((await get(cluster.nodes[0]!, '/')).status).toBe(200);
}

/** Picks the listener for explain, or asks for --listener if it is ambiguous. */
async function explainWithTwoListeners(): Promise<void> {
  expect((await run('explain', '/x')).stdout).toContain('routes[0] of listener shop');
  writeFileSync(
    file,
    stringify({
      ...documentOf({ path: '/' }),
      listeners: ['shop', 'office'].map((name, index) => ({
        name,
        port: 8080 + index,
        protocol: 'http',
        routes: [{ pool: 'plain' }],
      })),
    }),
  );
  await run('apply', '--yes', '--overwrite', file);
  expect((await run('explain', 'http://example.com:8081/x')).stdout).toContain('listener office');
  const open = await flotilla(['explain', '/x'], { env: { FLOTILLA_SERVER: cluster.nodes[0]!.api } });
  expect([open.code, open.stderr]).toEqual([64, expect.stringContaining('--listener with one of: shop, office')]);
}

/** Puts a backend into maintenance and ends the maintenance. */
async function toggleMaintenance(): Promise<void> {
  expect((await run('maintenance', 'plain/b1')).stdout).toContain('--end');
  expect((await run('health')).stdout).toMatch(/STATE[^]*plain +b1 +up +maintenance/);
  await untilStatus(/Backend plain\/b1 is in maintenance/);
  await run('maintenance', 'plain/b1', '--end');
  expect((await run('health')).stdout).not.toContain('STATE');
}

/** Reports whether a saved backup can be restored. */
async function saveBackups(): Promise<void> {
  const backup = join(directory, 'backup.json');
  expect((await run('backup', backup)).stderr).toMatch(/^saved to .*; to restore it: /);
  const { certPem, keyPem } = CERTIFICATE_ONE;
  const body = { certPem, keyPem };
  expect((await cluster.nodes[0]!.call('PUT', '/v1/certificates/site', { body })).status).toBe(200);
  const { stderr } = await run('backup', backup);
  expect(stderr).toMatch(/^saved to .* without the private key, so it cannot be restored; .* --secrets$/m);
  expect(stderr).not.toContain('flotilla restore');
  expect((await run('backup', backup, '--secrets')).stderr).toContain('to restore it: ');
}

async function loseQuorum(): Promise<void> {
  const [survivor, ...others] = cluster.nodes;
  await Promise.all(others.map((node) => node.process.end('SIGKILL')));
  await waitFor('no quorum', async () => !(await survivor!.status()).quorum);
}

/** Serves explain, backup and history without a quorum and reports the age of the state. */
async function readStaleState(): Promise<void> {
  const staleNotice = /^This node has no contact with a quorum\. This is the state of 127\.0\.0\.1:\d+ as of \d/;
  const explained = await run('explain', 'http://example.com:8080/x');
  expect([explained.stdout, explained.stderr]).toEqual([
    expect.stringContaining('routes[0] of listener shop'),
    expect.stringMatching(staleNotice),
  ]);
  expect((await run('backup', join(directory, 'late.json'), '--secrets')).stderr).toMatch(staleNotice);
  expect((await run('history', '--local')).stdout).toContain('pool plain');
}

/** Traces a failed request by its request ID without a quorum. */
async function traceFailedRequest(): Promise<void> {
  const first = cluster.node('n1');
  plain.close();
  plain.closeAllConnections();
  const started = await flotilla(['trace', '--client', '127.0.0.1', '--detach', '--server', first.api]);
  expect(started.code, started.stderr).toBe(0);
  const failed = await get(first, '/broken');
  expect(failed.status).toBeGreaterThanOrEqual(502);
  const id = failed.headers.get('x-request-id') ?? 'none';
  const reason = failed.headers.get('x-flotilla-error') ?? 'none';
  await first.process.waitForOutput(new RegExp(`"status":50\\d,"reason":"${reason}".*"requestId":"${id}"`));
  const [trace = ''] = /[0-9a-f]{8}$/m.exec(started.stdout) ?? [];
  expect((await flotilla(['trace', trace, '--server', first.api])).stdout).toMatch(new RegExp(`${reason}.*${id}`));
}

/** Lists the paths of the remaining node, and names the nodes that are missing. */
async function listPathsWithoutQuorum(): Promise<void> {
  const { stdout } = await run('top', '--paths', '--limit', '100');
  expect(stdout).toMatch(/n2 is not included: .*\nn3 is not included: /);
  expect(stdout).toMatch(/Most failing[^]*127\.0\.0\.1\/broken/);
}

/** Rejects traces with a missing or invalid filter, and too many concurrent traces. */
async function exceedTraceLimits(): Promise<void> {
  const { call } = cluster.node('n1');
  expect((await call('POST', '/v1/traces', { body: {} })).status).toBe(400);
  expect((await call('POST', '/v1/traces', { body: { client: 'somebody' } })).status).toBe(400);
  const start = () => call('POST', '/v1/traces', { body: { path: '/' } });
  for (let count = 0; count < 3; count++) expect((await start()).status).toBe(200);
  const refused = [await start(), await start()].at(-1);
  expect(refused?.status).toBe(409);
  expect(refused?.body.error.hint).toContain('--end');
}

it('diagnoses requests, health checks and backups, first with a quorum and then without one', async () => {
  await streamTrace();
  await findFailure();
  await applyFailingHealthCheck();
  await explainWithTwoListeners();
  await toggleMaintenance();
  await saveBackups();
  await loseQuorum();
  await readStaleState();
  await traceFailedRequest();
  await listPathsWithoutQuorum();
  await exceedTraceLimits();
});
