/** Validates the sites, their regions, and the zones that they share. Documents without sites satisfy all rules. */
import { addressBytes, canonicalIp, commonPortCount, isCidr, isHostName, isIpv6 } from '../../net/index.ts';
import type { Config } from '../config.ts';
import type { ErrorCollector } from '../language/check.ts';
import { checkPoolName, checkUnique, type RelationContext } from '../language/relation-context.ts';
import { absolute, NAME_MAX_CHARS, NAME_SERVERS_LABEL } from './dns-names.ts';
import type { DnsRecordConfig, DnsZoneConfig } from './dns.ts';
import {
  isSharedZone,
  REGION_NETWORKS_MAX_COUNT,
  SITE_NAMES_MAX_COUNT,
  siteNameServers,
  type SiteRecordConfig,
  type SitesConfig,
  siteTargets,
} from './sites.ts';

const PATH = 'steering.dns.sites';

interface Scope extends RelationContext {
  readonly sites: SitesConfig;
  readonly ownSite: string | undefined;
}

export function checkSites(config: Config, context: RelationContext): void {
  const { dns, site: ownSite } = config.steering;
  const { errors } = context;
  const { sites, zones = [] } = dns ?? {};
  if (sites === undefined) {
    const at = zones.findIndex(isSharedZone);
    if (at !== -1) errors.add(`steering.dns.zones[${at}]`, `has records with sites, which need ${PATH}`);
    return;
  }
  const scope: Scope = { ...context, sites, ownSite };
  if (ownSite === undefined) errors.add('steering.site', `is required with ${PATH}: name the site of this cluster`);
  else checkSiteName(ownSite, 'steering.site', scope);
  if (context.secrets?.has(sites.secret) === false)
    errors.add(`${PATH}.secret`, `there is no secret "${sites.secret}"`);
  checkPort(config, scope);
  checkMembers(sites, errors);
  checkRegions(scope);
  const count = zones.flatMap(({ records }) => records.filter((record) => record.sites !== undefined)).length;
  if (count > SITE_NAMES_MAX_COUNT)
    errors.add('steering.dns.zones', `have ${count} records with sites; at most ${SITE_NAMES_MAX_COUNT}`);
  for (const [at, zone] of zones.entries()) if (isSharedZone(zone)) checkZone(zone, `steering.dns.zones[${at}]`, scope);
}

function checkSiteName(name: string, path: string, { sites, errors }: Scope): boolean {
  const names = sites.members.map((member) => member.name);
  if (!names.includes(name)) errors.add(path, `there is no site "${name}"; the sites are ${names.join(', ')}`);
  return names.includes(name);
}

function checkPort({ listeners, steering }: Config, { sites, errors }: Scope): void {
  const at = listeners.findIndex((listener) => listener.protocol !== 'udp' && commonPortCount(listener, sites) > 0);
  if (at !== -1) errors.add(`${PATH}.port`, `${sites.port} is already a port of listeners[${at}]`);
  if (sites.port === steering.dns?.port)
    errors.add(`${PATH}.port`, `${sites.port} is already the port of steering.dns`);
}

function checkAddresses(addresses: readonly string[], path: string, errors: ErrorCollector): void {
  const seen = new Map<string, number>();
  for (const [at, address] of addresses.entries()) {
    const ip = canonicalIp(address);
    if (ip === null || ip === '0.0.0.0' || ip === '::')
      errors.add(`${path}[${at}]`, `must be an IP address without a prefix length or port, is "${address}"`);
    else checkUnique(seen, ip, at, (first) => errors.add(`${path}[${at}]`, `repeats ${path}[${first}]`));
  }
}

function checkMembers({ members }: SitesConfig, errors: ErrorCollector): void {
  const [names, servers] = [new Map<string, number>(), new Map<string, number>()];
  for (const [at, member] of members.entries()) {
    const path = `${PATH}.members[${at}]`;
    checkUnique(names, member.name, at, (first) =>
      errors.add(`${path}.name`, `"${member.name}" is already the name of ${PATH}.members[${first}]`),
    );
    checkAddresses(member.addresses, `${path}.addresses`, errors);
    checkAddresses(member.nameServers, `${path}.nameServers`, errors);
    const own = new Set(siteNameServers(member).map((address) => canonicalIp(address) ?? address));
    if (own.size === 0) errors.add(path, 'needs addresses, or nameServers if it is an observer');
    for (const ip of own)
      checkUnique(servers, ip, at, (first) =>
        errors.add(path, `${ip} is already a name server of ${PATH}.members[${first}]`),
      );
  }
}

