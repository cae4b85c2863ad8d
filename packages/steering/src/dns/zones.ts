/**
 * Builds the lookup table of DNS records for all zones. The replicated state decides which
 * endpoints a name resolves to.
 */
import {
  allowsCname,
  type DnsEndpoint,
  type DnsName,
  type DnsView,
  type DnsZone,
  hasHostName,
  isIpv6,
  preferEndpoints,
  selectEndpoints,
} from '@flotilla/shared';
import { Challenges } from './challenges.ts';
import { WeightedChoice } from './weighted-choice.ts';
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
import type { Region } from './regions/regions.ts';
import type { DnsRecord } from './writer.ts';

/** Scales weights so that they stay integers if up to 16 addresses share one. It is a multiple of 1 to 16. */
const WEIGHT_SCALE = 720_720;

export interface Zone {
  readonly name: string;
  readonly soa: DnsRecord;
  /** The SOA record for negative answers, whose TTL controls negative caching (RFC 2308). */
  readonly negativeSoa: DnsRecord;
}

/** A name with its records by type. An empty non-terminal has no records. */
export interface Owner {
  readonly zone: Zone;
  readonly records: ReadonlyMap<number, WeightedChoice<DnsRecord>>;
  /** The CNAME records to choose from, or null if the name is not an alias. */
  readonly alias: WeightedChoice<AliasRecord> | null;
  /** Returns the address records for the clients of a region. Null if they are the same for all clients. */
  readonly byRegion: ((region: Region) => Owner['records']) | null;
  /** Names that NS and SRV records refer to. */
  readonly targets: readonly string[];
}

interface Draft {
  readonly zone: Zone;
  readonly records: Map<number, WeightedChoice<DnsRecord>>;
  alias: Owner['alias'];
  byRegion: Owner['byRegion'];
  targets: string[];
}

/** A configured name, with what is needed to create its records. */
interface Entry {
  readonly name: DnsName;
  readonly endpoints: readonly DnsEndpoint[];
  readonly zone: Zone;
  readonly ttlSeconds: number;
  readonly mayBeAlias: boolean;
}

type Destination = Pick<Owner, 'records' | 'alias' | 'byRegion'>;

interface Match {
  readonly owner: Owner | null;
  /** The enclosing zone, or null if this server has none for the name. */
  readonly zone: Zone | null;
}

export class Zones {
  /** They change often, so they are merged into each answer instead of the table. */
  challenges: Challenges;
  readonly hasNamesByRegion: boolean;
  readonly #owners = new Map<string, Draft>();
  /** The wildcards among them, by the name of their parent. */
  readonly #wildcards = new Map<string, Draft>();
  /** Many names can point to one large pool. They share its records. */
  readonly #destinations = new Map<string, Destination>();

  constructor({ zones, sets, serial }: Pick<DnsView, 'zones' | 'sets' | 'serial'>, challenges = new Challenges([])) {
    this.challenges = challenges;
    this.hasNamesByRegion = hasNamesByRegion(zones);
    const known = zones.map((config) => ({ config, zone: makeZone(config, config.serial ?? serial) }));
    for (const { config, zone } of known) {
      const apex = this.#owner(zone.name, zone);
      apex.targets = config.nameServers.map(wireName);
      setRecords(apex, [zone.soa]);
      setRecords(
        apex,
        apex.targets.map((name) => nameRecord(TYPE.NS, name, ZONE_TTL_S)),
      );
    }
    for (const { zone } of known) {
      // The names between nested zones exist. After NXDOMAIN, resolvers would not look below them (RFC 8020).
      const parent = parentOf(zone.name) ?? ROOT;
      const outer = this.#findConfigured(parent).zone;
      if (outer !== null) this.#owner(parent, outer);
    }
    const entries = known.flatMap(({ config, zone }) =>
      config.names.map((name) => ({
        name,
        endpoints: sets[name.set] ?? [],
        zone,
        ttlSeconds: config.ttlSeconds,
        mayBeAlias: name.isByRegion !== true && allowsCname(name, config.name),
      })),
    );
    for (const entry of entries) this.#addName(entry);
    // Last, because configured names take precedence over the generated names of SRV targets.
    for (const entry of entries) this.#addService(entry);
  }

