/**
 * Rotates the CA and all node and API certificates of a running cluster with SIGHUP, under traffic and without
 * restarts. Also tests that invalid files are rejected and that expiring certificates are reported.
 */
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, targetsOf } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';
import { Traffic } from '../harness/traffic.ts';

const directory = mkdtempSync(join(tmpdir(), 'flotilla-renewal-'));
const [previous, next] = [join(directory, 'previous'), join(directory, 'next')];
const activePath = (name: string): string => join(directory, name);
let cluster: Cluster;
let ca = join(previous, 'ca.pem');

async function certs(...args: string[]): Promise<void> {
  const { code, stderr } = await flotilla(['certs', ...args]);
  expect(code, stderr).toBe(0);
}

/** Copies a node's certificate and key to the paths in its settings. */
function install(id: string, folder: string): void {
  for (const file of [`${id}.pem`, `${id}-key.pem`]) copyFileSync(join(folder, file), activePath(file));
}

async function reload(node: ClusterNode): Promise<void> {
  const logOffset = node.process.output.length;
  node.process.signal('SIGHUP');
  const isLogged = (): boolean =>
    node.process.output.slice(logOffset).includes('tokens and certificates were reloaded');
  await waitFor(`${node.id} to reload its certificates`, isLogged, { timeoutMs: 20_000 });
}

/** Returns the fingerprint of the server certificate on a port, connecting with n1's client certificate. */
function fingerprintAt(port: number): Promise<string> {
  const [cert, key] = [readFileSync(activePath('n1.pem')), readFileSync(activePath('n1-key.pem'))];
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, cert, key, rejectUnauthorized: false }, () => {
      resolve(socket.getPeerCertificate().fingerprint256);
      socket.destroy();
    });
    socket.on('error', reject);
  });
}

const run = (...args: string[]) =>
  flotilla([...args, '--server', cluster.nodes.map(({ api }) => `https://${api}`).join(','), '--ca', ca]);
const raftPortOf = (node: ClusterNode): number =>
  Number(/^raftListen: 127\.0\.0\.1:(\d+)$/m.exec(readFileSync(node.settingsFile, 'utf8'))?.[1]);
const portOf = (address: string): number => Number(address.split(':')[1]);

async function readyMembers(): Promise<number> {
  const { stdout } = await run('members', '--output', 'json');
  return (JSON.parse(stdout) as { items: { ready: boolean }[] }).items.filter(({ ready }) => ready).length;
}

async function startTimes(): Promise<string[]> {
  const times: string[] = [];
  for (const { api } of cluster.nodes) {
    const { stdout } = await flotilla(['status', '--output', 'json', '--server', `https://${api}`, '--ca', ca]);
    times.push((JSON.parse(stdout) as { node: { startedAt: string } }).node.startedAt);
  }
  return times;
}

const allReady = (): Promise<boolean> =>
  waitFor('three ready nodes', async () => (await readyMembers()) === 3, { timeoutMs: 75_000, everyMs: 200 });

beforeAll(async () => {
  for (const folder of [previous, next]) await certs('init', '--dir', folder);
  copyFileSync(ca, activePath('ca.pem'));
  const settings = { tlsCa: activePath('ca.pem') };
  cluster = await Cluster.prepare({ backends: 1, settings });
  for (const { id, settingsFile } of cluster.nodes) {
    await certs('issue', id, '--dir', previous, '--host', '127.0.0.1');
    await certs('issue', id, '--dir', next, '--host', '127.0.0.1', '--days', '3');
    install(id, previous);
    const [cert, key] = [activePath(`${id}.pem`), activePath(`${id}-key.pem`)];
    const tlsSettings = `tlsCert: ${cert}\ntlsKey: ${key}\napiTlsCert: ${cert}\napiTlsKey: ${key}\n`;
    writeFileSync(settingsFile, `${readFileSync(settingsFile, 'utf8')}${tlsSettings}`);
  }
  await Promise.all(cluster.backends.map((backend) => backend.start()));
  for (const node of cluster.nodes) node.process.start();
  await allReady();
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true, force: true });
});

