/**
 * The names of all zones, made ready to be answered for. What each stands for was decided by the replicated state; here it becomes
 * records.
 */
import {
  allowsCname,
  type DnsEndpoint,
  type DnsName,
  type DnsView,
  type DnsZone,
  hasHostName,
  selectEndpoints,
} from '@flotilla/shared';
import { Choice } from './choice.ts';
import { SERVICE_RECORDS_MAX_COUNT, ZONE_TTL_S } from './limits.ts';
import { NAME_MAX_BYTES, parentOf, ROOT, wireLabel, wireName } from './names.ts';
import {
  addressRecord,
  type AliasRecord,
  aliasRecord,
  caaRecord,
  nameRecord,
  serviceRecord,
  soaRecord,
  textRecord,
  TYPE,
} from './records.ts';
import type { DnsRecord } from './writer.ts';

export interface Zone {
  readonly name: string;
  readonly soa: DnsRecord;
  /** With the TTL of answers that say that there is nothing (RFC 2308). */
  readonly negativeSoa: DnsRecord;
}

/** A name with its records by type. A name that is only part of others has none. */
export interface Owner {
  readonly zone: Zone;
  readonly records: ReadonlyMap<number, Choice<DnsRecord>>;
  /** Where CNAME records lead, in the same order. */
  readonly alias: Choice<AliasRecord> | null;
  /** Names that NS and SRV records refer to. */
  readonly mentioned: readonly string[];
}

interface Draft {
  readonly zone: Zone;
  readonly records: Map<number, Choice<DnsRecord>>;
  alias: Owner['alias'];
  mentioned: string[];
}

/** A configured name, with what is needed to create its records. */
interface Entry {
  readonly name: DnsName;
  readonly endpoints: readonly DnsEndpoint[];
  readonly zone: Zone;
  readonly ttlSeconds: number;
  readonly mayBeAlias: boolean;
}

type Destination = Pick<Owner, 'records' | 'alias'>;

export class Zones {
  readonly #owners = new Map<string, Draft>();
  /** Many names can point to one large pool. They share its records. */
  readonly #destinations = new Map<string, Destination>();

  constructor({ zones, sets, serial }: Pick<DnsView, 'zones' | 'sets' | 'serial'>) {
    const known = zones.map((config) => ({ config, zone: makeZone(config, serial) }));
    for (const { config, zone } of known) {
      const apex = this.#owner(zone.name, zone);
      apex.mentioned = config.nameServers.map(wireName);
      setRecords(apex, [zone.soa]);
      setRecords(
        apex,
        apex.mentioned.map((name) => nameRecord(TYPE.NS, name, ZONE_TTL_S)),
      );
    }
    for (const { zone } of known) {
      // The names between nested zones exist. After NXDOMAIN, resolvers would not look below them (RFC 8020).
      const parent = parentOf(zone.name) ?? ROOT;
      const outer = this.find(parent).zone;
      if (outer !== null) this.#owner(parent, outer);
    }
    const entries = known.flatMap(({ config, zone }) =>
      config.names.map((name) => ({
        name,
        endpoints: sets[name.set] ?? [],
        zone,
        ttlSeconds: config.ttlSeconds,
        mayBeAlias: allowsCname(name, config.name),
      })),
    );
    for (const entry of entries) this.#addName(entry);
    // Last, because configured names take precedence over the generated names of SRV targets.
    for (const entry of entries) this.#addService(entry);
  }

  /** The name itself, or what a star stands for. `zone`: the one that it would be in; null: none of ours. */
  find(name: string): { readonly owner: Owner | null; readonly zone: Zone | null } {
    const exact = this.#owners.get(name);
    if (exact !== undefined) return { owner: exact, zone: exact.zone };
    for (let above = parentOf(name); above !== null; above = parentOf(above)) {
      const closest = this.#owners.get(above);
      // RFC 4592: a star stands for what is missing right below it, at any depth.
      if (closest !== undefined) return { owner: this.#owners.get(`\x01*${above}`) ?? null, zone: closest.zone };
    }
    return { owner: null, zone: null };
  }

  /** Also makes all names between it and its zone. */
  #owner(name: string, zone: Zone): Draft {
    const present = this.#owners.get(name);
    if (present !== undefined) return present;
    const made: Draft = { zone, records: new Map(), alias: null, mentioned: [] };
    this.#owners.set(name, made);
    const above = parentOf(name);
    if (name !== zone.name && above !== null && above !== ROOT) this.#owner(above, zone);
    return made;
  }

