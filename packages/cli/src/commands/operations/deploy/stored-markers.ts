/** Reads and removes the facts of an unfinished deployment that stored data has as text in leases. Nothing writes them. */
import { type BackendUsage, deployMarker, RELEASE_RECORD, WAS_DRAINING } from '@flotilla/shared';
import { deployLeaseName } from '@flotilla/shared/runtime';
import type { ApiClient } from '../../../client/index.ts';
import { FAILOVER } from '../../../limits.ts';
import type { Entry, Outcome } from './ledger-types.ts';
import { findLease } from './locks.ts';
import { targetOfUsage } from './servers.ts';

const NEW_RELEASE = `${RELEASE_RECORD}new`;

const recordName = (target: string): string => deployLeaseName(target, RELEASE_RECORD);
const previousRelease = ({ enabledSince }: BackendUsage): string => `${RELEASE_RECORD}previous (${enabledSince})`;

const valueOf = (details: readonly string[], name: string): string =>
  details.find((text) => text.startsWith(`${name} `))?.split(' ')[1] ?? '';

/** A backend can have two leases: a marker for its hold, and a record of its release. */
export class StoredMarkers {
  readonly #client: ApiClient;

  constructor(client: ApiClient) {
    this.#client = client;
  }

  async listed(targets: readonly string[]): Promise<Set<string>> {
    const names = new Set((await this.#client.get('GET /v1/leases', FAILOVER)).items.map(({ name }) => name));
    return new Set(targets.filter((target) => names.has(deployLeaseName(target)) || names.has(recordName(target))));
  }

  async read(usage: BackendUsage): Promise<Entry> {
    const target = targetOfUsage(usage);
    const { items } = await this.#client.get('GET /v1/leases', FAILOVER);
    const detailsOf = (name: string) => items.find((lease) => lease.name === name)?.holder.split('; ') ?? [];
    const [marker, record] = [detailsOf(deployLeaseName(target)), detailsOf(recordName(target))];
    const note = { wasDraining: marker.includes(WAS_DRAINING), failed: valueOf(marker, 'failed') };
    return {
      note: marker[0] === deployMarker(usage.enabledSince) ? note : null,
      hasHold: marker.length > 0,
      isUntouched: record[0] === previousRelease(usage),
      pages: record[0] === NEW_RELEASE ? valueOf(record, 'pages') : null,
    };
  }

  endHold(target: string): Promise<void> {
    return this.#clear(deployLeaseName(target));
  }

  setPrevious(target: string): Promise<void> {
    return this.#clear(recordName(target));
  }

  async end({ status }: Outcome, deployed: readonly string[]): Promise<void> {
    if (status === 'deployed') for (const target of await this.listed(deployed)) await this.setPrevious(target);
  }

  async #clear(name: string): Promise<void> {
    const lease = await findLease(this.#client, name);
    if (lease === undefined) return;
    await this.#client.call('DELETE /v1/leases/:name', {
      params: { name },
      query: { token: lease.token },
      ...FAILOVER,
    });
  }
}
