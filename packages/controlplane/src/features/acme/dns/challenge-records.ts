/** Publishes the dns-01 challenges of one certificate in the user's DNS, and removes them. */
import { hash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AcmeChallenge } from '@flotilla/shared';
import {
  absolute,
  acmeChallengeFor,
  type AcmeConfig,
  orderedDomains,
  enclosingZone,
  secretOfDnsProvider,
} from '@flotilla/shared/schema';
import { readSettings } from '../../configuration/state/index.ts';
import { dnsConfig } from '../../steering/index.ts';
import { AcmeError } from '../errors.ts';
import type { Job } from '../job.ts';
import { readSecret } from '../keys.ts';
import { RECORDS_MAX_COUNT } from '../state/index.ts';
import type { AcmeRecord } from '../state/tables.ts';
import { CloudflareProvider } from './cloudflare.ts';
import { nameServerAt, ResolverView } from './lookups.ts';
import { awaitRecord, startClock } from './propagation.ts';
import { type DnsProvider, type DnsView, providerError } from './provider.ts';
import { Rfc2136Provider } from './rfc2136.ts';

const HOOK_ZONE = '';
const ALIASES_MAX_COUNT = 8;

type RecordsJob = Pick<Job, 'id' | 'state' | 'propose' | 'sealing' | 'signal' | 'dnsHook'>;
type Place = Omit<AcmeRecord, 'value'>;

/** RFC 8555 §8.4. */
const valueOf = (text: string): string => hash('sha256', text, 'base64url');
const isSame = (a: AcmeRecord, b: AcmeRecord): boolean => a.name === b.name && a.value === b.value && a.zone === b.zone;

export class ChallengeRecords {
  readonly #job: RecordsJob;
  readonly #resolvers: ResolverView;
  readonly #providers = new Map<string, (DnsProvider & DnsView) | null>();
  readonly #places = new Map<string, Place | null>();

  constructor(job: RecordsJob) {
    this.#job = job;
    this.#resolvers = new ResolverView(readSettings(job.state()).acmeResolvers);
  }