  #addName(entry: Entry): void {
    const { name, zone, ttlSeconds, mayBeAlias } = entry;
    const owner = this.#owner(wireName(name.name), zone);
    const key = `${name.set} ${name.maxAnswers} ${ttlSeconds} ${mayBeAlias}`;
    const destination = this.#destinations.get(key) ?? destinationOf(entry);
    this.#destinations.set(key, destination);
    owner.alias = destination.alias;
    for (const [type, choice] of destination.records) owner.records.set(type, choice);
    setRecords(owner, name.txt?.map((text) => textRecord(text, ttlSeconds)) ?? []);
    setRecords(owner, name.caa?.map((property) => caaRecord(property, ttlSeconds)) ?? []);
  }

  #addService({ name, endpoints, zone, ttlSeconds }: Entry): void {
    if (name.service === null) return;
    const full = wireName(name.name);
    const targetOf = (one: DnsEndpoint): string =>
      hasHostName(one) ? wireName(one.hosts[0] ?? '') : wireLabel(one.id) + full;
    const named = endpoints.filter((one) => targetOf(one).length <= NAME_MAX_BYTES);
    for (const one of named) {
      if (hasHostName(one)) continue;
      const target = this.#owner(targetOf(one), zone);
      if (target.alias !== null || target.records.has(TYPE.A) || target.records.has(TYPE.AAAA)) continue;
      for (const [type, choice] of addressChoices([one], ttlSeconds, one.hosts.length))
        target.records.set(type, choice);
    }
    const owner = this.#owner(wireName(name.service).slice(0, -1) + full, zone);
    const reachable = shuffled(named.filter(({ available }) => available)).slice(0, SERVICE_RECORDS_MAX_COUNT);
    const records = reachable.map((one) =>
      serviceRecord({ ...one, port: name.port ?? one.port }, targetOf(one), ttlSeconds),
    );
    setRecords(owner, records);
    owner.mentioned = reachable.map(targetOf);
  }
}

/** Sets records of one type that are always returned together. */
function setRecords(owner: Draft, records: readonly DnsRecord[]): void {
  const [first] = records;
  const items = records.map((value) => ({ value, weight: 1 }));
  if (first !== undefined) owner.records.set(first.type, new Choice(items, items.length));
}

function destinationOf({ name, endpoints, ttlSeconds, mayBeAlias }: Entry): Destination {
  const selected = shuffled(selectEndpoints(endpoints, mayBeAlias));
  if (!selected.some(hasHostName))
    return { alias: null, records: addressChoices(selected, ttlSeconds, name.maxAnswers) };
  const items = selected.map(({ hosts, weight }) => ({ value: aliasRecord(hosts[0] ?? '', ttlSeconds), weight }));
  return { alias: new Choice(items, 1), records: new Map() };
}

/** What is chosen together is next to each other: not always the same. */
function shuffled<T>(items: T[]): T[] {
  for (let at = items.length - 1; at > 0; at--) {
    const other = Math.floor(Math.random() * (at + 1));
    [items[at], items[other]] = [items[other] as T, items[at] as T];
  }
  return items;
}

function addressChoices(endpoints: readonly DnsEndpoint[], ttlSeconds: number, maxAnswers: number): Owner['records'] {
  const items = endpoints.flatMap(({ hosts, weight }) =>
    hosts.map((host) => ({ value: addressRecord(host, ttlSeconds), weight })),
  );
  const byType = Map.groupBy(items, ({ value }) => value.type);
  return new Map([...byType].map(([type, ofType]) => [type, new Choice(ofType, maxAnswers)]));
}

function makeZone(zone: DnsZone, serial: number): Zone {
  const soa = soaRecord(zone, serial);
  return { name: wireName(zone.name), soa, negativeSoa: { ...soa, ttlSeconds: zone.ttlSeconds } };
}
