/** The ledger in the cluster's log. It also reads and removes what an older version has left in leases. */
import { randomUUID } from 'node:crypto';
import type { BackendRelease, BackendUsage } from '@flotilla/shared';
import { type ApiClient, nullIfUnsupported } from '../../../client/index.ts';
import { FAILOVER } from '../../../limits.ts';
import { backendParams } from '../../configuration/config.ts';
import { LeaseLedger } from './lease-ledger.ts';
import type { Entry, Ledger, Note, Outcome } from './ledger.ts';
import { targetOfUsage } from './servers.ts';

const REASON_MAX_CHARS = 500;
/** Older nodes lack these routes. */
const NEWER_NODE = { ...FAILOVER, skipsNotFound: true } as const;

const shortReason = (text: string): string => text.slice(0, REASON_MAX_CHARS).toWellFormed();

/** Records the start of a deployment, and returns its ledger. */
export async function openLedger(
  client: ApiClient,
  body: { pool: string; pools: readonly string[]; lock: { name: string; token: number } },
): Promise<Ledger> {
  const call = { body, idempotencyKey: randomUUID(), ...NEWER_NODE };
  const started = await client.call('POST /v1/deployments', call).catch(nullIfUnsupported);
  return started === null ? new LeaseLedger(client) : new LogLedger(client, started.body.id);
}

export async function readReleases(client: ApiClient, pool: string): Promise<readonly BackendRelease[]> {
  const call = { params: { name: pool }, ...NEWER_NODE };
  return (await client.get('GET /v1/pools/:name/releases', call).catch(nullIfUnsupported))?.items ?? [];
}

export class LogLedger implements Ledger {
  readonly #client: ApiClient;
  readonly #leases: LeaseLedger;
  readonly #id: number | undefined;

  /** Without the ID of a deployment, it can only read, and end holds. */
  constructor(client: ApiClient, id?: number) {
    this.#client = client;
    this.#leases = new LeaseLedger(client);
    this.#id = id;
  }

  async listed(targets: readonly string[]): Promise<Set<string>> {
    const listed = await this.#leases.listed(targets);
    for (const pool of new Set(targets.map((target) => backendParams(target).pool)))
      for (const { backend, release, hold } of await readReleases(this.#client, pool))
        if (release !== 'previous' || hold !== undefined) listed.add(`${pool}/${backend}`);
    return listed;
  }

  async read(usage: BackendUsage): Promise<Entry> {
    const [rows, older] = await Promise.all([readReleases(this.#client, usage.pool), this.#leases.read(usage)]);
    const { release = 'previous', hold, pages = '' } = rows.find(({ backend }) => backend === usage.backend) ?? {};
    const own = { ...older, ...(release !== 'previous' && { isUntouched: false, pages }) };
    if (hold === undefined) return own;
    const { enabledSince, isUntouched, ...note } = hold;
    const isValid = enabledSince === usage.enabledSince;
    return { ...own, note: isValid ? note : older.note, hasHold: true, isUntouched: isUntouched && own.pages === null };
  }

  hold(usage: BackendUsage, note: Note, isUntouched = false): Promise<void> {
    const hold = { enabledSince: usage.enabledSince, ...note, isUntouched };
    return this.#write(targetOfUsage(usage), { hold, ...(note.failed !== '' && { release: 'rejected' }) });
  }

  async endHold(target: string): Promise<void> {
    await this.#write(target, { hold: null }).catch(nullIfUnsupported);
    await this.#leases.endHold(target);
  }

  setNew(target: string, pages: string): Promise<void> {
    return this.#write(target, { release: 'new', pages });
  }

  async setPrevious(target: string): Promise<void> {
    await this.#write(target, { release: 'previous' });
    await this.#leases.setPrevious(target);
  }

  async end(outcome: Outcome, deployed: readonly string[]): Promise<void> {
    const body = { ...outcome, reason: shortReason(outcome.reason) };
    await this.#client.call('POST /v1/deployments/:id/end', { params: { id: this.#id ?? 0 }, body, ...NEWER_NODE });
    await this.#leases.end(outcome, deployed);
  }

  async #write(target: string, fields: Partial<Pick<BackendRelease, 'release' | 'pages'>> & { hold?: object | null }) {
    // The key keeps a suspended node from applying its copy of the request after later ones.
    const call = {
      params: backendParams(target),
      body: { deployment: this.#id, ...fields },
      idempotencyKey: randomUUID(),
    };
    await this.#client.call('PATCH /v1/pools/:pool/backends/:name/release', { ...call, ...NEWER_NODE });
  }
}
