/** Tests the checks of `flotilla doctor` that need no running node. */
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { addressLifetimeSeconds, type NodeStatus } from '@flotilla/shared';
import { freePorts } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { rateBackups, rateMembership, rateMetrics, rateQuorum } from './cluster.ts';
import { condense } from './condense.ts';
import { readLocalNode } from './examine.ts';
import { type CheckResult, rateClock, rateFreeSpace, rateFsync, rateOpenFiles } from './check-result.ts';
import { rateLease, recommendedLeaseMs } from './lease.ts';
import { checkDisk, checkMachine, missingCapabilities } from './machine.ts';
import { portProblem } from '../port-probe.ts';

const statusesOf = (found: readonly CheckResult[]): string => found.map(({ status }) => status).join(' ');

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-doctor-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function localNode(settings: object) {
  const file = join(temporaryDirectory(), 'flotilla.yaml');
  writeFileSync(file, JSON.stringify(settings));
  return readLocalNode(file);
}

it('rates disks, open files and clocks', () => {
  expect(statusesOf([2, 100, Infinity].map((ms) => rateFsync(null, ms)))).toBe('ok warning failure');
  expect(statusesOf([2e9, 5e8, 1e6].map((bytes) => rateFreeSpace(null, bytes)))).toBe('ok warning failure');
  expect(statusesOf([10, 55_000, 65_000].map((used) => rateOpenFiles('n1', 65_536, used)))).toBe('ok warning failure');
  expect(rateOpenFiles(null, 1_024, null).fix).toContain('LimitNOFILE');
  expect(statusesOf([900, -5_000, 90_000].map((ms) => rateClock('n1', ms, 10)))).toBe('ok warning failure');
});

it('recommends a lease that survives one and a half times the longest stall', () => {
  expect([0, 120, 121, 333, 334, 500, 501, 2_000].map(recommendedLeaseMs)).toEqual([
    250, 250, 300, 650, 1_500, 1_500, 2_800, 5_100,
  ]);
  const stallsMs = new Map(Object.entries({ n1: 20, n2: 200 }));
  expect(rateLease(250, stallsMs)).toMatchObject([{ status: 'warning', fix: expect.stringContaining('to 400') }]);
  expect(rateLease(1_500, stallsMs)).toMatchObject([
    { status: 'ok', message: expect.stringMatching(/n2.*could be 400/) },
  ]);
  expect(rateLease(1_500, new Map())).toEqual([]);
});

it('recommends a lease whose address outlives a long stall', () => {
  for (let stallMs = 500; stallMs <= 30_000; stallMs += 500)
    expect(addressLifetimeSeconds(recommendedLeaseMs(stallMs), 200) * 1_000).toBeGreaterThan(1.5 * stallMs);
});

it('recommends no lease that a node cannot enforce', () => {
  const advice = (leaseMs: number) =>
    rateLease(leaseMs, new Map([['n1', 20]]), { minMs: 1_500, reason: 'no nft' })[0]?.message;
  expect(advice(1_500)).toMatch(/leaseMs is 1500; do not go lower: no nft$/);
  expect(advice(6_000)).toMatch(/could be 1500; do not go lower: no nft$/);
});

it.each([
  [['n1'], null, /^Start a majority/],
  [['n1', 'n4'], null, /^Start a majority/],
  [['n1', 'n2'], null, /^Enough voters are running/],
  [['n1'], { name: 'PostgreSQL' }, /^Restore the connection to PostgreSQL/],
])('advises on a lost quorum while %j run with the store %j', (running, store, fix) => {
  const status = { node: { id: 'n1' }, quorum: false, leader: null, reasons: [], store } as unknown as NodeStatus;
  const members = ['n1', 'n2', 'n3', 'n4'].map((id) => ({ id, voter: id !== 'n4' }));
  expect(rateQuorum(status, members, new Set(running)).fix).toMatch(fix);
});

it('does not mistake a slow response for a wrong clock', () => {
  const [clock] = rateMetrics('n1', 'flotilla_time_seconds 108\n', { sentMs: 100_000, receivedMs: 108_000 });
  expect(clock?.status).toBe('ok');
});

