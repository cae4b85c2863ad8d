/** Reports this node's credentials, and reconciles their files with the phase of the rotation in the log. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { archivePath, CREDENTIAL_KINDS, CREDENTIAL_NAMES, errorText, FlotillaError } from '@flotilla/shared';
import { readTextFile } from '@flotilla/shared/runtime';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Credentials, CredentialSource, SettingsOnDisk } from '../../ports.ts';
import { archive } from './archives.ts';
import { readOnlyReason, removeLeftovers, replaceFile } from './files.ts';
import { fingerprintsOf, type NodeCredentials } from './fingerprints.ts';
import { contentIn, FORMATS, newEntryIn } from './formats.ts';
import { AS_MEMBER, memberReplicas } from './members.ts';
import { RELOAD_ERROR_MAX_CHARS } from './state/index.ts';
import { isExternal, unfinishedRotation } from './state/rotation.ts';
import type { RotationItem, RotationRow } from './state/tables.ts';
import { receiveTransfer } from './transfer.ts';

const NO_SOURCE: CredentialSource = { location: 'its settings', files: [] };
/** A peer that refuses the new credentials must not block the report that reveals this. */
const RENEWAL_MAX_MS = 5_000;
const RENEWAL_POLL_MS = 50;

export class OwnCredentials {
  readonly #node: NodeServices;
  /** The entries of the credentials that this node has created, by fingerprint: one for each file. */
  created: ReadonlyMap<string | null, readonly string[]> = new Map();
  /** The member that requested the latest reload. New credentials are fetched from the others only if it fails. */
  #coordinator: string | undefined;
  #running: Promise<unknown>;
  #queued: Promise<NodeCredentials> | null = null;

  constructor(node: NodeServices) {
    this.#node = node;
    this.#running = this.#removeLeftovers();
  }

  async inspect(): Promise<NodeCredentials> {
    return this.#describe(await this.#read(false));
  }

  /** Updates the files and loads them. Calls run in order, so that an earlier phase never overwrites a later one. */
  reload(coordinator?: string): Promise<NodeCredentials> {
    this.#coordinator = coordinator;
    if (this.#queued !== null) return this.#queued;
    const queued = this.#running.then(() => {
      this.#queued = null;
      return this.#reload();
    });
    this.#running = queued.catch(() => undefined);
    return (this.#queued = queued);
  }

  /** Replicates which encryption keys this node has, and whether its latest reload failed. */
  async publish(host: ClusterHost): Promise<void> {
    const { state, nodeId: id } = host;
    if (!state.members.has(id)) return;
    const reloadError = (this.#node.credentials.current.reloadError ?? '')
      .slice(0, RELOAD_ERROR_MAX_CHARS)
      .toWellFormed();
    const report = { keyIds: this.#node.api.sealing.keyring.configuredIds, reloadError };
    if (!isDeepStrictEqual(state.credentialReports.get(id) ?? { keyIds: [], reloadError: '' }, report))
      await host.proposeOwn({ type: 'credentials.report', id, ...report });
  }

  /** Returns the entries of a new credential, or undefined if this node does not have all of them. */
  entriesOf(item: RotationItem, { sources } = this.#node.credentials.current): readonly string[] | undefined {
    const entries = (sources?.[item.kind].files ?? []).map((file) => newEntryIn(readTextFile(file).text, item));
    return entries.length > 0 && entries.every((entry) => entry !== undefined) ? entries : this.created.get(item.next);
  }

  async #removeLeftovers(): Promise<void> {
    const { credentials, log } = this.#node;
    for (const source of Object.values(credentials.current.sources ?? {})) {
      if ((await readOnlyReason(source)) !== null) continue;
      for (const file of [...source.files, ...source.files.map(archivePath)])
        await removeLeftovers(file).catch((error: unknown) =>
          log.warn(`cannot remove temporary copies of ${file}: ${errorText(error)}`),
        );
    }
  }

  async #reload(): Promise<NodeCredentials> {
    const host = this.#node.gate.host();
    await host.read('linearizable');
    const rotation = unfinishedRotation(host.state);
    const { credentials } = await this.#read(false);
    if (rotation !== undefined && !isExternal(rotation) && credentials !== null)
      for (const item of rotation.items) await this.#store(rotation, item, credentials);
    const before = await this.inspect();
    const isLoaded = before.reloadError === null && isDeepStrictEqual(before.loaded, before.stored);
    const report = isLoaded ? before : await this.#describe(await this.#read(true));
    await this.publish(host);
    if (rotation?.phase === 'switch') await this.#whenLinksRenewed();
    // A node with an empty disk recognizes its cluster by the secret in the database.
    if (rotation !== undefined && host.status().store?.hasOldSecret === true)
      throw new FlotillaError('NO_LEADER', 'is recording the cluster secret in the database');
    return report;
  }