  /** Finds a name or the wildcard that matches it. */
  find(name: string): Match {
    const match = this.#findConfigured(name);
    const { owner, zone } = match;
    const texts = zone === null ? null : this.challenges.find(name, zone.name);
    if (zone === null || texts === null) return match;
    // The ancestors of a challenge must exist (RFC 8020). A wildcard keeps answering for them: they are in use.
    if (texts.length === 0 && owner !== null) return match;
    const exact = this.#owners.get(name);
    if (exact?.alias) return match;
    const merged: Draft = {
      byRegion: null,
      targets: [],
      ...exact,
      zone,
      records: new Map(exact?.records),
      alias: null,
    };
    setRecords(merged, [...texts, ...(merged.records.get(TYPE.TXT)?.all ?? [])]);
    return { owner: merged, zone };
  }

  #findConfigured(name: string): Match {
    const exact = this.#owners.get(name);
    if (exact !== undefined) return { owner: exact, zone: exact.zone };
    for (let parent = parentOf(name); parent !== null; parent = parentOf(parent)) {
      const closest = this.#owners.get(parent);
      // RFC 4592: only a wildcard directly below the closest existing ancestor matches.
      if (closest !== undefined) return { owner: this.#wildcards.get(parent) ?? null, zone: closest.zone };
    }
    return { owner: null, zone: null };
  }

  /** Returns the entry for a name. If it is missing, creates it and all of its ancestors within the zone. */
  #owner(name: string, zone: Zone): Draft {
    const present = this.#owners.get(name);
    if (present !== undefined) return present;
    const created: Draft = { zone, records: new Map(), alias: null, byRegion: null, targets: [] };
    this.#owners.set(name, created);
    const parent = parentOf(name);
    if (parent !== null && name.startsWith('\x01*')) this.#wildcards.set(parent, created);
    if (name !== zone.name && parent !== null && parent !== ROOT) this.#owner(parent, zone);
    return created;
  }

  #addName(entry: Entry): void {
    const { name, zone, ttlSeconds, mayBeAlias } = entry;
    const owner = this.#owner(wireName(name.name), zone);
    const key = `${name.set} ${name.maxAnswers} ${ttlSeconds} ${mayBeAlias} ${name.isByRegion}`;
    const destination = this.#destinations.getOrInsertComputed(key, () => destinationOf(entry));
    owner.alias = destination.alias;
    owner.byRegion = destination.byRegion;
    for (const [type, choice] of destination.records) owner.records.set(type, choice);
    setRecords(owner, name.txt?.map((text) => textRecord(text, ttlSeconds)) ?? []);
    setRecords(owner, name.caa?.map((property) => caaRecord(property, ttlSeconds)) ?? []);
  }

  #addService({ name, endpoints, zone, ttlSeconds }: Entry): void {
    if (name.service === null) return;
    const full = wireName(name.name);
    const targetOf = (endpoint: DnsEndpoint): string =>
      hasHostName(endpoint) ? wireName(endpoint.hosts[0] ?? '') : wireLabel(endpoint.id) + full;
    const named = endpoints.filter((endpoint) => targetOf(endpoint).length <= NAME_MAX_BYTES);
    for (const endpoint of named) {
      if (hasHostName(endpoint)) continue;
      const target = this.#owner(targetOf(endpoint), zone);
      if (target.alias !== null || target.records.has(TYPE.A) || target.records.has(TYPE.AAAA)) continue;
      for (const [type, choice] of addressChoices([endpoint], ttlSeconds, endpoint.hosts.length))
        target.records.set(type, choice);
    }
    const owner = this.#owner(wireName(name.service).slice(0, -1) + full, zone);
    const reachable = shuffled(named.filter(({ available }) => available)).slice(0, SERVICE_RECORDS_MAX_COUNT);
    const records = reachable.map((endpoint) =>
      serviceRecord({ ...endpoint, port: name.port ?? endpoint.port }, targetOf(endpoint), ttlSeconds),
    );
    setRecords(owner, records);
    owner.targets = reachable.map(targetOf);
  }
}