it('reads the time, write latency and open files from metrics, and skips those that a node lacks', () => {
  const buckets = { '0.001': 80, '0.1': 95, '+Inf': 100 };
  const metrics = [
    'flotilla_time_seconds 95',
    ...Object.entries(buckets).map(([le, count]) => `flotilla_raft_fsync_seconds_bucket{le="${le}"} ${count}`),
    'flotilla_raft_fsync_seconds_count 100',
    'process_open_fds 1000',
    'process_max_fds 1024',
  ].join('\n');
  const exchange = { sentMs: 100_000, receivedMs: 100_010 };
  expect(rateMetrics('n1', metrics, exchange).map(({ status, message }) => `${status}: ${message}`)).toEqual([
    'warning: 5.0 s behind this machine',
    'warning: 90 % of synced writes take at most 100 ms',
    'failure: 1000 of 1024 files are open',
  ]);
  expect(statusesOf(rateMetrics('n1', '', exchange))).toBe('skipped skipped skipped');
});

it('warns if no node writes backups, except in the demo', () => {
  const rate = (clusterName: string, ...nodes: (boolean | undefined)[]) =>
    statusesOf(rateBackups({ clusterName }, nodes));
  const rated = [
    rate('shop', false, false),
    rate('shop', false, undefined),
    rate('shop', false, true),
    rate('demo', false),
  ];
  expect(rated).toEqual(['warning', 'skipped', '', '']);
});

it('warns of two voters and of mixed versions', () => {
  const members = (...versions: string[]) => versions.map((version) => ({ voter: true, version }));
  expect(rateMembership(members('0.3.0', '0.3.0', ''))).toEqual([]);
  expect(statusesOf(rateMembership(members('0.2.0', '0.3.0')))).toBe('warning warning');
});

it('finds missing capabilities in the effective set', () => {
  const status = (hex: string): string => `CapPrm:\t000001ffffffffff\nCapEff:\t${hex}\n`;
  expect(missingCapabilities(status('00000000a80425fb'))).toEqual(['CAP_NET_ADMIN']);
  expect(missingCapabilities(status('0000000000003400'))).toEqual([]);
});

it('distinguishes a privileged port from a port in use', () => {
  const problem = portProblem({ host: '0.0.0.0', port: 443 }, Object.assign(new Error('denied'), { code: 'EACCES' }));
  expect([problem.message, problem.fix]).toEqual([
    'this user may not listen on port 443',
    expect.stringContaining('CAP_NET_BIND_SERVICE'),
  ]);
});

it('tests the disk without creating the data directory or leaving a file', () => {
  const directory = temporaryDirectory();
  expect(checkDisk(join(directory, 'a/b')).map(({ message }) => message.split(': ')[0])).toEqual([
    directory,
    directory,
  ]);
  expect(readdirSync(directory)).toEqual([]);
  writeFileSync(join(directory, 'file'), '');
  expect(checkDisk(join(directory, 'file/data')).some(({ status }) => status === 'ok')).toBe(false);
});

it('treats settings without a node id as a machine that is not set up, but reports other errors', () => {
  const unset = localNode({ dataDir: '/var/lib/flotilla/data' });
  expect([statusesOf(unset.findings), unset.dataDir]).toEqual(['skipped', '/var/lib/flotilla/data']);
  expect(localNode({ nodeID: 'n1' }).findings).toMatchObject([
    { status: 'failure', message: expect.stringContaining('did you mean nodeId') },
  ]);
});

it('checks the configured ports and peers of a node that has not started', async () => {
  const [api = 0, raft = 0, up = 0, down = 0] = await freePorts(4);
  const servers = [api, up].map((port) => createServer((socket) => socket.destroy()).listen(port, '127.0.0.1'));
  onTestFinished(() => servers.forEach((server) => server.close()));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const { settings } = localNode({
    nodeId: 'n1',
    witness: true,
    apiListen: `127.0.0.1:${api}`,
    raftListen: `127.0.0.1:${raft}`,
    peers: `n1=127.0.0.1:${raft},n2=127.0.0.1:${up},n3=127.0.0.1:${down}`,
  });
  const found = await checkMachine(settings, temporaryDirectory());
  expect(statusesOf(found.filter(({ check }) => check === 'ports'))).toBe('failure ok');
  expect(statusesOf(found.filter(({ check }) => check === 'peers'))).toBe('ok warning');
  expect(found.filter(({ status, fix }) => ['warning', 'failure'].includes(status) && !fix)).toEqual([]);
});

it('condenses the findings of fifty nodes, and names those with problems', () => {
  const found = Array.from({ length: 50 }, (_, at) => [
    rateFsync(`n${at}`, 2),
    rateFreeSpace(`n${at}`, at < 2 ? 1e6 : 2e9),
  ]).flat();
  expect(condense(found)).toMatchObject([
    { status: 'ok', message: 'passed on 48 nodes' },
    { status: 'failure', message: expect.stringContaining('(on n0, n1)') },
  ]);
  expect(condense(found.slice(0, 10))).toEqual(found.slice(0, 10));
});
