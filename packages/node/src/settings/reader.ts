/** Parses the text of individual settings by type, and reads the files that they name. */
import { readdirSync } from 'node:fs';
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { parseYaml } from '@flotilla/shared/yaml';
import { type ErrorDetail, errorText, type HostPort, isObject, isWildcard, parseDurationMs } from '@flotilla/shared';
import { readTextFile, type TextFile } from '@flotilla/shared/runtime';
import { parseEndpoint } from './addresses.ts';
import { environmentName, isOn, type SettingKey } from './definitions.ts';
import type { GivenSettings } from './sources.ts';
import type { PeerSetting } from './types.ts';

const ID = /^[a-z0-9]([a-z0-9-]{0,62})$/;
const PUBLIC_ADDRESSES_MAX = 16;

/** For an invalid value, each method records an error and returns a placeholder. */
export class Reader {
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
    if (isOn(text)) return true;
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

export const splitList = (text: string | null): string[] =>
  (text ?? '')
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');