function checkRegions(scope: Scope): void {
  const { sites, errors } = scope;
  const count = sites.regions.reduce((sum, { networks }) => sum + networks.length, 0);
  if (count > REGION_NETWORKS_MAX_COUNT)
    return errors.add(`${PATH}.regions`, `have ${count} networks together; at most ${REGION_NETWORKS_MAX_COUNT}`);
  const [names, places] = [new Map<string, number>(), new Map<string, number>()];
  for (const [at, region] of sites.regions.entries()) {
    const path = `${PATH}.regions[${at}]`;
    checkUnique(names, region.name, at, (first) =>
      errors.add(`${path}.name`, `"${region.name}" is already the name of ${PATH}.regions[${first}]`),
    );
    for (const [position, site] of region.prefer.entries()) checkSiteName(site, `${path}.prefer[${position}]`, scope);
    for (const list of ['networks', 'countries', 'continents'] as const)
      for (const [position, place] of region[list].entries()) {
        const key = list === 'networks' ? networkKey(place) : `${list} ${place}`;
        const first = key === null ? at : places.getOrInsert(key, at);
        if (key !== null && first === at) continue;
        const message =
          key === null
            ? `must be a network such as 10.1.0.0/16, is "${place}"`
            : `${place} is already in ${PATH}.regions[${first}]`;
        errors.add(`${path}.${list}[${position}]`, message);
      }
  }
}

/** Returns the same text for all spellings of a network, or null if it is invalid. */
function networkKey(network: string): string | null {
  if (!isCidr(network)) return null;
  const [address = '', length] = network.split('/');
  const bytes = addressBytes(address);
  const bits = length === undefined ? bytes.length * 8 : Number(length);
  let key = `${bytes.length}/${bits}`;
  for (let at = 0; at * 8 < bits; at++) key += ` ${(bytes[at] ?? 0) >> Math.max(0, at * 8 + 8 - bits)}`;
  return key;
}

function checkZone(zone: DnsZoneConfig, path: string, scope: Scope): void {
  const { sites, errors } = scope;
  const longest = Math.max(...sites.members.map(({ name }) => name.length));
  if (
    zone.nameServers.length === 0 &&
    longest + `.${NAME_SERVERS_LABEL}.${absolute(zone.name)}`.length > NAME_MAX_CHARS
  )
    errors.add(`${path}.name`, 'is too long for the names of the name servers: shorten it or set nameServers');
  for (const [at, record] of zone.records.entries()) {
    const itemPath = `${path}.records[${at}]`;
    if (record.sites !== undefined) checkRecord(record, record.sites, itemPath, scope);
    else if (record.nodes || record.pool !== null || record.addresses.length > 0)
      errors.add(
        itemPath,
        'would differ between the sites, which all serve this zone: use sites or values, or move it to another zone',
      );
  }
}

function checkRecord({ service }: DnsRecordConfig, record: SiteRecordConfig, itemPath: string, scope: Scope): void {
  const { sites, ownSite, errors } = scope;
  const path = `${itemPath}.sites`;
  if (service !== null) errors.add(`${itemPath}.service`, 'cannot be used with sites');
  const targets = siteTargets(record, sites.members);
  if (targets.length === 0) errors.add(path, 'needs a site with addresses');
  const seen = new Map<string, number>();
  for (const [at, { site, weight, addresses }] of record.targets.entries()) {
    const targetPath = `${path}.targets[${at}]`;
    checkUnique(seen, site, at, (first) => errors.add(`${targetPath}.site`, `repeats ${path}.targets[${first}]`));
    checkAddresses(addresses, `${targetPath}.addresses`, errors);
    if (checkSiteName(site, `${targetPath}.site`, scope) && targets[at]?.addresses.length === 0)
      errors.add(targetPath, `needs addresses, because site "${site}" has none`);
    if (weight !== 1 && record.policy !== 'weighted') errors.add(`${targetPath}.weight`, 'is for the policy weighted');
  }
  // Resolvers cache an empty answer for all clients, and a failover must not take an address family away.
  const families = ({ addresses }: { readonly addresses: readonly string[] }): string =>
    [...new Set(addresses.map((address) => (isIpv6(address) ? 'IPv6' : 'IPv4')))].sort().join(' and ');
  const [first, ...others] = targets.filter(({ addresses }) => addresses.length > 0);
  const odd = first && others.find((target) => families(target) !== families(first));
  if (first && odd)
    errors.add(
      path,
      `needs the same address families in all sites, but "${first.site}" has ${families(first)} and "${odd.site}" has ${families(odd)}`,
    );
  for (const [at, host] of (record.hosts ?? []).entries())
    if (!isHostName(host))
      errors.add(`${path}.hosts[${at}]`, `must be a host name without a wildcard, scheme or port, is "${host}"`);
  if (record.hosts !== undefined && record.checkPort === null)
    errors.add(`${path}.hosts`, 'need a checkPort, whose listener has their routes');
  if (record.pool === null && record.hosts === undefined && record.minHealthy !== 1)
    errors.add(`${path}.minHealthy`, 'needs a pool');
  if (record.pool !== null && targets.some(({ site }) => site === ownSite))
    checkPoolName(record.pool, `${path}.pool`, scope);
  if (record.policy === 'nearest' && sites.regions.length === 0) errors.add(`${path}.policy`, `needs ${PATH}.regions`);
}
