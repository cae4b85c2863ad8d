/** Switches a running node to the credentials in its files, and compares all its settings with those on disk. */
import { isDeepStrictEqual } from 'node:util';
import { type ErrorDetail, errorText, parseClusterSecrets } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { replacementError } from './certificate-replacement.ts';
import { storeError } from './data-dir.ts';
import { listenErrors } from './listen-check.ts';
import { type Issuer, issuesOwnCertificate, publishAuthority, withOwnCertificate } from './own-certificate.ts';
import type { ServiceManager } from './service-manager/index.ts';
import { type NodeSettings, renewalError, type ResolvedSettings, warnOfMalformedTokens } from './settings/index.ts';
import type { Supervisor } from './supervisor/index.ts';
import type { Inspection } from './threads/index.ts';

/** With `atRestart`, it uses the environment that a new process would get, as far as that is known. */
export type ReadSettings = (options?: { readonly atRestart: boolean }) => ResolvedSettings;

interface ReloaderOptions {
  readonly supervisor: Pick<Supervisor, 'settings' | 'renew'>;
  readonly log: Logger;
  readonly manager: ServiceManager | null;
  readonly issuer: Issuer | undefined;
  readonly read: ReadSettings;
}

/** A node with another value is no longer this member. */
const IDENTITY = ['nodeId', 'clusterName', 'dataDir'] as const;
/** Compared by their fingerprints instead, or without effect on a node that has run before. */
const NOT_COMPARED: readonly (keyof NodeSettings)[] = [
  'keys',
  'clusterSecret',
  'authority',
  'credentialSources',
  'exposedFiles',
  'initialConfig',
  'initialJoinToken',
  'joinToken',
];

export class Reloader {
  readonly #options: ReloaderOptions;
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: ReloaderOptions) {
    this.#options = options;
  }

  /** After an error, the node keeps its credentials and reports the error until a reload succeeds. */
  reload(): Promise<void> {
    const { supervisor, manager, log } = this.#options;
    return this.#inOrder(async () => {
      let faults: unknown;
      const next = await this.#load().catch((error: Error) => {
        faults = error.cause;
        return { ...supervisor.settings, reloadError: errorText(error) };
      });
      const apply = (): string | null => {
        supervisor.renew(next);
        return next.reloadError ?? null;
      };
      if (faults !== undefined) log.error({ faults }, 'invalid settings; tokens and certificates were not reloaded');
      else if (next.reloadError) log.error(`tokens and certificates were not reloaded: ${next.reloadError}`);
      else warnOfMalformedTokens(next.apiTokens, log);
      if (manager === null) apply();
      else manager.reload(apply);
      void publishAuthority(next, log);
    });
  }

  /** Issues a new certificate if the node issues its own. Resolves with false after an error. */
  renewCertificate(): Promise<boolean> {
    const { supervisor, issuer, log } = this.#options;
    return this.#inOrder(async () => {
      try {
        if (issuesOwnCertificate(supervisor.settings))
          supervisor.renew(await withOwnCertificate(supervisor.settings, issuer));
        return true;
      } catch (error) {
        log.error(`cannot renew the certificate of this node: ${errorText(error)}`);
        return false;
      }
    });
  }

  async inspect(): Promise<Inspection> {
    const running = this.#options.supervisor.settings;
    let resolved: ResolvedSettings;
    try {
      resolved = this.#options.read({ atRestart: true });
    } catch (error) {
      resolved = { ok: false, errors: [{ path: 'settings', message: errorText(error) }] };
    }
    if (!resolved.ok) return { settings: null, errors: resolved.errors.map(publicText), changed: [] };
    const { settings } = resolved;
    const ignored = issuesOwnCertificate(settings) ? [...NOT_COMPARED, 'tls', 'apiTls'] : NOT_COMPARED;
    const changed = (Object.keys(settings) as (keyof NodeSettings)[]).filter(
      (key) => !ignored.includes(key) && !isDeepStrictEqual(settings[key], running[key]),
    );
    const errors = [
      ...IDENTITY.map((key) => (changed.includes(key) ? `${key} is now ${settings[key]}, not ${running[key]}` : null)),
      storeError(running.dataDir),
      ...(await listenErrors(running, settings)),
      renewalError(settings) ?? (await replacementError(running, settings)),
    ];
    return { settings, errors: errors.filter((error) => error !== null), changed };
  }

  /** Keeps a renewal from undoing a reload. */
  #inOrder<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result;
    return result;
  }

  async #load(): Promise<NodeSettings> {
    const { supervisor, issuer, read } = this.#options;
    const resolved = read();
    if (!resolved.ok)
      throw new Error(`invalid settings: ${resolved.errors.map(publicText).join('; ')}`, { cause: resolved.errors });
    const after = await withOwnCertificate(resolved.settings, issuer, supervisor.settings);
    const error =
      transitionError(supervisor.settings, after) ??
      renewalError(after) ??
      (await replacementError(supervisor.settings, resolved.settings));
    if (error !== null) throw new Error(error);
    return withCredentials(supervisor.settings, after);
  }
}

/** Viewers can read the result, so it omits the excerpt of a YAML error and the password of a URL. */
const publicText = ({ path, message }: ErrorDetail): string =>
  `${path}: ${message.replace(/:?\n[^]*/, '').replaceAll(/\/\/\S*@/g, '//')}`;

function withCredentials(before: NodeSettings, after: NodeSettings): NodeSettings {
  const { apiTokens, apiTlsCa, authority, keys, credentialSources, joinToken } = after;
  const secretsOf = ({ clusterSecret }: NodeSettings): string[] => parseClusterSecrets(clusterSecret ?? '');
  // A node that shares no secret with its peers would lose all connections to them.
  const overlaps = secretsOf(after).some((secret) => secretsOf(before).includes(secret));
  const withSecret = overlaps ? after : before;
  const { tls, apiTls } = after.tlsFromSecret ? withSecret : after;
  const removed = before.removedCredentials ?? { keys: [], secrets: [] };
  const without = (all: readonly string[], kept: readonly string[]): string[] =>
    all.filter((each) => !kept.includes(each));
  const [current, next] = [before.store, after.store];
  return {
    ...before,
    apiTokens,
    tls,
    apiTls,
    apiTlsCa,
    authority,
    keys,
    credentialSources,
    joinToken,
    // A new address of the store needs a restart.
    store: current?.kind === 'etcd' && next?.kind === 'etcd' ? { ...current, tls: next.tls, user: next.user } : current,
    clusterSecret: withSecret.clusterSecret,
    removedCredentials: {
      keys: without([...before.keys, ...removed.keys], keys),
      secrets: without([...secretsOf(before), ...removed.secrets], secretsOf(withSecret)),
    },
    reloadError: overlaps
      ? null
      : 'the new cluster secret was not loaded, because peers would refuse it; add a line "accept: OLD-SECRET" to it',
  };
}

/** Returns why a running node cannot switch to the new settings, or null if it can. */
function transitionError(before: NodeSettings, after: NodeSettings): string | null {
  if (before.apiTokens.length > 0 && after.apiTokens.length === 0)
    return 'the new settings have no API token; to allow access without a token, restart the node';
  if (before.tlsFromSecret !== after.tlsFromSecret) return 'to turn tlsFromSecret on or off, restart the node';
  for (const [key, what] of [
    ['tls', 'TLS between nodes'],
    ['apiTls', 'TLS of the API'],
  ] as const) {
    if ((before[key] === null) !== (after[key] === null)) return `to turn ${what} on or off, restart the node`;
  }
  return null;
}
