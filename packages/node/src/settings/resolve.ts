/**
 * From the texts that the user gave to {@link NodeSettings}. All faults are found in one pass and reported together; no
 * fault hides another, and each names the place where it can be corrected.
 */
import { existsSync } from 'node:fs';
import { availableParallelism, hostname } from 'node:os';
import { isIP } from 'node:net';
import { join, resolve } from 'node:path';
import { parseYaml } from '@flotilla/shared/yaml';
import { errorText, parseDurationMs } from '@flotilla/shared';
import type { FaultDetail } from '@flotilla/shared';
import { readTextFile, reusePort, type TextFile } from '@flotilla/shared/runtime';
import {
  DRAIN_DEFAULT_MS,
  DRAIN_MAX_MS,
  FORGET_AFTER_DEFAULT_MS,
  FORGET_AFTER_MAX_MS,
  PROXY_THREADS_MAX,
  WARM_UP_DEFAULT_MS,
  WARM_UP_MAX_MS,
  SNAPSHOT_EVERY_MAX_COUNT,
  SNAPSHOT_EVERY_MIN_COUNT,
} from '../limits.ts';
import { isLoopback, isWildcard, parseHostPort } from './addresses.ts';
import { checkTlsFiles } from './certificates.ts';
import { environmentName } from './definitions.ts';
import type { SettingKey } from './definitions.ts';
import { exposedFiles } from './exposed-files.ts';
import { checkRelations } from './relations.ts';
import { collectSettings } from './sources.ts';
import type { GivenSettings, SettingSources } from './sources.ts';
import { readKeys } from './keys.ts';
import { readStore } from './store.ts';
import { readTokens } from './tokens.ts';
import type { HostPort, NodeSettings, PeerSetting } from './types.ts';

const ID = /^[a-z0-9]([a-z0-9-]{0,62})$/;
const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'];
/** In the data directory of a node that has started before. */
const STORE = 'raft';
const PORT_OFFSET_MAX = 65_534;
const PUBLIC_ADDRESSES_MAX = 16;

export type ResolvedSettings =
  | { readonly ok: true; readonly settings: NodeSettings }
  | { readonly ok: false; readonly faults: readonly FaultDetail[] };

/** Reads every source and checks everything. Reads files, changes nothing. */
export function resolveSettings(sources: SettingSources): ResolvedSettings {
  const faults: FaultDetail[] = [];
  const given = collectSettings(sources, faults);
  const reader = new Reader(given, faults);
  const settings = { ...assemble(reader), exposedFiles: exposedFiles(given) };
  const report = (key: SettingKey, message: string): void => reader.fault(key, message);
  checkRelations(settings, report);
  checkTlsFiles(settings, report);
  return faults.length === 0 ? { ok: true, settings } : { ok: false, faults };
}

function assemble(reader: Reader): Omit<NodeSettings, 'exposedFiles'> {
  const nodeId = reader.id('nodeId', null);
  const clusterName = reader.id('clusterName', 'flotilla');
  const apiListen = reader.address('apiListen') ?? { host: '127.0.0.1', port: 7400 };
  const raftListen = reader.address('raftListen') ?? { host: '127.0.0.1', port: 7500 };
  const peers = reader.peers();
  const own = peers.find((peer) => peer.id === nodeId);
  const raftAdvertise = reader.address('raftAdvertise') ?? addressOf(own) ?? reachable(raftListen);
  const joining = reader.address('join');
  const tokens = readTokens(reader);
  const alone = peers.length === 0 && joining === null;
  const apiAdvertise = reader.address('apiAdvertise') ?? reachable(apiListen);
  const bindAddress = reader.ip('bindAddress', '0.0.0.0');
  const places = [raftAdvertise ?? raftListen, apiAdvertise ?? apiListen].map(({ host }) => host);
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
    bindAddress,
    portOffset: reader.integer('portOffset', 0, { min: -PORT_OFFSET_MAX, max: PORT_OFFSET_MAX }),
    publicAddresses: reader.ips('publicAddresses') ?? publicDefault(bindAddress, places),
    addressHook: reader.text('addressHook'),
    zone: reader.text('zone'),
    proxyThreads: witness ? 0 : proxyThreads(reader),
    warmUpMs: reader.integer('warmUpMs', WARM_UP_DEFAULT_MS, { min: 0, max: WARM_UP_MAX_MS }),
    witness,
    apiTokens: tokens.kept,
    joinToken: joining === null ? null : (reader.text('joinToken') ?? tokens.firstAdmin),
    tls: reader.pemSet({ ca: 'tlsCa', cert: 'tlsCert', key: 'tlsKey' }),
    apiTls: reader.pemSet({ cert: 'apiTlsCert', key: 'apiTlsKey' }),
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
  const wanted = reader.integer('proxyThreads', defaultProxyThreads(), { min: 1, max: PROXY_THREADS_MAX });
  // Each has a socket of its own on every port.
  return Math.min(wanted, reusePort ? PROXY_THREADS_MAX : 1);
}

