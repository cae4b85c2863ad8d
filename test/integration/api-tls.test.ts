/**
 * Tests the API over HTTPS with a private CA: verification by the CLI, requests between nodes, and reloading tokens on
 * SIGHUP.
 */
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

const directory = mkdtempSync(join(tmpdir(), 'flotilla-api-tls-'));
const tokens = join(directory, 'tokens');
const ca = join(directory, 'ca.pem');
let cluster: Cluster;
let servers = '';

beforeAll(async () => {
  await flotilla(['certs', 'init', '--dir', directory]);
  writeFileSync(tokens, 'admin@alice:alpha\nviewer:vega\n');
  cluster = await Cluster.prepare({ backends: 1, settings: { tlsCa: ca, apiTokensFile: tokens } });
  for (const { id, settingsFile } of cluster.nodes) {
    // The certificate of n2 does not include its IP address. Peers must accept it by its node ID.
    await flotilla(['certs', 'issue', id, '--dir', directory, ...(id === 'n2' ? [] : ['--host', '127.0.0.1'])]);
    const [cert, key] = [join(directory, `${id}.pem`), join(directory, `${id}-key.pem`)];
    appendFileSync(settingsFile, `tlsCert: ${cert}\ntlsKey: ${key}\napiTlsCert: ${cert}\napiTlsKey: ${key}\n`);
  }
  await Promise.all(cluster.backends.map((backend) => backend.start()));
  for (const node of cluster.nodes) node.process.start();
  servers = cluster.nodes
    .filter(({ id }) => id !== 'n2')
    .map(({ api }) => `https://${api}`)
    .join(',');
  const ready = async (): Promise<boolean> => {
    const { stdout } = await run('alpha', 'members', '--output', 'json');
    const { items } = JSON.parse(stdout) as { items: { ready: boolean }[] };
    return items.length === 3 && items.every((item) => item.ready);
  };
  await waitFor('three ready nodes', ready, { timeoutMs: 30_000, everyMs: 200 });
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true, force: true });
});

const run = (token: string, ...args: string[]) =>
  flotilla([...args, '--server', servers, '--ca', ca, '--token', token]);

it('accepts the API certificate only if the CLI trusts the CA', async () => {
  expect((await run('alpha', 'status')).code).toBe(0);
  const untrusted = await flotilla(['status', '--server', servers, '--token', 'alpha', '--retry-for', '0']);
  expect(untrusted.code).toBe(69);
  expect(untrusted.stderr).toMatch(/certificate/);
});

it('suggests the missing --ca, --token or https:// in CLI errors', async () => {
  const args = ['status', '--server', servers, '--retry-for', '0'];
  expect((await flotilla([...args, '--token', 'alpha'])).stderr).toContain('--ca or FLOTILLA_CA');
  expect((await flotilla([...args, '--ca', ca])).stderr).toContain('--token or FLOTILLA_TOKEN');
  const plain = await flotilla([
    'weight',
    'api/b1',
    '5',
    '--server',
    servers.replaceAll('https://', ''),
    '--retry-for',
    '0',
  ]);
  expect([plain.code, plain.stderr]).toEqual([69, expect.stringContaining('try https:// instead of http://')]);
});

it('applies writes and transfers leadership when nodes call each other over TLS', async () => {
  const updated = await run('alpha', 'weight', 'api/b1', '7');
  expect(updated.code, updated.stderr).toBe(0);
  for (const to of ['n1', 'n3', 'n2']) {
    const { code, stderr } = await run('alpha', 'transfer', to);
    expect(code, stderr).toBe(0);
  }
});

it('reloads tokens on SIGHUP and keeps the old ones if the new file is invalid', async () => {
  const reload = (text: string): void => {
    writeFileSync(tokens, text);
    for (const { process } of cluster.nodes) process.signal('SIGHUP');
  };
  expect((await run('beta', 'status', '--retry-for', '0')).stderr).toContain('UNAUTHENTICATED');
  reload('admin@bob:beta\n');
  await waitFor('the new token', async () => (await run('beta', 'status')).code === 0, { everyMs: 200 });
  await waitFor('the old token to be rejected', async () => (await run('alpha', 'status')).code === 1, {
    everyMs: 200,
  });
  expect((await run('beta', 'weight', 'api/b1', '8')).code).toBe(0);
  const audit = await run('beta', 'audit', '--output', 'json');
  expect(audit.stdout).toContain('"author": "admin@bob"');
  reload('root:beta\n');
  for (const { process } of cluster.nodes) await process.waitForOutput('tokens and certificates were not reloaded');
  reload('');
  for (const { process } of cluster.nodes) await process.waitForOutput('the new settings have no API token');
  expect((await run('beta', 'status')).code).toBe(0);
  expect(cluster.nodes.map(({ process }) => process.output).join()).not.toMatch(/beta|alpha/);
});
