/**
 * Parses and validates the user's input into {@link NodeSettings}. All errors are reported together, each with the
 * flag, variable or file that caused it.
 */
import { existsSync } from 'node:fs';
import { availableParallelism, hostname } from 'node:os';
import { isIP } from 'node:net';
import { join, resolve } from 'node:path';
import {
  BUFFER_DISK_DEFAULT_BYTES,
  type ErrorDetail,
  FEATURE_LEVELS,
  HOLDABLE_VERSIONS,
  type HostPort,
  isWildcard,
  PROXY_IO,
  PROXY_THREADS_MAX,
  releaseOf,
} from '@flotilla/shared';
import { readMemory, reusePort } from '@flotilla/shared/runtime';
import {
  DRAIN_DEFAULT_MS,
  DRAIN_MAX_MS,
  FORGET_AFTER_DEFAULT_MS,
  FORGET_AFTER_MAX_MS,
  WARM_UP_DEFAULT_MS,
  WARM_UP_MAX_MS,
  SNAPSHOT_EVERY_MAX_COUNT,
  SNAPSHOT_EVERY_MIN_COUNT,
} from '../limits.ts';
import { defaultProxyThreads } from '../sizing.ts';
import { isLoopback } from './addresses.ts';
import { readOtlpHeaders } from './otlp-headers.ts';
import { readAuthority, readInitialJoinToken, readTlsFromSecret } from './authority.ts';
import { checkTlsFiles } from './certificates.ts';
import { credentialSources } from './credential-sources.ts';
import type { SettingKey } from './definitions.ts';
import { exposedFiles } from './exposed-files.ts';
import { parsePublishedPorts } from './published-ports.ts';
import { Reader, splitList } from './reader.ts';
import { checkRelations } from './relations.ts';
import { collectSettings } from './sources.ts';
import type { SettingSources } from './sources.ts';
import { readKeys } from './keys.ts';
import { readKubernetes } from './kubernetes.ts';
import { readStore } from './store.ts';
import { readTokens } from './tokens.ts';
import type { NodeSettings, PeerSetting } from './types.ts';

const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'];
/** This directory exists in the data directory of a node that has started before. */
const STORE = 'raft';
const BUFFER_DISK_MIN_BYTES = 1_048_576;
const BACKUP_KEEP_DEFAULT_COUNT = 7;
const BACKUP_KEEP_MAX_COUNT = 10_000;
const PORT_OFFSET_MAX = 65_534;

export type ResolvedSettings =
  | { readonly ok: true; readonly settings: NodeSettings }
  | { readonly ok: false; readonly errors: readonly ErrorDetail[] };

/** Reads and validates all sources of settings. It reads files but changes nothing. */
export function resolveSettings(sources: SettingSources): ResolvedSettings {
  const errors: ErrorDetail[] = [];
  const given = collectSettings(sources, errors);
  const reader = new Reader(given, errors);
  const settings = {
    ...assemble(reader),
    exposedFiles: exposedFiles(given),
    credentialSources: credentialSources(given),
  };
  const report = (key: SettingKey, message: string): void => reader.report(key, message);
  checkRelations(settings, report);
  checkTlsFiles(settings, report);
  return errors.length === 0 ? { ok: true, settings } : { ok: false, errors };
}

