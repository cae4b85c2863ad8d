/**
 * The names of all zones, made ready to be answered for. What each stands for was decided by the replicated state; here it becomes
 * records.
 */
import { isIP } from 'node:net';
import type { DnsEndpoint, DnsName, DnsView, DnsZone } from '@flotilla/shared';
import { addressBytes } from '@flotilla/shared/runtime';
import { Choice } from './choice.ts';
import { SERVICE_RECORDS_MAX_COUNT, SOA_EXPIRE_S, SOA_REFRESH_S, SOA_RETRY_S, ZONE_TTL_S } from './limits.ts';
import { NAME_MAX_BYTES, parentOf, ROOT, wireLabel, wireMailbox, wireName } from './names.ts';
import type { DnsRecord } from './writer.ts';

export const TYPE = {
  A: 1,
  NS: 2,
  CNAME: 5,
  SOA: 6,
  HINFO: 13,
  AAAA: 28,
  SRV: 33,
  IXFR: 251,
  AXFR: 252,
  ANY: 255,
} as const;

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
  readonly alias: Choice<DnsRecord & { readonly target: string }> | null;
  /** Names that NS and SRV records refer to. */
  readonly mentioned: readonly string[];
}

interface Draft {
  readonly zone: Zone;
  readonly records: Map<number, Choice<DnsRecord>>;
  alias: Owner['alias'];
  mentioned: string[];
}

export class Zones {
  readonly #owners = new Map<string, Draft>();

