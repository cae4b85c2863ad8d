/** Checks whether this machine can run a node. The checks leave nothing behind. */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, fdatasyncSync, openSync, readFileSync, rmSync, statfsSync, writeSync } from 'node:fs';
import { connect } from 'node:net';
import { delimiter, dirname, isAbsolute, join } from 'node:path';
import { isClockSynchronized, openFilesLimit } from '@flotilla/native';
import type { NodeSettings } from '@flotilla/node';
import { errorText, formatHostPort, type HostPort } from '@flotilla/shared';
import { CONNECT_TIMEOUT_MS } from '../limits.ts';
import { probePort } from '../port-probe.ts';
import {
  CLOCK_FIX,
  type CheckResult,
  findings,
  FSYNC_QUANTILE,
  rateFreeSpace,
  rateFsync,
  rateOpenFiles,
} from './check-result.ts';

const FSYNC_SAMPLES_COUNT = 30;
const FSYNC_MAX_MS = 2_000;
const NFT_TIMEOUT_MS = 5_000;
const BLOCK_BYTES = 4_096;
const TMPFS_MAGIC = 0x01021994;
const CAPABILITY_BITS = { CAP_NET_ADMIN: 12n, CAP_NET_RAW: 13n };

export const CAPABILITIES_FIX =
  'Run "systemctl edit flotilla", add AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW under [Service], and restart it. In a container, use --cap-add.';

/** `settings` is null if the machine has none yet. */
export async function checkMachine(settings: NodeSettings | null, dataDir: string): Promise<CheckResult[]> {
  const limit = openFilesLimit();
  return [
    ...checkCapabilities(),
    ...(await checkPorts(settings)),
    checkClock(),
    ...checkDisk(dataDir),
    Number.isFinite(limit) ? rateOpenFiles(null, limit, null) : findings('open-files').skipped('the limit is unknown'),
    ...(await checkPeers(settings)),
  ];
}

function checkCapabilities(): CheckResult[] {
  const { ok, skipped, warning } = findings('capabilities');
  if (process.platform !== 'linux') return [skipped('virtual addresses need Linux')];
  const missing = missingCapabilities(readFileSync('/proc/self/status', 'latin1'));
  // The PATH of an ordinary user lacks the sbin directories.
  const directories = [...(process.env['PATH'] ?? '').split(delimiter), '/usr/sbin', '/sbin'].filter((path) =>
    isAbsolute(path),
  );
  return [
    missing.length === 0
      ? ok('this user has the capabilities for virtual addresses')
      : warning(
          `this user lacks ${missing.join(' and ')}, which only virtual addresses need`,
          `A service has its own capabilities. ${CAPABILITIES_FIX}`,
        ),
    directories.some(
      (directory) => spawnSync(join(directory, 'nft'), ['--version'], { timeout: NFT_TIMEOUT_MS }).status === 0,
    )
      ? ok('nft is installed')
      : warning(
          'nft is missing or does not run, so open connections break when a virtual address moves',
          'Install nftables.',
        ),
  ];
}

/** `status` is the text of /proc/PID/status. */
export function missingCapabilities(status: string): string[] {
  const effective = BigInt(`0x${/^CapEff:\s*([0-9a-f]+)$/m.exec(status)?.[1] ?? '0'}`);
  return Object.entries(CAPABILITY_BITS).flatMap(([name, bit]) => (((effective >> bit) & 1n) === 1n ? [] : [name]));
}

async function checkPorts(settings: NodeSettings | null): Promise<CheckResult[]> {
  const { ok, warning, failure } = findings('ports');
  const { bindAddress: host = '0.0.0.0', portOffset = 0 } = settings ?? {};
  const needed: [string, HostPort][] = [['API', settings?.apiListen ?? { host, port: 7400 }]];
  if (!settings?.store) needed.push(['Raft', settings?.raftListen ?? { host, port: 7500 }]);
  const usual = Object.entries({ HTTP: 80, HTTPS: 443 })
    .map(([use, port]): [string, HostPort] => [use, { host, port: port + portOffset }])
    .filter(([, { port }]) => settings?.witness !== true && port >= 1 && port <= 65_535);
  const found: CheckResult[] = [];
  for (const entry of [...needed, ...usual]) {
    const [use, address] = entry;
    const problem = await probePort(address);
    if (problem === null) found.push(ok(`${use}: port ${address.port} is free`));
    else found.push((needed.includes(entry) ? failure : warning)(`${use}: ${problem.message}`, problem.fix));
  }
  return found;
}

