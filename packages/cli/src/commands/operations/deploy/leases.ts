/** The leases of `flotilla deploy`: the locks of pools, and what a later run has to know about each backend. */
import { createHash } from 'node:crypto';
import {
  type BackendUsage,
  deployLeasePrefix,
  deployMarker,
  EXIT,
  type Lease,
  RELEASE_RECORD,
  WAS_DRAINING,
} from '@flotilla/shared';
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
/** The longest lease that the API grants. The leader renews markers and release records while they apply. */
export const MARKER_TTL_MS = 3_600_000;
const HOLDER_MAX_CHARS = 200;

/** The hash keeps the name unique within the 63 characters that a lease may have. */
function leaseName(subject: string, kind = ''): string {
  const hash = createHash('sha256').update(`${kind}${subject}`).digest('hex').slice(0, 8);
  return `${deployLeasePrefix(subject)}${hash}`;
}

const recordName = (target: string): string => leaseName(target, RELEASE_RECORD);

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
}

const valueOf = (details: readonly string[], name: string): string =>
  details.find((text) => text.startsWith(`${name} `))?.split(' ')[1] ?? '';

/** Returns those of the backends that have a marker or a release record, which may be outdated. */
export async function targetsWithLeases(client: ApiClient, targets: readonly string[]): Promise<Set<string>> {
  const names = new Set((await client.get('GET /v1/leases', FAILOVER)).items.map(({ name }) => name));
  return new Set(targets.filter((target) => names.has(leaseName(target)) || names.has(recordName(target))));
}

/** A lease whose `holder` field stores deployment state, which later runs on any machine can read. */
class TextLease {
  readonly #client: ApiClient;
  readonly #name: string;

  constructor(client: ApiClient, name: string) {
    this.#client = client;
    this.#name = name;
  }

  async exists(): Promise<boolean> {
    return (await findLease(this.#client, this.#name)) !== undefined;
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

  protected async readDetails(): Promise<string[]> {
    return (await findLease(this.#client, this.#name))?.holder.split('; ') ?? [];
  }

  protected async writeDetails(details: readonly (string | false)[]): Promise<void> {
    const call = { params: { name: this.#name }, ...FAILOVER };
    const holder = details.filter(Boolean).join('; ').slice(0, HOLDER_MAX_CHARS);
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
}

/**
 * Tells a later run that a deployment and not an operator has taken a backend out of service. The time in it makes it
 * invalid if an operator has since enabled the backend and taken it out again.
 */
export class Marker extends TextLease {
  constructor(client: ApiClient, target: string) {
    super(client, leaseName(target));
  }

  async read({ enabledSince }: BackendUsage): Promise<Note | null> {
    const [start, ...details] = await this.readDetails();
    if (start !== deployMarker(enabledSince)) return null;
    return { wasDraining: details.includes(WAS_DRAINING), failed: valueOf(details, 'failed') };
  }

  set({ enabledSince }: BackendUsage, { wasDraining, failed }: Note): Promise<void> {
    return this.writeDetails([deployMarker(enabledSince), wasDraining && WAS_DRAINING, failed && `failed ${failed}`]);
  }
}

/** `pages` is how the previous release served the pages of the backend: see `encodeGrades`. */
export type Release = { readonly type: 'previous' | 'unknown' } | { readonly type: 'new'; readonly pages: string };

const NEW_RELEASE = `${RELEASE_RECORD}new`;
const previousRelease = ({ enabledSince }: BackendUsage): string => `${RELEASE_RECORD}previous (${enabledSince})`;

/**
 * Tells a later run which release a backend has: the previous one during its drain, and the new one from just before its
 * command until a deployment of it succeeds. Unlike a marker, it outlasts the return to service, and claims no state.
 */
export class ReleaseRecord extends TextLease {
  constructor(client: ApiClient, target: string) {
    super(client, recordName(target));
  }

  async read(usage: BackendUsage): Promise<Release> {
    const [start, ...details] = await this.readDetails();
    if (start === NEW_RELEASE) return { type: 'new', pages: valueOf(details, 'pages') };
    return { type: start === previousRelease(usage) ? 'previous' : 'unknown' };
  }

  setPrevious(usage: BackendUsage): Promise<void> {
    return this.writeDetails([previousRelease(usage)]);
  }

  setNew(pages: string): Promise<void> {
    return this.writeDetails([NEW_RELEASE, pages && `pages ${pages}`]);
  }
}
