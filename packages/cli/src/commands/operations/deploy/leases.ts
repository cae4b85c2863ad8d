/** The leases of `flotilla deploy`: the locks of pools, and markers on the backends that it has taken out of service. */
import { createHash } from 'node:crypto';
import { type BackendUsage, deployLeasePrefix, deployMarker, EXIT, type Lease } from '@flotilla/shared';
import { CliError } from '../../../cli-error.ts';
import type { ApiClient } from '../../../client/index.ts';
import { FAILOVER, LOCK_RETRY_MS } from '../../../limits.ts';
import { remark } from '../../../output/index.ts';
import { NotYet, waitFor } from '../../../wait.ts';
import { acquire, HeldLock, isHeld } from '../held-lock.ts';

/** This outlasts an election together with a failover from an unresponsive node. */
const LOCK_TTL_MS = 15_000;
/** A second run is refused as soon as it sees a renewal. The locks of further pools, which may be many, renew less often. */
const RENEW_EVERY_MS = 1_000;
/** The longest lease that the API grants. The leader renews a marker while its backend is out of service. */
export const MARKER_TTL_MS = 3_600_000;
const HOLDER_MAX_CHARS = 200;

/** The hash keeps the name unique within the 63 characters that a lease may have. */
function leaseName(subject: string): string {
  const hash = createHash('sha256').update(subject).digest('hex').slice(0, 8);
  return `${deployLeasePrefix(subject)}${hash}`;
}

async function findLease(client: ApiClient, name: string): Promise<Lease | undefined> {
  return (await client.get('GET /v1/leases', FAILOVER)).items.find((lease) => lease.name === name);
}

/** Fails if a running deployment has the lock, but waits for the lock of a killed one to expire. */
export function lockPool(client: ApiClient, pool: string, isDeployed: boolean): Promise<HeldLock> {
  const name = leaseName(pool);
  let first: Lease | undefined;
  const attempt = async (): Promise<HeldLock | NotYet> => {
    try {
      const grant = await acquire(client, name, { ttl: LOCK_TTL_MS, wait: false, ...FAILOVER });
      return new HeldLock(client, grant, isDeployed ? RENEW_EVERY_MS : undefined);
    } catch (error) {
      if (!isHeld(error)) throw error;
    }
    const lease = await findLease(client, name);
    if (lease !== undefined) {
      if (first === undefined) remark(`${lease.holder} has locked pool ${pool}; checking whether it still runs`);
      first ??= lease;
      if (lease.renewed !== first.renewed)
        throw new CliError(EXIT.failure, `another deployment of pool ${pool} is running (${lease.holder})`);
    }
    return new NotYet();
  };
  return waitFor<HeldLock>(attempt, { everyMs: LOCK_RETRY_MS });
}

/** What a later run has to know about an unfinished backend. */
export interface Note {
  /** An operator had drained the backend, so it returns to that state. */
  readonly wasDraining: boolean;
  /** The evidence for which its release was rejected, or ''. */
  readonly failed: string;
  /** How the previous release served its pages: see `encodeGrades`. */
  readonly pages: string;
}

/** The time makes a marker invalid if an operator has since enabled the backend and taken it out again. */
function markerText({ enabledSince }: BackendUsage, { wasDraining, failed, pages }: Note): string {
  const details = [wasDraining && 'was draining', failed && `failed ${failed}`, pages && `pages ${pages}`];
  return [deployMarker(enabledSince), ...details.filter(Boolean)].join('; ').slice(0, HOLDER_MAX_CHARS);
}

function noteOf(lease: Lease | undefined, { enabledSince }: BackendUsage): Note | null {
  const [start, ...details] = lease?.holder.split('; ') ?? [];
  if (start !== deployMarker(enabledSince)) return null;
  const valueOf = (name: string): string => details.find((text) => text.startsWith(`${name} `))?.split(' ')[1] ?? '';
  return { wasDraining: details.includes('was draining'), failed: valueOf('failed'), pages: valueOf('pages') };
}

/** Returns those of the backends that an earlier deployment has left unfinished. */
export async function markedTargets(
  client: ApiClient,
  targets: readonly string[],
  usageOf: (target: string) => Promise<BackendUsage | null>,
): Promise<Set<string>> {
  const { items } = await client.get('GET /v1/leases', FAILOVER);
  const leases = new Map(items.map((lease) => [lease.name, lease]));
  const marked = new Set<string>();
  for (const target of targets) {
    const lease = leases.get(leaseName(target));
    const usage = lease === undefined ? null : await usageOf(target);
    if (usage !== null && noteOf(lease, usage) !== null) marked.add(target);
  }
  return marked;
}

/** Tells a later run, on any machine, that a deployment and not an operator has taken a backend out of service. */
export class Marker {
  readonly #client: ApiClient;
  readonly #name: string;

  constructor(client: ApiClient, target: string) {
    this.#client = client;
    this.#name = leaseName(target);
  }

  async read(usage: BackendUsage): Promise<Note | null> {
    return noteOf(await findLease(this.#client, this.#name), usage);
  }

  async exists(): Promise<boolean> {
    return (await findLease(this.#client, this.#name)) !== undefined;
  }

  async set(usage: BackendUsage, note: Note): Promise<void> {
    const call = { params: { name: this.#name }, ...FAILOVER };
    const holder = markerText(usage, note);
    const lease = await findLease(this.#client, this.#name);
    if (lease?.holder === holder) {
      await this.#client.call('PUT /v1/leases/:name', { ...call, body: { token: lease.token } });
      return;
    }
    if (lease !== undefined) await this.clear();
    await this.#client
      .call('POST /v1/leases/:name', { ...call, body: { holder, ttlMs: MARKER_TTL_MS } })
      .catch((error: unknown) => {
        // After a failover, the request conflicts with its own first attempt.
        if (!isHeld(error)) throw error;
      });
  }

  async clear(): Promise<void> {
    const lease = await findLease(this.#client, this.#name);
    if (lease === undefined) return;
    await this.#client.call('DELETE /v1/leases/:name', {
      params: { name: this.#name },
      query: { token: lease.token },
      ...FAILOVER,
    });
  }
}