  constructor({ zones, sets, serial }: Pick<DnsView, 'zones' | 'sets' | 'serial'>) {
    const known = zones.map((zone) => ({ zone, made: makeZone(zone, serial) }));
    for (const { zone, made } of known) {
      const apex = this.#owner(made.name, made);
      apex.records.set(TYPE.SOA, new Choice([{ value: made.soa, weight: 1 }], 1));
      const servers = zone.nameServers.map(wireName);
      if (servers.length === 0) continue;
      const records = servers.map((name) => nameRecord(TYPE.NS, name, ZONE_TTL_S));
      apex.records.set(TYPE.NS, new Choice(records.map(even), servers.length));
      apex.mentioned = servers;
    }
    for (const { zone, made } of known) {
      for (const name of zone.names) {
        // A zone of its own below this one is the one to say what is there.
        if (this.#zoneOf(wireName(name.name)) !== made) continue;
        this.#fill({ name, endpoints: sets[name.set] ?? [], zone: made, ttlSeconds: zone.ttlSeconds });
      }
    }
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

  #zoneOf(name: string): Zone | null {
    for (let rest: string | null = name; rest !== null; rest = parentOf(rest)) {
      const owner = this.#owners.get(rest);
      if (owner !== undefined) return owner.zone;
    }
    return null;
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

  #fill(given: { name: DnsName; endpoints: readonly DnsEndpoint[]; zone: Zone; ttlSeconds: number }): void {
    const { name, endpoints, zone, ttlSeconds } = given;
    const full = wireName(name.name);
    const owner = this.#owner(full, zone);
    const usable = shuffled(endpoints.filter(({ available }) => available));
    const aliases = full === zone.name ? [] : firstOf(usable).filter(({ hosts }) => hosts.every(isName));
    if (aliases.length > 0 && aliases.length === firstOf(usable).length) {
      const items = aliases.map(({ hosts, weight }) => ({ value: aliasRecord(hosts[0] ?? '', ttlSeconds), weight }));
      owner.alias = new Choice(items, 1);
    } else {
      addAddresses(owner, usable, { ttlSeconds, maxAnswers: name.maxAnswers });
    }
    if (name.service !== null) this.#addService(given, { full, usable });
  }

  #addService(
    {
      name,
      endpoints,
      zone,
      ttlSeconds,
    }: { name: DnsName; endpoints: readonly DnsEndpoint[]; zone: Zone; ttlSeconds: number },
    { full, usable }: { readonly full: string; readonly usable: readonly DnsEndpoint[] },
  ): void {
    const targetOf = ({ id, hosts }: DnsEndpoint): string =>
      hosts.every(isName) ? wireName(hosts[0] ?? '') : wireLabel(id) + full;
    const named = (list: readonly DnsEndpoint[]) => list.filter((one) => targetOf(one).length <= NAME_MAX_BYTES);
    for (const one of named(endpoints)) {
      const target = targetOf(one);
      // What somebody configured for this name counts more.
      if (hasRecords(this.#owners.get(target)) || one.hosts.every(isName)) continue;
      addAddresses(this.#owner(target, zone), [one], { ttlSeconds, maxAnswers: one.hosts.length });
    }
    const owner = this.#owner(wireName(name.service ?? '').slice(0, -1) + full, zone);
    const reachable = named(usable).slice(0, SERVICE_RECORDS_MAX_COUNT);
    const records = reachable.map((one) => {
      const { priority, weight, port } = one;
      return serviceRecord({ priority, weight, port: name.port ?? port, target: targetOf(one), ttlSeconds });
    });
    if (records.length > 0) owner.records.set(TYPE.SRV, new Choice(records.map(even), records.length));
    owner.mentioned = reachable.map(targetOf);
  }
}

function hasRecords(owner: Draft | undefined): boolean {
  return owner !== undefined && (owner.records.size > 0 || owner.alias !== null);
}

const even = <T>(value: T) => ({ value, weight: 1 });
const isName = (host: string): boolean => isIP(host) === 0;

/** Those to be used before all others. */
function firstOf(endpoints: readonly DnsEndpoint[]): readonly DnsEndpoint[] {
  const first = Math.min(...endpoints.map(({ priority }) => priority));
  return endpoints.filter(({ priority }) => priority === first);
}

/** What is chosen together is next to each other: not always the same. */
function shuffled<T>(items: T[]): T[] {
  for (let at = items.length - 1; at > 0; at--) {
    const other = Math.floor(Math.random() * (at + 1));
    [items[at], items[other]] = [items[other] as T, items[at] as T];
  }
  return items;
}

function addAddresses(
  owner: Draft,
  endpoints: readonly DnsEndpoint[],
  { ttlSeconds, maxAnswers }: { readonly ttlSeconds: number; readonly maxAnswers: number },
): void {
  for (const [type, family] of [
    [TYPE.A, 4],
    [TYPE.AAAA, 6],
  ] as const) {
    const reachable = endpoints.filter(({ hosts }) => hosts.some((host) => isIP(host) === family));
    const items = firstOf(reachable).flatMap(({ hosts, weight }) => {
      const own = hosts.filter((host) => isIP(host) === family);
      return own.map((host) => ({ value: { type, ttlSeconds, data: addressBytes(host) }, weight }));
    });
    if (items.length > 0) owner.records.set(type, new Choice(items, maxAnswers));
  }
}

function nameRecord(type: number, name: string, ttlSeconds: number): DnsRecord {
  return { type, ttlSeconds, data: (writer) => writer.name(name) };
}

function aliasRecord(host: string, ttlSeconds: number): DnsRecord & { readonly target: string } {
  const target = wireName(host);
  return { ...nameRecord(TYPE.CNAME, target, ttlSeconds), target };
}

function serviceRecord(
  given: { readonly priority: number; readonly weight: number; readonly port: number; readonly target: string } & Pick<
    DnsRecord,
    'ttlSeconds'
  >,
): DnsRecord {
  const { priority, weight, port, target, ttlSeconds } = given;
  const data = Buffer.alloc(6 + target.length);
  data.writeUInt16BE(priority, 0);
  data.writeUInt16BE(weight, 2);
  data.writeUInt16BE(port, 4);
  // Without pointers (RFC 2782).
  data.write(target, 6, 'latin1');
  return { type: TYPE.SRV, ttlSeconds, data };
}

function makeZone(zone: DnsZone, serial: number): Zone {
  const name = wireName(zone.name);
  const primary = wireName(zone.nameServers[0] ?? zone.name);
  const contact = wireMailbox(zone.contact);
  const soa: DnsRecord = {
    type: TYPE.SOA,
    ttlSeconds: ZONE_TTL_S,
    data: (writer) => {
      writer.name(primary);
      writer.name(contact);
      for (const value of [serial, SOA_REFRESH_S, SOA_RETRY_S, SOA_EXPIRE_S, zone.ttlSeconds]) writer.uint32(value);
    },
  };
  return { name, soa, negativeSoa: { ...soa, ttlSeconds: zone.ttlSeconds } };
}