function assemble(reader: Reader): Omit<NodeSettings, 'exposedFiles' | 'credentialSources'> {
  const nodeId = reader.id('nodeId', null);
  const clusterName = reader.id('clusterName', 'flotilla');
  const apiListen = reader.address('apiListen') ?? { host: '127.0.0.1', port: 7400 };
  const raftListen = reader.address('raftListen') ?? { host: '127.0.0.1', port: 7500 };
  const peers = reader.peers();
  const own = peers.find((peer) => peer.id === nodeId);
  const raftAdvertise = reader.address('raftAdvertise') ?? addressOf(own) ?? reachable(raftListen);
  const joining = reader.address('join');
  const tokens = readTokens(reader);
  const authority = readAuthority(reader, tokens.firstAdmin);
  const alone = peers.length === 0 && joining === null;
  const apiAdvertise = reader.address('apiAdvertise') ?? reachable(apiListen);
  const bindAddress = reader.ip('bindAddress', '0.0.0.0');
  const advertisedHosts = [raftAdvertise ?? raftListen, apiAdvertise ?? apiListen].map(({ host }) => host);
  const geoipFile = reader.text('geoipFile');
  const witness = reader.flag('witness');
  const dataDir = resolve(reader.text('dataDir') ?? join('.flotilla', nodeId));
  return {
    nodeId,
    clusterName,
    dataDir,
    apiListen,
    apiAdvertise,
    raftListen,
    raftAdvertise,
    peers: alone ? [{ id: nodeId, ...(raftAdvertise ?? raftListen) }] : peers,
    join: joining,
    store: readStore(reader, clusterName),
    forgetAfterMs: reader.integer('forgetAfterMs', FORGET_AFTER_DEFAULT_MS, { min: 0, max: FORGET_AFTER_MAX_MS }),
    isForgetAfterSet: reader.text('forgetAfterMs') !== null,
    leaveOnTerminate: reader.flag('leaveOnTerminate'),
    bindAddress,
    portOffset: reader.integer('portOffset', 0, { min: -PORT_OFFSET_MAX, max: PORT_OFFSET_MAX }),
    publishedPorts: parsePublishedPorts(splitList(reader.text('publishedPorts')), (message) =>
      reader.report('publishedPorts', message),
    ),
    publicAddresses: reader.ips('publicAddresses') ?? publicDefault(bindAddress, advertisedHosts),
    addressHook: reader.text('addressHook'),
    acmeDnsHook: reader.text('acmeDnsHook'),
    // A missing file only causes a warning, because it must not keep the node from serving.
    geoipFile: geoipFile === null ? null : resolve(geoipFile),
    zone: reader.text('zone'),
    holdUpgrade: heldVersion(reader),
    pluginDir: reader.directory('pluginDir'),
    fileRoots: reader.paths('fileRoots'),
    socketDirs: reader.paths('socketDirs'),
    accessLog: reader.text('accessLog'),
    backups: readBackups(reader),
    bufferDir: reader.directory('bufferDir'),
    bufferMaxBytes: reader.integer('bufferMaxBytes', BUFFER_DISK_DEFAULT_BYTES, {
      min: BUFFER_DISK_MIN_BYTES,
      max: Number.MAX_SAFE_INTEGER,
    }),
    kubernetes: readKubernetes(reader),
    dockerSocket: reader.text('dockerSocket'),
    dockerAddress: reader.text('dockerAddress') === null ? null : reader.ip('dockerAddress', ''),
    proxyThreads: witness ? 0 : proxyThreads(reader),
    proxyIo: reader.choice('proxyIo', 'io_uring', PROXY_IO),
    warmUpMs: reader.integer('warmUpMs', WARM_UP_DEFAULT_MS, { min: 0, max: WARM_UP_MAX_MS }),
    witness,
    apiTokens: tokens.hashed,
    joinToken: joining === null ? null : (reader.text('joinToken') ?? tokens.firstAdmin),
    initialJoinToken: readInitialJoinToken(reader),
    authority,
    tlsFromSecret: readTlsFromSecret(reader),
    tls: authority === null ? reader.pemSet({ ca: 'tlsCa', cert: 'tlsCert', key: 'tlsKey' }) : null,
    apiTls: authority === null ? reader.pemSet({ cert: 'apiTlsCert', key: 'apiTlsKey' }) : null,
    apiTlsCa: reader.file('apiTlsCa'),
    keys: readKeys(reader),
    clusterSecret: reader.secret('clusterSecret', 'clusterSecretFile'),
    logLevel: reader.choice('logLevel', 'info', LOG_LEVELS),
    otlpEndpoint: reader.otlpEndpoint(),
    otlpHeaders: readOtlpHeaders(reader),
    initialConfig: reader.document('initialConfig', { isNeeded: !existsSync(join(dataDir, STORE)) }),
    drainMs: reader.integer('drainMs', DRAIN_DEFAULT_MS, { min: 0, max: DRAIN_MAX_MS }),
    snapshotEvery: snapshotEvery(reader),
    pidFile: reader.text('pidFile'),
    insecure: reader.flag('insecure'),
    stopOnStdinClose: reader.flag('stopOnStdinClose'),
  };
}

/** The directory is not accessed here, because a missing or hanging one must not keep the node from serving. */
function readBackups(reader: Reader): NonNullable<NodeSettings['backups']> | null {
  const [directory, command] = [reader.text('backupDir'), reader.text('backupCommand')];
  const keepCount = reader.integer('backupKeep', BACKUP_KEEP_DEFAULT_COUNT, { min: 1, max: BACKUP_KEEP_MAX_COUNT });
  // A trial of a backup overrides the real node's settings, which may include a command.
  if (directory === 'off') return null;
  if (directory !== null) return { directory: resolve(directory), keepCount, command };
  if (command !== null) reader.report('backupCommand', 'needs backupDir, without which there are no backups to copy');
  return null;
}

function proxyThreads(reader: Reader): number {
  const fitting = defaultProxyThreads(availableParallelism(), readMemory().limitBytes);
  const wanted = reader.integer('proxyThreads', fitting, { min: 1, max: PROXY_THREADS_MAX });
  // Several threads need SO_REUSEPORT, because each has its own socket on every port.
  return Math.min(wanted, reusePort ? PROXY_THREADS_MAX : 1);
}

function snapshotEvery(reader: Reader): number | null {
  if (reader.text('snapshotEvery') === null) return null;
  const range = { min: SNAPSHOT_EVERY_MIN_COUNT, max: SNAPSHOT_EVERY_MAX_COUNT };
  return reader.integer('snapshotEvery', SNAPSHOT_EVERY_MAX_COUNT, range);
}

/** Returns the address to advertise for a wildcard listener, which is the host name, or null for any other listener. */
const reachable = (listen: HostPort): HostPort | null =>
  isWildcard(listen.host) ? { host: hostname(), port: listen.port } : null;

/** Defaults to the bind address or, if that is a wildcard, to the first non-loopback IP address advertised to peers. */
const publicDefault = (bindAddress: string, advertisedHosts: readonly string[]): string[] =>
  isWildcard(bindAddress)
    ? advertisedHosts.filter((host) => isIP(host) !== 0 && !isWildcard(host) && !isLoopback(host)).slice(0, 1)
    : [bindAddress];

const addressOf = (peer: PeerSetting | undefined): HostPort | null =>
  peer === undefined ? null : { host: peer.host, port: peer.port };

/** Also accepts a version as `members` prints it. */
function heldVersion(reader: Reader): string | null {
  const text = reader.text('holdUpgrade');
  if (!text) return null;
  const version = releaseOf(text);
  // The setting may be left from an earlier upgrade. The node refuses it only if that hold is still in force.
  const isKnown = FEATURE_LEVELS.some((row) => row.version === version);
  return isKnown ? version : reader.choice('holdUpgrade', '', [...HOLDABLE_VERSIONS.keys()]);
}