function snapshotEvery(reader: Reader): number | null {
  if (reader.text('snapshotEvery') === null) return null;
  const range = { min: SNAPSHOT_EVERY_MIN_COUNT, max: SNAPSHOT_EVERY_MAX_COUNT };
  return reader.integer('snapshotEvery', SNAPSHOT_EVERY_MAX_COUNT, range);
}

const defaultProxyThreads = (): number => Math.min(PROXY_THREADS_MAX, Math.max(1, availableParallelism() - 1));

/** What others are told where it is not what is listened on: all addresses of a machine are known by its name. */
const reachable = (listen: HostPort): HostPort | null =>
  isWildcard(listen.host) ? { host: hostname(), port: listen.port } : null;

/** Where clients are accepted, or else where other nodes reach this one. */
const publicDefault = (bindAddress: string, places: readonly string[]): string[] =>
  isWildcard(bindAddress)
    ? places.filter((host) => isIP(host) !== 0 && !isWildcard(host) && !isLoopback(host)).slice(0, 1)
    : [bindAddress];

const addressOf = (peer: PeerSetting | undefined): HostPort | null =>
  peer === undefined ? null : { host: peer.host, port: peer.port };

/** Reads one value after the other; a wrong one leaves a fault and a harmless stand-in. */
class Reader {
  readonly #given: GivenSettings;
  readonly #faults: FaultDetail[];

  constructor(given: GivenSettings, faults: FaultDetail[]) {
    this.#given = given;
    this.#faults = faults;
  }

  fault(key: SettingKey, message: string): void {
    this.#faults.push({ path: this.#given[key]?.origin ?? environmentName(key), message });
  }

  text(key: SettingKey): string | null {
    return this.#given[key]?.text ?? null;
  }

  id(key: SettingKey, standard: string | null): string {
    const text = this.text(key);
    if (text === null) {
      if (standard === null) this.fault(key, 'is required, e.g. n1');
      return standard ?? 'unnamed';
    }
    if (!ID.test(text)) this.fault(key, `"${text}" must match [a-z0-9]([a-z0-9-]{0,62})`);
    return text;
  }