export function hasNamesByRegion(zones: readonly DnsZone[]): boolean {
  return zones.some(({ names }) => names.some(({ isByRegion }) => isByRegion));
}

/** Sets records of one type that are always returned together. */
function setRecords(owner: Draft, records: readonly DnsRecord[]): void {
  const [first] = records;
  const items = records.map((value) => ({ value, weight: 1 }));
  if (first !== undefined) owner.records.set(first.type, new WeightedChoice(items, items.length));
}

function destinationOf(entry: Entry): Destination {
  const { name, endpoints, ttlSeconds, mayBeAlias } = entry;
  const selected = shuffled(
    name.isByRegion === true ? selectPerFamily(endpoints) : selectEndpoints(endpoints, mayBeAlias),
  );
  if (!selected.some(hasHostName))
    return {
      alias: null,
      records: addressChoices(selected, ttlSeconds, name.maxAnswers),
      byRegion: recordsByRegion(entry),
    };
  const items = selected.map(({ hosts, weight }) => ({ value: aliasRecord(hosts[0] ?? '', ttlSeconds), weight }));
  return { alias: new WeightedChoice(items, 1), records: new Map(), byRegion: null };
}

/** Creates the records of a region at its first query, because the table is rebuilt at each change of health. */
function recordsByRegion({ name, endpoints, ttlSeconds }: Entry): Owner['byRegion'] {
  // With one endpoint to choose from, resolvers can use one answer for all clients.
  if (name.isByRegion !== true || endpoints.filter(({ available }) => available).length === 1) return null;
  const cache = new WeakMap<Region, Owner['records']>();
  const create = ({ prefer }: Region): Owner['records'] =>
    addressChoices(shuffled(selectPerFamily(preferEndpoints(endpoints, prefer))), ttlSeconds, name.maxAnswers);
  return (region) => cache.get(region) ?? cache.getOrInsertComputed(region, create);
}

/** If the nearest site has lost an address family, the next one answers for that family. */
function selectPerFamily(endpoints: readonly DnsEndpoint[]): DnsEndpoint[] {
  const anyAvailable = endpoints.some(({ available }) => available);
  return [false, true].flatMap((isV6) => {
    const candidates = endpoints
      .map((endpoint) => ({ ...endpoint, hosts: endpoint.hosts.filter((host) => isIpv6(host) === isV6) }))
      .filter(({ hosts, available }) => hosts.length > 0 && (available || !anyAvailable));
    return selectEndpoints(candidates, false);
  });
}

/** Shuffles in place. Adjacent items tend to be picked together, so a fixed order would always give the same groups. */
function shuffled<T>(items: T[]): T[] {
  for (let at = items.length - 1; at > 0; at--) {
    const other = Math.floor(Math.random() * (at + 1));
    [items[at], items[other]] = [items[other] as T, items[at] as T];
  }
  return items;
}

function addressChoices(endpoints: readonly DnsEndpoint[], ttlSeconds: number, maxAnswers: number): Owner['records'] {
  const items = endpoints.flatMap(({ hosts, weight, sharesWeight }) => {
    const records = hosts.map((host) => addressRecord(host, ttlSeconds));
    return records.map((value) => {
      const sharesCount = sharesWeight === true ? records.filter(({ type }) => type === value.type).length : 1;
      return { value, weight: (weight * WEIGHT_SCALE) / sharesCount };
    });
  });
  const byType = Map.groupBy(items, ({ value }) => value.type);
  return new Map([...byType].map(([type, ofType]) => [type, new WeightedChoice(ofType, maxAnswers)]));
}

function makeZone(zone: DnsZone, serial: number): Zone {
  const name = wireName(zone.name);
  const soa = soaRecord(zone, name, serial);
  return { name, soa, negativeSoa: { ...soa, ttlSeconds: zone.ttlSeconds } };
}
