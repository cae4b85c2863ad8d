/**
 * Parses and validates the user's input into {@link NodeSettings}. All errors are reported together, each with the
 * flag, variable or file that caused it.
 */
import { existsSync, readdirSync } from 'node:fs';
import { availableParallelism, hostname } from 'node:os';
import { isIP } from 'node:net';
import { join, resolve } from 'node:path';
import { parseYaml } from '@flotilla/shared/yaml';
import {
  BUFFER_DISK_DEFAULT_BYTES,
  type ErrorDetail,
  errorText,
  HOLDABLE_VERSIONS,
  type HostPort,
  isObject,
  isWildcard,
  parseDurationMs,
  PROXY_IO,
  PROXY_THREADS_MAX,
  releaseOf,
} from '@flotilla/shared';
import { readMemory, readTextFile, reusePort, type TextFile } from '@flotilla/shared/runtime';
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
import { isLoopback, parseEndpoint } from './addresses.ts';
import { readAuthority, readInitialJoinToken } from './authority.ts';
import { checkTlsFiles } from './certificates.ts';
import { credentialSources } from './credential-sources.ts';
import { environmentName } from './definitions.ts';
import type { SettingKey } from './definitions.ts';
import { exposedFiles } from './exposed-files.ts';
import { parsePublishedPorts } from './published-ports.ts';
import { checkRelations } from './relations.ts';
import { collectSettings } from './sources.ts';
import type { GivenSettings, SettingSources } from './sources.ts';
import { readKeys } from './keys.ts';
import { readStore } from './store.ts';
import { readTokens } from './tokens.ts';
import type { NodeSettings, PeerSetting } from './types.ts';

const ID = /^[a-z0-9]([a-z0-9-]{0,62})$/;
const ANNOTATION_PREFIX = /^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/;
const CONTROLLER_NAME = /^[a-z0-9][a-z0-9.-]*\/[A-Za-z0-9][\w.-]{0,62}$/;
const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'];
/** This directory exists in the data directory of a node that has started before. */
const STORE = 'raft';
const BUFFER_DISK_MIN_BYTES = 1_048_576;
const PORT_OFFSET_MAX = 65_534;
const PUBLIC_ADDRESSES_MAX = 16;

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
    // A missing file only causes a warning, because it must not keep the node from serving.
    geoipFile: geoipFile === null ? null : resolve(geoipFile),
    zone: reader.text('zone'),
    holdUpgrade: heldVersion(reader),
    pluginDir: reader.directory('pluginDir'),
    fileRoots: reader.paths('fileRoots'),
    socketDirs: reader.paths('socketDirs'),
    accessLog: reader.text('accessLog'),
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
    tls: authority === null ? reader.pemSet({ ca: 'tlsCa', cert: 'tlsCert', key: 'tlsKey' }) : null,
    apiTls: authority === null ? reader.pemSet({ cert: 'apiTlsCert', key: 'apiTlsKey' }) : null,
    apiTlsCa: reader.file('apiTlsCa'),
    keys: readKeys(reader),
    clusterSecret: reader.secret('clusterSecret', 'clusterSecretFile'),
    logLevel: reader.choice('logLevel', 'info', LOG_LEVELS),
    otlpEndpoint: reader.otlpEndpoint(),
    initialConfig: reader.document('initialConfig', { isNeeded: !existsSync(join(dataDir, STORE)) }),
    drainMs: reader.integer('drainMs', DRAIN_DEFAULT_MS, { min: 0, max: DRAIN_MAX_MS }),
    snapshotEvery: snapshotEvery(reader),
    pidFile: reader.text('pidFile'),
    insecure: reader.flag('insecure'),
    stopOnStdinClose: reader.flag('stopOnStdinClose'),
  };
}

function proxyThreads(reader: Reader): number {
  const fitting = defaultProxyThreads(availableParallelism(), readMemory().limitBytes);
  const wanted = reader.integer('proxyThreads', fitting, { min: 1, max: PROXY_THREADS_MAX });
  // Several threads need SO_REUSEPORT, because each has its own socket on every port.
  return Math.min(wanted, reusePort ? PROXY_THREADS_MAX : 1);
}