  /** The next phase closes the Raft connections that still use the old credentials. */
  async #whenLinksRenewed(): Promise<void> {
    for (let waitedMs = 0; waitedMs < RENEWAL_MAX_MS; waitedMs += RENEWAL_POLL_MS) {
      const contacts = this.#node.gate.member?.options.contacts() ?? [];
      if (!contacts.some(({ isRenewing }) => isRenewing === true)) return;
      await sleep(RENEWAL_POLL_MS);
    }
  }

  async #store({ phase }: RotationRow, item: RotationItem, stored: Credentials): Promise<void> {
    const entries = this.entriesOf(item, stored) ?? (await this.#fetch(item));
    if (entries === undefined) return;
    for (const [at, file] of (stored.sources?.[item.kind].files ?? []).entries()) {
      try {
        const { text } = readTextFile(file);
        const next = contentIn(phase, item, text, entries[at] ?? '');
        if (next === text) continue;
        if (item.kind === 'key' || item.kind === 'secret') await archive(file, item.kind, [next, text]);
        await replaceFile(file, next);
      } catch (error) {
        throw new FlotillaError('CONFLICT', `cannot replace ${file}: ${errorText(error)}`);
      }
    }
  }

  async #fetch({ kind, next }: RotationItem): Promise<readonly string[] | undefined> {
    const { api, gate, log } = this.#node;
    const { split, idOf } = FORMATS[kind];
    const fetchFrom = async (id: string): Promise<readonly string[]> => {
      const entries = await receiveTransfer((publicKey) => {
        // The signature covers the query, but would not cover a body.
        const path = `/v1/rotation/transfers?fingerprint=${next}&publicKey=${publicKey}`;
        return api.callMember(id, { method: 'POST', path, caller: AS_MEMBER });
      });
      if (entries.length > 0 && entries.every((entry) => split(entry).length === 1 && idOf(entry) === next))
        return entries;
      throw new Error(`${id} sent another credential`);
    };
    const peers = memberReplicas(gate.host())
      .map(nameOf)
      .filter((id) => id !== api.nodeId);
    const fetchFromAny = (ids: readonly string[]) => Promise.any(ids.map(fetchFrom));
    const fetched = fetchFromAny(peers.filter((id) => id === this.#coordinator)).catch(() => fetchFromAny(peers));
    return fetched.catch(({ errors }: AggregateError) => {
      log.warn({ reasons: errors.map(errorText) }, `cannot obtain the new ${CREDENTIAL_NAMES[kind]} from any member`);
      return undefined;
    });
  }

  async #read(reload: boolean): Promise<SettingsOnDisk> {
    const { links, credentials } = this.#node;
    return (await links.readSettings?.({ reload })) ?? { credentials: credentials.current, errors: [], changed: [] };
  }

  async #describe({ credentials: stored, errors, changed }: SettingsOnDisk): Promise<NodeCredentials> {
    const { nodeId, clusterName } = this.#node.settings;
    const loaded = this.#node.credentials.current;
    const { sources, tokens, authority } = stored ?? loaded;
    const described = CREDENTIAL_KINDS.map(async (kind) => {
      const source = sources?.[kind] ?? NO_SOURCE;
      return [kind, { location: source.location, readOnly: await readOnlyReason(source) }] as const;
    });
    return {
      id: nodeId,
      loaded: fingerprintsOf(loaded, clusterName),
      stored: stored && fingerprintsOf(stored, clusterName),
      errors,
      changed,
      reloadError: loaded.reloadError ?? null,
      sources: Object.fromEntries(await Promise.all(described)) as NodeCredentials['sources'],
      hasAuthority: Boolean(authority),
      plainTokens: tokens.flatMap(({ isPlain, hash, role, label }) =>
        isPlain === true ? { id: hash, owner: label === '' ? role : `${role}@${label}` } : [],
      ),
    };
  }
}