  address(key: SettingKey): HostPort | null {
    const text = this.text(key);
    if (text === null) return null;
    const address = parseHostPort(text.replace(/^https?:\/\//, '').replace(/\/$/, ''));
    if (address === null) this.fault(key, `"${text}" is not HOST:PORT (for IPv6: [::1]:7400)`);
    return address;
  }

  /** As OpenTelemetry has it: whoever names no path means the usual one. */
  otlpEndpoint(): string | null {
    const text = this.text('otlpEndpoint');
    if (text === null) return null;
    const url = URL.parse(text);
    if (url === null || !/^https?:$/.test(url.protocol) || url.username !== '' || url.password !== '') {
      this.fault('otlpEndpoint', `"${text}" is not a URL such as http://127.0.0.1:4318, without a user name`);
      return null;
    }
    if (url.pathname === '/') url.pathname = '/v1/traces';
    return url.href;
  }

  ip(key: SettingKey, standard: string): string {
    const text = this.text(key) ?? standard;
    if (isIP(text) === 0) this.fault(key, `"${text}" is not an IP address`);
    return text;
  }

  ips(key: SettingKey): string[] | null {
    if (this.text(key) === null) return null;
    const list = splitList(this.text(key));
    for (const text of list)
      if (isIP(text) === 0 || isWildcard(text)) this.fault(key, `"${text}" is not the IP address of a machine`);
    if (list.length > PUBLIC_ADDRESSES_MAX) this.fault(key, `has more than ${PUBLIC_ADDRESSES_MAX} addresses`);
    return list;
  }

  integer(key: SettingKey, standard: number, range: { readonly min: number; readonly max: number }): number {
    const text = this.text(key);
    if (text === null) return standard;
    const value = /^-?\d+$/.test(text) ? Number(text) : key.endsWith('Ms') ? parseDurationMs(text) : null;
    if (value !== null && value >= range.min && value <= range.max) return value;
    this.fault(key, `"${text}" is not an integer from ${range.min} to ${range.max}`);
    return standard;
  }

  choice(key: SettingKey, standard: string, choices: readonly string[]): string {
    const text = this.text(key) ?? standard;
    if (!choices.includes(text)) this.fault(key, `"${text}" is not one of ${choices.join(', ')}`);
    return text;
  }

  flag(key: SettingKey): boolean {
    const text = this.text(key) ?? 'false';
    if (['true', '1', 'yes', 'on'].includes(text)) return true;
    if (!['false', '0', 'no', 'off'].includes(text)) this.fault(key, `"${text}" is not true or false`);
    return false;
  }

  /** Beside what is read of it, such as PEM or tokens, a file may have remarks in any code page. */
  file(key: SettingKey): string | null {
    return this.#read(key)?.text ?? null;
  }

  #read(key: SettingKey): TextFile | null {
    const path = this.text(key);
    if (path === null) return null;
    try {
      return readTextFile(path);
    } catch (error) {
      this.fault(key, `cannot be read: ${errorText(error)}`);
      return null;
    }
  }

  /** Given as it is, or in a file, where the end of the line is no part of it. */
  secret(key: SettingKey, fileKey: SettingKey): string | null {
    const given = this.text(key);
    const file = this.#read(fileKey);
    if (file === null) return given;
    const secret = file.text.replace(/\r?\n$/, '');
    if (file.fault !== null) this.fault(fileKey, file.fault);
    else if (secret.trim() === '') this.fault(fileKey, 'is empty');
    else if (given !== null && given !== secret) this.fault(fileKey, `differs from ${key}; set only one of them`);
    return secret;
  }

  /** A YAML or JSON file. Where it is not needed any more, a node that has always started with it still does. */
  document(key: SettingKey, { isNeeded }: { readonly isNeeded: boolean }): unknown {
    const file = this.#read(key);
    if (file === null) return null;
    try {
      const document = parseYaml(file.text);
      if (file.fault !== null && isNeeded) this.fault(key, file.fault);
      return document;
    } catch (error) {
      this.fault(key, file.fault ?? errorText(error));
      return null;
    }
  }

  /** Files that are only of use together: one without the others is a fault. */
  pemSet<T extends Readonly<Record<string, SettingKey>>>(keys: T): { [K in keyof T]: string } | null {
    const entries = Object.entries(keys);
    if (entries.every(([, key]) => this.text(key) === null)) return null;
    for (const [, key] of entries) {
      if (this.text(key) === null)
        this.fault(key, `is missing; set all of ${entries.map((entry) => entry[1]).join(', ')}`);
    }
    return Object.fromEntries(entries.map(([name, key]) => [name, this.file(key) ?? ''])) as { [K in keyof T]: string };
  }

  peers(): PeerSetting[] {
    const peers: PeerSetting[] = [];
    for (const item of splitList(this.text('peers'))) {
      const [id = '', rest = ''] = item.split('=', 2);
      const address = parseHostPort(rest);
      if (!ID.test(id) || address === null) this.fault('peers', `"${item}" is not ID=HOST:PORT`);
      else if (peers.some((peer) => peer.id === id)) this.fault('peers', `${id} is listed twice`);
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
