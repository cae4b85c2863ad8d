/** Tests startup and shutdown of a node process: invalid settings, ports in use, signals and exit codes. */
import { createServer } from 'node:net';
import type { AddressInfo, Server } from 'node:net';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { readPidFile } from '@flotilla/node';
import { Cluster } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { openRequest } from '../harness/open-request.ts';
import { flotilla, FlotillaProcess } from '../harness/process.ts';
import { startStoppedNodes } from '../harness/stopped-nodes.ts';

/** Longer than the test may take, so a node that waits for the deadline fails it. */
const DRAIN_MS = 3_000_000;

let directory = '';
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'flotilla-process-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

it('reports all invalid settings at once and exits with 78', async () => {
  const config = join(directory, 'flotilla.yaml');
  writeFileSync(config, 'nodeId: N1\napiListen: 0.0.0.0:7400\nraftListen: nonsense\nfoo: 1\n');
  const { code, stderr } = await flotilla(['node', '--config', config, '--port-offset', 'x']);
  expect(code).toBe(78);
  for (const part of [
    'nodeId in',
    'apiListen in',
    'no API tokens',
    'raftListen in',
    'foo in',
    'unknown setting',
    '--port-offset',
  ]) {
    expect(stderr).toContain(part);
  }
});

it('exits with 64 for an unknown flag or command', async () => {
  expect((await flotilla(['node', '--no-such-flag'])).code).toBe(64);
  expect((await flotilla(['no-such-command'])).code).toBe(64);
});

it('exits with 69 and names the port if it is in use', async () => {
  const holder: Server = createServer();
  await new Promise<void>((resolve) => holder.listen(0, '127.0.0.1', resolve));
  const { port } = holder.address() as AddressInfo;
  const args = ['node', '--node-id', 'n1', '--data-dir', directory, '--raft-listen', '127.0.0.1:0'];
  const { code, stderr } = await flotilla([...args, '--api-listen', `127.0.0.1:${port}`]);
  holder.close();
  expect(code).toBe(69);
  expect(stderr).toContain(String(port));
});

it('exits with 74 if the data directory is unusable', async () => {
  const file = join(directory, 'not-a-directory');
  writeFileSync(file, '');
  const { code, stderr } = await flotilla([
    'node',
    '--node-id',
    'n1',
    '--data-dir',
    join(file, 'n1'),
    '--raft-listen',
    '127.0.0.1:0',
    '--api-listen',
    '127.0.0.1:0',
  ]);
  expect(code, stderr).toBe(74);
});

let cluster: Cluster;
let node: ClusterNode;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, backends: 1, settings: { drainMs: DRAIN_MS } });
  node = cluster.nodes[0]!;
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

it('refuses to start on a data directory that another node is using', async () => {
  await startStoppedNodes(cluster);
  const { code, stderr } = await flotilla([
    'node',
    '--config',
    node.settingsFile,
    '--api-listen',
    '127.0.0.1:0',
    '--raft-listen',
    '127.0.0.1:0',
  ]);
  expect(code, stderr).toBe(74);
  expect(await node.isReady()).toBe(true);
});

it('exits on a second signal without waiting for requests', async () => {
  await startStoppedNodes(cluster);
  const request = await openRequest(node);
  const logOffset = node.process.output.length;
  node.process.signal('SIGINT');
  await waitFor('the stop to begin', () => node.process.output.includes('stopping node', logOffset));
  expect(await node.process.end('SIGINT')).toEqual({ code: 0, signal: null });
  await expect(request.finish()).rejects.toThrow();
});

it('writes a PID file, and on SIGTERM finishes requests in flight, removes the file and exits', async () => {
  const pidFile = join(cluster.directory, 'n1.pid');
  await node.process.end('SIGTERM');

  const other = new FlotillaProcess([
    'node',
    '--config',
    node.settingsFile,
    '--pid-file',
    pidFile,
    '--stop-on-stdin-close',
  ]);
  other.start();
  await node.waitReady();
  expect(readPidFile(pidFile)).toBe(other.pid);
  const request = await openRequest(node);
  const ended = other.end('SIGTERM');
  await other.waitForOutput('stopping node');
  expect(await request.finish()).toBe(200);
  expect(await ended).toEqual({ code: 0, signal: null });
  expect(readPidFile(pidFile)).toBeNull();
});