it('logs why reloaded certificate files are invalid and keeps the current certificate', async () => {
  const node = cluster.node('n1');
  const before = await fingerprintAt(portOf(node.api));
  const refused = async (reason: RegExp): Promise<void> => {
    const logOffset = node.process.output.length;
    node.process.signal('SIGHUP');
    const isLogged = (): boolean => reason.test(node.process.output.slice(logOffset));
    await waitFor(String(reason), isLogged, { timeoutMs: 20_000 });
  };
  copyFileSync(join(previous, 'n2-key.pem'), activePath('n1-key.pem'));
  await refused(/is not the key of the first certificate.*certificates were not reloaded/);
  install('n1', previous);
  for (const file of ['', '-key']) copyFileSync(join(previous, `n2${file}.pem`), activePath(`n1${file}.pem`));
  await refused(/were not reloaded: the certificate is for CN=n2, not for n1/);
  writeFileSync(activePath('n1.pem'), 'junk');
  await refused(/tlsCert.*has no complete PEM certificate/);
  install('n1', previous);
  expect(await fingerprintAt(portOf(node.api))).toBe(before);
});

it('rotates the CA and all node certificates under traffic without a restart', async () => {
  const traffic = new Traffic({ targets: targetsOf(cluster.nodes) }).start();
  const startedAt = await startTimes();
  // First trust both CAs, then switch each node to its new certificate, then stop trusting the old CA.
  writeFileSync(
    activePath('ca.pem'),
    readFileSync(join(previous, 'ca.pem'), 'utf8') + readFileSync(join(next, 'ca.pem'), 'utf8'),
  );
  for (const node of cluster.nodes) await reload(node);
  ca = activePath('ca.pem');
  for (const node of cluster.nodes) {
    const before = [await fingerprintAt(raftPortOf(node)), await fingerprintAt(portOf(node.api))];
    install(node.id, next);
    await reload(node);
    const after = [await fingerprintAt(raftPortOf(node)), await fingerprintAt(portOf(node.api))];
    expect(after[0]).not.toBe(before[0]);
    expect(after[1]).toBe(after[0]);
  }
  copyFileSync(join(next, 'ca.pem'), activePath('ca.pem'));
  for (const node of cluster.nodes) await reload(node);
  await allReady();
  expect(await startTimes()).toEqual(startedAt);
  expect(await traffic.stop()).toMatchObject({ failed: 0, wrong: 0, errors: [] });
});

it('lets a restarted node rejoin with its new certificate but not with its old one', async () => {
  const node = cluster.node('n3');
  await node.process.end();
  node.process.start();
  await allReady();
  expect((await run('weight', 'api/b1', '9')).code).toBe(0);
  await node.process.end();
  install('n3', previous);
  const first = cluster.node('n1');
  const logOffset = first.process.output.length;
  node.process.start();
  const refused = (): boolean => first.process.output.slice(logOffset).includes('BAD_CERTIFICATE');
  await waitFor('the old certificate to be rejected', refused, { timeoutMs: 20_000 });
  await node.process.end();
  install('n3', next);
  node.process.start();
  await allReady();
});

it('reports expiring certificates in the status, the log and a metric', async () => {
  const { stdout } = await run('status');
  expect(stdout).toMatch(/the node certificate CN=n\d expires in 2 days, on .*SIGHUP/);
  expect(stdout).toMatch(/the api certificate CN=n\d expires in 2 days/);
  expect(cluster.node('n1').process.output).toContain('the node certificate CN=n1 expires in 2 days');
  const metrics = await new Promise<string>((resolve, reject) => {
    const [host, port] = ['127.0.0.1', portOf(cluster.node('n1').api)];
    const socket = connect({ host, port, rejectUnauthorized: false }, () =>
      socket.write('GET /metrics HTTP/1.1\r\nhost: n1\r\nconnection: close\r\n\r\n'),
    );
    let text = '';
    socket.on('data', (chunk: Buffer) => (text += chunk.toString('utf8')));
    socket.on('end', () => resolve(text));
    socket.on('error', reject);
  });
  const end = /flotilla_certificate_expiry_timestamp_seconds\{use="node",name="CN=n1"\} (\d+)/.exec(metrics)?.[1];
  expect((Number(end) * 1_000 - Date.now()) / 86_400_000).toBeGreaterThan(2);
  expect((Number(end) * 1_000 - Date.now()) / 86_400_000).toBeLessThanOrEqual(3);
  expect(metrics).toContain('use="authority",name="CN=flotilla cluster CA"');
});
