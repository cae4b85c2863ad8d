/** Tests the CLI's diagnostics: failing health checks, explain, maintenance, backups, and reads without a quorum. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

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
  // Nodes without a listener are not ready.
  const listener = { name: 'shop', port: 8080, protocol: 'http', routes: [{ redirect: { path: '/soon' } }] };
  cluster = await Cluster.start({ backends: 0, document: { listeners: [listener], pools: [] } });
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  plain.close();
  rmSync(directory, { recursive: true, force: true });
});

async function run(...args: string[]) {
  const servers = cluster.nodes.filter((node) => node.isRunning).map(({ api }) => api);
  const done = await flotilla(args, { env: { FLOTILLA_SERVER: servers.join(',') } });
  expect(done.code, `${args.join(' ')}: ${done.stderr}`).toBe(0);
  return done;
}

it('warns immediately that health checks fail and suggests changing health.path', async () => {
  const apply = async (health: object) => {
    writeFileSync(file, stringify(documentOf(health)));
    return (await run('apply', '--yes', file)).stderr;
  };
  const warning = /warning: no backend of pool plain is up, so its requests get 503: b1: status 404\. .*health\.path/;
  expect(await apply({})).toMatch(warning);
  expect((await run('status')).stdout).toMatch(warning);
  expect(await apply({ path: '/' })).toBe('');
  expect((await run('status')).stdout).not.toContain('warning');
  const [node] = cluster.nodes;
  expect((await fetch(`http://127.0.0.1:${node!.webPort}/`)).status).toBe(200);
});

it('picks the listener for explain, or asks for --listener if it is ambiguous', async () => {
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
  await run('apply', '--yes', file);
  expect((await run('explain', 'http://example.com:8081/x')).stdout).toContain('listener office');
  const open = await flotilla(['explain', '/x'], { env: { FLOTILLA_SERVER: cluster.nodes[0]!.api } });
  expect([open.code, open.stderr]).toEqual([64, expect.stringContaining('--listener with one of: shop, office')]);
});

it('puts a backend into maintenance and ends the maintenance', async () => {
  expect((await run('maintenance', 'plain/b1')).stdout).toContain('--end');
  expect((await run('health')).stdout).toMatch(/STATE[^]*plain +b1 +up +maintenance/);
  expect((await run('status')).stdout).toContain('b1: maintenance');
  await run('maintenance', 'plain/b1', '--end');
  expect((await run('health')).stdout).not.toContain('STATE');
});

it('reports whether a saved backup can be restored', async () => {
  const backup = join(directory, 'backup.json');
  expect((await run('backup', backup)).stderr).toMatch(/^saved to .*; to restore it: /);
  const { certPem, keyPem } = CERTIFICATE_ONE;
  const body = { certPem, keyPem };
  expect((await cluster.nodes[0]!.call('PUT', '/v1/certificates/site', { body })).status).toBe(200);
  const { stderr } = await run('backup', backup);
  expect(stderr).toMatch(/^saved to .* without the private key, so it cannot be restored; .* --secrets$/m);
  expect(stderr).not.toContain('flotilla restore');
  expect((await run('backup', backup, '--secrets')).stderr).toContain('to restore it: ');
});

it('serves explain, backup and history without a quorum and reports the age of the state', async () => {
  const [survivor, ...others] = cluster.nodes;
  await Promise.all(others.map((node) => node.process.end('SIGKILL')));
  await waitFor('no quorum', async () => !(await survivor!.status()).quorum);
  const staleNotice = /^There is no quorum\. This is the state of 127\.0\.0\.1:\d+ as of \d/;
  const explained = await run('explain', 'http://example.com:8080/x');
  expect([explained.stdout, explained.stderr]).toEqual([
    expect.stringContaining('routes[0] of listener shop'),
    expect.stringMatching(staleNotice),
  ]);
  expect((await run('backup', join(directory, 'late.json'), '--secrets')).stderr).toMatch(staleNotice);
  expect((await run('history', '--local')).stdout).toContain('pool plain');
});