function readKubernetes(reader: Reader): NodeSettings['kubernetes'] {
  const kubeconfig = reader.text('kubeconfig');
  const isInCluster = reader.flag('kubernetesInCluster');
  const controllerName = reader.text('kubernetesController') ?? 'flotilla.dev/controller';
  const isDefault = reader.flag('kubernetesDefault');
  const targets = reader.choice('kubernetesTargets', 'pods', ['pods', 'node-ports', 'kube-proxy']);
  if (!CONTROLLER_NAME.test(controllerName))
    reader.report('kubernetesController', `"${controllerName}" is not DOMAIN/NAME, such as example.com/internal`);
  const annotationPrefix = reader.text('kubernetesAnnotationPrefix') ?? 'flotilla.dev';
  if (!ANNOTATION_PREFIX.test(annotationPrefix))
    reader.report('kubernetesAnnotationPrefix', `"${annotationPrefix}" is not a domain, such as lb.example.com`);
  const allowsExternalNames = reader.flag('kubernetesExternalNames');
  const options = { controllerName, isDefault, targets, allowsExternalNames, annotationPrefix };
  if (kubeconfig === null) return isInCluster ? { kubeconfig, ...options } : null;
  if (isInCluster) reader.report('kubernetesInCluster', 'cannot be combined with kubeconfig; set only one of them');
  // The file is read again for each connection. This only reports a wrong path early.
  reader.file('kubeconfig');
  return { kubeconfig: resolve(kubeconfig), ...options };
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

/** Parses individual settings. For an invalid value, it records an error and returns a placeholder. */
class Reader {
  readonly #given: GivenSettings;
  readonly #errors: ErrorDetail[];

  constructor(given: GivenSettings, errors: ErrorDetail[]) {
    this.#given = given;
    this.#errors = errors;
  }

  report(key: SettingKey, message: string): void {
    this.#errors.push({ path: this.#given[key]?.origin ?? environmentName(key), message });
  }

  text(key: SettingKey): string | null {
    return this.#given[key]?.text ?? null;
  }

  id(key: SettingKey, defaultValue: string | null): string {
    const text = this.text(key);
    if (text === null) {
      if (defaultValue === null) this.report(key, 'is required, e.g. n1');
      return defaultValue ?? 'unnamed';
    }
    if (!ID.test(text)) this.report(key, `"${text}" must match [a-z0-9]([a-z0-9-]{0,62})`);
    return text;
  }

  address(key: SettingKey): HostPort | null {
    const text = this.text(key);
    if (text === null) return null;
    const address = parseEndpoint(text.replace(/^https?:\/\//, '').replace(/\/$/, ''));
    if (address === null) this.report(key, `"${text}" is not HOST:PORT (for IPv6: [::1]:7400)`);
    return address;
  }

  /** Follows the OpenTelemetry convention that a URL without a path means /v1/traces. */
  otlpEndpoint(): string | null {
    const text = this.text('otlpEndpoint');
    if (text === null) return null;
    const url = URL.parse(text);
    if (url === null || !/^https?:$/.test(url.protocol) || url.username !== '' || url.password !== '') {
      this.report('otlpEndpoint', `"${text}" is not a URL such as http://127.0.0.1:4318, without a user name`);
      return null;
    }
    if (url.pathname === '/') url.pathname = '/v1/traces';
    return url.href;
  }

  ip(key: SettingKey, defaultValue: string): string {
    const text = this.text(key) ?? defaultValue;
    if (isIP(text) === 0) this.report(key, `"${text}" is not an IP address`);
    return text;
  }

  ips(key: SettingKey): string[] | null {
    if (this.text(key) === null) return null;
    const list = splitList(this.text(key));
    for (const text of list)
      if (isIP(text) === 0 || isWildcard(text)) this.report(key, `"${text}" is not the IP address of a machine`);
    if (list.length > PUBLIC_ADDRESSES_MAX) this.report(key, `has more than ${PUBLIC_ADDRESSES_MAX} addresses`);
    return list;
  }

  integer(key: SettingKey, defaultValue: number, range: { readonly min: number; readonly max: number }): number {
    const text = this.text(key);
    if (text === null) return defaultValue;
    const value = /^-?\d+$/.test(text) ? Number(text) : key.endsWith('Ms') ? parseDurationMs(text) : null;
    if (value !== null && value >= range.min && value <= range.max) return value;
    this.report(key, `"${text}" is not an integer from ${range.min} to ${range.max}`);
    return defaultValue;
  }

  choice<T extends string>(key: SettingKey, defaultValue: T, choices: readonly T[]): T {
    const text = (this.text(key) ?? defaultValue) as T;
    if (!choices.includes(text)) this.report(key, `"${text}" is not one of ${choices.join(', ')}`);
    return text;
  }

  flag(key: SettingKey): boolean {
    const text = this.text(key) ?? 'false';
    if (['true', '1', 'yes', 'on'].includes(text)) return true;
    if (!['false', '0', 'no', 'off'].includes(text)) this.report(key, `"${text}" is not true or false`);
    return false;
  }

  /** Reads a file and tolerates invalid UTF-8, because comments next to PEM blocks or tokens may use any code page. */
  file(key: SettingKey): string | null {
    return this.#read(key)?.text ?? null;
  }

  /** Absolute paths, which need not exist yet. */
  paths(key: SettingKey): string[] {
    const list = splitList(this.text(key));
    for (const path of list) if (!path.startsWith('/')) this.report(key, `"${path}" is not an absolute path`);
    return list.map((path) => resolve(path));
  }

  /** Returns the absolute path of a directory that must be readable. */
  directory(key: SettingKey): string | null {
    const path = this.text(key);
    if (path === null) return null;
    try {
      readdirSync(path);
    } catch (error) {
      this.report(key, `cannot be read: ${errorText(error)}`);
    }
    return resolve(path);
  }

  #read(key: SettingKey): TextFile | null {
    const path = this.text(key);
    if (path === null) return null;
    try {
      return readTextFile(path);
    } catch (error) {
      this.report(key, `cannot be read: ${errorText(error)}`);
      return null;
    }
  }

  /** Reads a secret that is given directly or in a file. A trailing newline in the file is removed. */
  secret(key: SettingKey, fileKey: SettingKey): string | null {
    const given = this.text(key);
    const file = this.#read(fileKey);
    if (file === null) return given;
    const secret = file.text.replace(/\r?\n$/, '');
    if (file.error !== null) this.report(fileKey, file.error);
    else if (secret.trim() === '') this.report(fileKey, 'is empty');
    else if (given !== null && given !== secret) this.report(fileKey, `differs from ${key}; set only one of them`);
    return secret;
  }

  /**
   * Reads a YAML or JSON file. Encoding errors are ignored if it is no longer needed, so that an existing node still
   * starts.
   */
  document(key: SettingKey, { isNeeded }: { readonly isNeeded: boolean }): unknown {
    const file = this.#read(key);
    if (file === null) return null;
    try {
      const document = parseYaml(file.text);
      if (file.error !== null && isNeeded) this.report(key, file.error);
      if (isNeeded && isObject(document) && 'app' in document)
        this.report(key, 'is an app, not a cluster file; start without it, and add the app with flotilla apply');
      return document;
    } catch (error) {
      this.report(key, file.error ?? errorText(error));
      return null;
    }
  }

  /** Reads a set of PEM files, of which either all or none must be given. */
  pemSet<T extends Readonly<Record<string, SettingKey>>>(keys: T): { [K in keyof T]: string } | null {
    const entries = Object.entries(keys);
    if (entries.every(([, key]) => this.text(key) === null)) return null;
    for (const [, key] of entries) {
      if (this.text(key) === null)
        this.report(key, `is missing; set all of ${entries.map((entry) => entry[1]).join(', ')}`);
    }
    return Object.fromEntries(entries.map(([name, key]) => [name, this.file(key) ?? ''])) as { [K in keyof T]: string };
  }

  peers(): PeerSetting[] {
    const peers: PeerSetting[] = [];
    for (const item of splitList(this.text('peers'))) {
      const [id = '', rest = ''] = item.split('=', 2);
      const address = parseEndpoint(rest);
      if (!ID.test(id) || address === null) this.report('peers', `"${item}" is not ID=HOST:PORT`);
      else if (peers.some((peer) => peer.id === id)) this.report('peers', `${id} is listed twice`);
      else peers.push({ id, ...address });
    }
    return peers;
  }
}

const splitList = (text: string | null): string[] =>
  (text ?? '')
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');

/** Also accepts a version as `members` prints it. */
function heldVersion(reader: Reader): string | null {
  const text = reader.text('holdUpgrade');
  if (!text) return null;
  const version = releaseOf(text);
  return HOLDABLE_VERSIONS.has(version) ? version : reader.choice('holdUpgrade', '', [...HOLDABLE_VERSIONS.keys()]);
}