function checkClock(): CheckResult {
  const { ok, skipped, warning } = findings('clock');
  const isSynchronized = isClockSynchronized();
  if (isSynchronized === null) return skipped('cannot read whether the clock is synchronized');
  return isSynchronized ? ok('the clock is synchronized') : warning('the clock is not synchronized', CLOCK_FIX);
}

/** If the data directory does not exist yet, this tests the closest parent that does. */
export function checkDisk(dataDir: string): CheckResult[] {
  const { warning, failure } = findings('disk');
  let directory = dataDir;
  while (!existsSync(directory) && directory !== dirname(directory)) directory = dirname(directory);
  const located = (finding: CheckResult): CheckResult => ({ ...finding, message: `${directory}: ${finding.message}` });
  try {
    const { type, bavail, bsize } = statfsSync(directory);
    const volatile = warning('is in memory, so a reboot erases the state', 'Put dataDir on a disk.');
    const speed = type === TMPFS_MAGIC ? volatile : rateFsync(null, measureFsyncMs(directory));
    return [speed, rateFreeSpace(null, bavail * bsize)].map(located);
  } catch (error) {
    const fix = 'Run this command as root or as the user of the node, or correct dataDir.';
    return [located(failure(`cannot write: ${errorText(error)}`, fix))];
  }
}

/** Appends and syncs small blocks, as the log does. */
function measureFsyncMs(directory: string): number {
  const path = join(directory, `.flotilla-doctor-${randomBytes(6).toString('hex')}`);
  const file = openSync(path, 'wx', 0o600);
  try {
    const timesMs: number[] = [];
    const deadlineMs = performance.now() + FSYNC_MAX_MS;
    do {
      const block = randomBytes(BLOCK_BYTES);
      const startMs = performance.now();
      writeSync(file, block);
      fdatasyncSync(file);
      timesMs.push(performance.now() - startMs);
    } while (timesMs.length < FSYNC_SAMPLES_COUNT && performance.now() < deadlineMs);
    return timesMs.toSorted((a, b) => a - b)[Math.ceil(timesMs.length * FSYNC_QUANTILE) - 1] ?? 0;
  } finally {
    closeSync(file);
    rmSync(path, { force: true });
  }
}

async function checkPeers(settings: NodeSettings | null): Promise<CheckResult[]> {
  const peers = (settings?.peers ?? []).filter(({ id }) => id !== settings?.nodeId);
  const targets = [...peers, ...(settings?.join ? [{ id: null, ...settings.join }] : [])];
  if (targets.length === 0) return [findings('peers').skipped('no other nodes are configured')];
  return Promise.all(
    targets.map(async ({ id, host, port }) => {
      const { ok, warning } = findings('peers', id);
      const address = formatHostPort({ host, port });
      const error = await connectError({ host, port });
      if (error === null) return ok(`${address} accepts connections`);
      // Not a failure, because the nodes of a new cluster start one after the other.
      return warning(`cannot connect to ${address}: ${error}`, `Start that node, and allow TCP port ${port} to it.`);
    }),
  );
}

function connectError(address: HostPort): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect({ ...address, timeout: CONNECT_TIMEOUT_MS });
    const end = (error: string | null): void => {
      socket.destroy();
      resolve(error);
    };
    socket.once('connect', () => end(null));
    socket.once('timeout', () => end('timed out'));
    socket.once('error', (error: NodeJS.ErrnoException) => end(error.code ?? error.message));
  });
}