  /** Writes a record with each provider before the CA gets an order, because only that shows a missing permission. */
  async tryProviders(acme: AcmeConfig): Promise<void> {
    const probes = new Map<string, AcmeRecord>();
    for (const domain of orderedDomains(acme)) {
      const place = await this.#placeOf(acme, domain.replace(/^\*\./, ''));
      // A hook may be slow, or may allow only one value for a name.
      if (place !== null && place.zone !== HOOK_ZONE)
        probes.set(place.zone, { ...place, value: valueOf(this.#job.id) });
    }
    await this.#add([...probes.values()]);
  }

  /** Returns the name of the identifier's record if the hook writes it, and otherwise null. */
  async hookNameOf(acme: AcmeConfig, identifier: string): Promise<string | null> {
    const place = await this.#placeOf(acme, identifier);
    return place?.zone === HOOK_ZONE ? place.name : null;
  }

  /** Prepares for the next value of a name. A record that cannot be removed stays listed for the final cleanup. */
  async endTurn(): Promise<void> {
    await this.removeAll();
    await sleep(this.#job.dnsHook?.sequenceGapMs, undefined, { signal: this.#job.signal });
  }

  /** Resolves when the name servers have the records. */
  async publish(acme: AcmeConfig, challenges: readonly AcmeChallenge[]): Promise<void> {
    const { signal, state } = this.#job;
    const records: AcmeRecord[] = [];
    for (const { identifier, keyAuthorization } of challenges) {
      const place = await this.#placeOf(acme, identifier);
      if (place !== null) records.push({ ...place, value: valueOf(keyAuthorization) });
    }
    await this.#add(records);
    const clock = startClock(signal);
    for (const record of records) {
      const { name, zone } = record;
      const listed = readSettings(state()).dnsProviders?.find((each) => absolute(each.zone) === zone)?.nameServers;
      const provider = this.#providerOf(zone);
      const servers =
        listed?.map((address) => provider?.primaryAt?.(address, signal) ?? nameServerAt(address)) ??
        (await (provider ?? this.#resolvers).nameServersOf(name, signal));
      await awaitRecord(record, servers, clock);
    }
  }

  /** Returns the last error if some records remain. */
  async removeAll(): Promise<AcmeError | null> {
    const { id, state, signal } = this.#job;
    const remaining: AcmeRecord[] = [];
    let failure: AcmeError | null = null;
    for (const record of state().acmeRecords.get(id) ?? []) {
      // Orders of one account can share a challenge, and the last one removes its record.
      const isShared = [...state().acmeRecords.entries()].some(
        ([other, records]) =>
          other !== id && state().acmeOrders.get(other)?.attempt && records.some((each) => isSame(each, record)),
      );
      try {
        if (record.zone === HOOK_ZONE && this.#job.dnsHook === null)
          throw providerError('the leader has no acmeDnsHook');
        if (failure !== null && failure.facts.retryAfterMs > 0) remaining.push(record);
        else if (!isShared) await this.#writerOf(record.zone)?.remove(record, signal);
      } catch (error) {
        if (!(error instanceof AcmeError) || signal.aborted) throw error;
        failure = error;
        remaining.push(record);
      }
    }
    await this.#store(remaining);
    return failure;
  }

  async #add(records: readonly AcmeRecord[]): Promise<void> {
    const { id, state, signal } = this.#job;
    const others = (state().acmeRecords.get(id) ?? []).filter((old) => !records.some((record) => isSame(record, old)));
    await this.#store([...others, ...records].slice(-RECORDS_MAX_COUNT));
    for (const record of records) await this.#writerOf(record.zone)?.add(record, signal);
  }

  async #store(records: readonly AcmeRecord[]): Promise<void> {
    const { id, state, propose } = this.#job;
    if (JSON.stringify(records) !== JSON.stringify(state().acmeRecords.get(id) ?? []))
      await propose({ type: 'acme.records', id, records });
  }

  /** Returns null if the identifier has another challenge, or if Flotilla's own DNS answers for it. */
  async #placeOf(acme: AcmeConfig, identifier: string): Promise<Place | null> {
    if (acmeChallengeFor(acme, identifier) !== 'dns-01') return null;
    if (!this.#places.has(identifier))
      this.#places.set(identifier, await this.#follow(`_acme-challenge.${identifier}`));
    return this.#places.get(identifier) ?? null;
  }

  async #follow(first: string): Promise<Place | null> {
    const { state, dnsHook, signal } = this.#job;
    const zonesOf = (items: readonly string[] = []): Set<string> => new Set(items.map(absolute));
    const provided = zonesOf(readSettings(state()).dnsProviders?.map(({ zone }) => zone));
    const own = zonesOf(dnsConfig(state())?.zones.map(({ name }) => name));
    const hasHook = dnsHook !== null;
    let name = first;
    for (let count = 0; provided.size > 0 || hasHook; count++) {
      if (count > ALIASES_MAX_COUNT) throw providerError(`the CNAME records of ${first} form a loop`);
      const zone = enclosingZone(name, provided.union(own));
      if (zone !== undefined && !provided.has(zone)) return null;
      const alias = await (this.#providerOf(zone ?? HOOK_ZONE) ?? this.#resolvers).aliasOf(name, signal);
      if (alias === null && (zone !== undefined || hasHook)) return { name, zone: zone ?? HOOK_ZONE };
      if (alias === null) break;
      name = alias;
    }
    // The CA may see a CNAME to Flotilla's DNS that the nodes do not.
    if (own.size > 0) return null;
    const reason =
      dnsHook === null
        ? 'no zone in settings.dnsProviders has it, and the leader has no acmeDnsHook'
        : 'acmeDnsHook needs all nodes to be upgraded';
    throw providerError(`cannot publish the TXT record ${name}: ${reason}`);
  }

  #writerOf(zone: string): DnsProvider | null {
    return zone === HOOK_ZONE ? this.#job.dnsHook : this.#providerOf(zone);
  }

  /** Returns null if the zone has no provider. */
  #providerOf(zone: string): (DnsProvider & DnsView) | null {
    return this.#providers.getOrInsertComputed(zone, () => {
      const config = readSettings(this.#job.state()).dnsProviders?.find((each) => absolute(each.zone) === zone);
      if (config === undefined) return null;
      const options = {
        zone,
        credential: readSecret(this.#job, secretOfDnsProvider(config)),
        resolvers: this.#resolvers,
      };
      if (config.rfc2136) return new Rfc2136Provider({ ...options, ...config.rfc2136 });
      return config.cloudflare ? new CloudflareProvider({ ...options, ...config.cloudflare }) : null;
    });
  }
}
