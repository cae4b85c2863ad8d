/** What a deployment writes down about each backend, so that a later run on any machine can continue safely. */
import { randomUUID } from 'node:crypto';
import type { BackendRelease, BackendUsage } from '@flotilla/shared';
import { type ApiClient, nullOn } from '../../../client/index.ts';
import { FAILOVER } from '../../../limits.ts';
import { backendParams } from '../../configuration/config.ts';
import type { Entry, Note, Outcome } from './ledger-types.ts';
import { targetOfUsage } from './servers.ts';
import { StoredMarkers } from './stored-markers.ts';

/** Records the start of a deployment, and returns its ledger. */
export async function openLedger(
  client: ApiClient,
  body: { pool: string; pools: readonly string[]; lock: { name: string; token: number } },
): Promise<Ledger> {
  const call = { body, idempotencyKey: randomUUID(), ...FAILOVER };
  return new Ledger(client, (await client.call('POST /v1/deployments', call)).body.id);
}

export async function readReleases(client: ApiClient, pool: string): Promise<readonly BackendRelease[]> {
  const call = { params: { name: pool }, ...FAILOVER };
  return (await client.get('GET /v1/pools/:name/releases', call).catch(nullOn('NOT_FOUND')))?.items ?? [];
}

/** A target is `pool/backend`. */
export class Ledger {
  readonly #client: ApiClient;
  readonly #markers: StoredMarkers;
  readonly #id: number | undefined;

  /** Without the ID of a deployment, it can only read, and end holds. */
  constructor(client: ApiClient, id?: number) {
    this.#client = client;
    this.#markers = new StoredMarkers(client);
    this.#id = id;
  }

  /** Returns the backends that have an entry, which may be outdated, in the pools of the targets. */
  async listed(targets: readonly string[]): Promise<Set<string>> {
    const listed = await this.#markers.listed(targets);
    for (const pool of new Set(targets.map((target) => backendParams(target).pool)))
      for (const { backend, release, hold } of await readReleases(this.#client, pool))
        if (release !== 'previous' || hold !== undefined) listed.add(`${pool}/${backend}`);
    return listed;
  }

  async read(usage: BackendUsage): Promise<Entry> {
    const [rows, marked] = await Promise.all([readReleases(this.#client, usage.pool), this.#markers.read(usage)]);
    const { release = 'previous', hold, pages = '' } = rows.find(({ backend }) => backend === usage.backend) ?? {};
    const own = { ...marked, ...(release !== 'previous' && { isUntouched: false, pages }) };
    if (hold === undefined) return own;
    const { enabledSince, isUntouched, ...note } = hold;
    const isValid = enabledSince === usage.enabledSince;
    return {
      ...own,
      note: isValid ? note : marked.note,
      hasHold: true,
      isUntouched: isUntouched && own.pages === null,
    };
  }

  /** Records that a deployment, and not an operator, owns the state of a backend. */
  hold(usage: BackendUsage, note: Note, isUntouched = false): Promise<void> {
    const hold = { enabledSince: usage.enabledSince, ...note, isUntouched };
    return this.#write(targetOfUsage(usage), { hold, ...(note.failed !== '' && { release: 'rejected' }) });
  }

  async endHold(target: string): Promise<void> {
    await this.#write(target, { hold: null }).catch(nullOn('NOT_FOUND'));
    await this.#markers.endHold(target);
  }

  /** `pages` is how the previous release served the pages of the backend. */
  setNew(target: string, pages: string): Promise<void> {
    return this.#write(target, { release: 'new', pages });
  }

  async setPrevious(target: string): Promise<void> {
    await this.#write(target, { release: 'previous' });
    await this.#markers.setPrevious(target);
  }

  /** After a success, the release of the `deployed` targets is the one that the next deployment compares with. */
  async end(outcome: Outcome, deployed: readonly string[]): Promise<void> {
    const { servedPaths: _servedPaths, ...plain } = outcome;
    const send = (body: Outcome) =>
      this.#client.call('POST /v1/deployments/:id/end', { params: { id: this.#id ?? 0 }, body, ...FAILOVER });
    // A node of 0.9.0 rejects `servedPaths`, and forbids it to a team.
    if ((await send(outcome).catch(nullOn('BAD_REQUEST', 'FORBIDDEN'))) === null) await send(plain);
    await this.#markers.end(outcome, deployed);
  }

  async #write(target: string, fields: Partial<Pick<BackendRelease, 'release' | 'pages'>> & { hold?: object | null }) {
    // The key keeps a suspended node from applying its copy of the request after later ones.
    const call = {
      params: backendParams(target),
      body: { deployment: this.#id, ...fields },
      idempotencyKey: randomUUID(),
    };
    await this.#client.call('PATCH /v1/pools/:pool/backends/:name/release', { ...call, ...FAILOVER });
  }
}
