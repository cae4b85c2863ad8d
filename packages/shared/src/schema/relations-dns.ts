/** `steering.dns`: names that DNS allows and that occur once, and records that have what they refer to. */
import { isHostName, isIpv4, isIpv6 } from './address.ts';
import type { Faults } from './check.ts';
import type { Config } from './config.ts';
import { absolute, isAlias, isTextOnly, NAME_MAX_CHARS, NAME_SERVERS_LABEL, recordName } from './dns-names.ts';
import { checkPoolName, type RelationContext } from './relation-context.ts';
import { checkTxtAndCaa } from './relations-dns-text.ts';
import type { DnsRecordConfig, DnsZoneConfig } from './steering-dns.ts';

export function checkDns({ steering, pools }: Config, path: string, context: RelationContext): void {
  const { dns, addresses } = steering;
  if (dns === null) return;
  const { faults } = context;
  const seen = new Map<string, number>();
  for (const [at, zone] of dns.zones.entries()) {
    const here = `${path}.zones[${at}]`;
    if (!isHostName(zone.name))
      faults.add(`${here}.name`, `must be a DNS name such as "lb.example.com", is "${zone.name}"`);
    once(seen, absolute(zone.name), at, (first) =>
      faults.add(`${here}.name`, `"${zone.name}" is already the name of ${path}.zones[${first}]`),
    );
    checkNameServers(zone, here, faults);
    checkRecords(zone, here, context);
    checkTxtAndCaa({ zone, pools }, here, context);
    for (const [place, record] of zone.records.entries()) {
      for (const [which, name] of record.addresses.entries())
        if (!addresses.some((one) => one.name === name))
          faults.add(`${here}.records[${place}].addresses[${which}]`, `there is no virtual address "${name}"`);
    }
  }
}

function once(seen: Map<string, number>, key: string, at: number, onAgain: (first: number) => void): void {
  const first = seen.get(key);
  if (first === undefined) seen.set(key, at);
  else onAgain(first);
}

function checkNameServers({ name, nameServers, records }: DnsZoneConfig, path: string, faults: Faults): void {
  const zone = absolute(name);
  for (const [at, server] of nameServers.entries()) {
    const here = `${path}.nameServers[${at}]`;
    const full = absolute(server);
    if (!isHostName(server)) faults.add(here, `must be a host name, is "${server}"`);
    if (full !== zone && !full.endsWith(`.${zone}`)) continue;
    const record = records.find((one) => recordName(one.name, name) === full);
    if (record === undefined) faults.add(here, `"${server}" is in this zone and needs a record there`);
    else if (isAlias(record)) faults.add(here, `"${server}" has a CNAME record, which name servers must not have`);
    else if (isTextOnly(record)) faults.add(here, `"${server}" is in this zone and needs IP addresses there`);
  }
}

function checkRecords(zone: DnsZoneConfig, path: string, context: RelationContext): void {
  const { faults } = context;
  const seen = new Map<string, number>();
  for (const [at, record] of zone.records.entries()) {
    const here = `${path}.records[${at}]`;
    const full = recordName(record.name, zone.name);
    once(seen, full, at, (first) =>
      faults.add(`${here}.name`, `"${record.name}" is already the name of ${path}.records[${first}]`),
    );
    // A star stands for any name, but only as the first label.
    const isName = isHostName(full.replace(/^\*\./, '')) && full.length <= NAME_MAX_CHARS;
    if (!isName) faults.add(`${here}.name`, `must be a name in the zone, such as "www", is "${record.name}"`);
    const isReserved = zone.nameServers.length === 0 && /(^|\.)ns$/i.test(record.name);
    if (isReserved)
      faults.add(`${here}.name`, `names in ${NAME_SERVERS_LABEL} are those of the nodes, unless nameServers is set`);
    checkSource(record, here, context);
    checkService(record, here, faults);
  }
}

function checkSource(record: DnsRecordConfig, path: string, context: RelationContext): void {
  const { faults } = context;
  const { nodes, addresses, pool, values } = record;
  const given = [nodes, addresses.length > 0, pool !== null, values.length > 0].filter(Boolean).length;
  if (given !== 1 && !isTextOnly(record))
    faults.add(path, `needs exactly one of nodes, addresses, pool and values; has ${given}`);
  if (pool !== null) checkPoolName(pool, `${path}.pool`, context);
  for (const [at, value] of values.entries()) {
    const here = `${path}.values[${at}]`;
    if (isIpv4(value) || isIpv6(value)) continue;
    if (!isHostName(value)) faults.add(here, `must be an IP address or a host name, is "${value}"`);
    else if (values.length > 1) faults.add(here, 'is a host name (CNAME), which must be the only value');
    else if (record.name === '@')
      faults.add(here, 'is a host name (CNAME); the zone itself can only have IP addresses');
  }
}

function checkService(record: DnsRecordConfig, path: string, faults: Faults): void {
  const { service, port, pool } = record;
  if (service === null && port !== null) faults.add(`${path}.port`, 'is for SRV records: set service, too');
  if (service === null) return;
  if (port === null && pool === null) faults.add(`${path}.port`, 'is required with service, except for pools');
  if (isAlias(record) || isTextOnly(record)) faults.add(`${path}.service`, 'needs records with IP addresses');
  if (record.name.startsWith('*')) faults.add(`${path}.service`, 'cannot be below a name with a star');
}
