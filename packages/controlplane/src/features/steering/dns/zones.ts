/** Builds the zones that the DNS server serves. `name-status.ts` describes them for the API. */
import type { DnsEndpoint, DnsName, DnsRecordConfig, DnsView, DnsZone, DnsZoneConfig } from '@flotilla/shared';
import {
  absolute,
  enclosingZone,
  isEncodableContact,
  isSharedZone,
  NAME_MAX_CHARS,
  NAME_SERVERS_LABEL,
  recordName,
  siteNameServers,
} from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { dnsSerial } from '../state/dns.ts';
import { dnsConfig, sharedDigest } from './config.ts';
import { type DnsOverlay, endpoint, endpointsOf, NO_OVERLAY, nodeEndpoints } from './endpoints.ts';

/** Keeps the NS set within one UDP response. The other nodes keep their names, so that a parent zone can list them. */
const NODE_NAME_SERVERS_MAX_COUNT = 16;

/** The part of the view that does not depend on the settings of a node. */
export type ZonesView = Pick<DnsView, 'port' | 'maxAnswersPerSecond' | 'serial' | 'zones' | 'sets'>;

interface Context {
  readonly state: ReadonlyState;
  readonly overlay: DnsOverlay;
  readonly zoneNames: ReadonlySet<string>;
  readonly sets: Record<string, readonly DnsEndpoint[]>;
}

/** Returns null if no zones are configured. */
export function dnsView(state: ReadonlyState, overlay = NO_OVERLAY): ZonesView | null {
  const config = dnsConfig(state);
  if (config === null) return null;
  const { port, maxAnswersPerSecond, zones } = config;
  const context: Context = { state, overlay, zoneNames: new Set(zones.map(({ name }) => absolute(name))), sets: {} };
  const views = zones.map((zone) => zoneView(zone, context));
  return { port, maxAnswersPerSecond, serial: dnsSerial(state), zones: views, sets: context.sets };
}

/** Returns the IDs of the nodes that are available to records with `nodes: true`. */
export function nodesInDns(state: ReadonlyState): string[] {
  return nodeEndpoints(state).flatMap(({ id, available }) => (available ? [id] : []));
}

/**
 * Names that are too long would make whole responses malformed, so they are replaced or left out. The API rejects them, but an
 * older version may have stored them, and a node with a long name may join later.
 */
function zoneView(zone: DnsZoneConfig, context: Context): DnsZone {
  const name = absolute(zone.name);
  const hasNested = [...context.zoneNames].some((other) => other.endsWith(`.${name}`));
  const isOwn = (full: string): boolean => !hasNested || enclosingZone(full, context.zoneNames) === name;
  const names = zone.records.flatMap((record) => {
    const full = recordName(record.name, name);
    return isOwn(full) ? [recordView(record, full, context)] : [];
  });
  const nameServers = zone.nameServers.map(absolute);
  for (const { id, hosts } of nameServers.length === 0 ? defaultNameServers(zone, context.state) : []) {
    const server = `${id}.${NAME_SERVERS_LABEL}.${name}`;
    if (server.length > NAME_MAX_CHARS) continue;
    if (nameServers.length < NODE_NAME_SERVERS_MAX_COUNT) nameServers.push(server);
    if (!isOwn(server)) continue;
    const set = `${isSharedZone(zone) ? 'server' : 'node'} ${id}`;
    context.sets[set] = [endpoint({ id, hosts })];
    names.push({ name: server, set, maxAnswers: hosts.length, service: null, port: null });
  }
  const contact = [zone.contact ?? [], `hostmaster@${name}`].flat().find(isEncodableContact) ?? 'nobody@invalid';
  // Sites share no counter. No server transfers the zone, so its serial only needs to show whether they agree.
  const serial = isSharedZone(zone) ? { serial: Number.parseInt(sharedDigest(context.state).slice(0, 7), 16) } : {};
  return { name, ttlSeconds: zone.ttlSeconds, nameServers, contact, names, ...serial };
}

function defaultNameServers(zone: DnsZoneConfig, state: ReadonlyState): Pick<DnsEndpoint, 'id' | 'hosts'>[] {
  if (!isSharedZone(zone)) return nodeEndpoints(state);
  return dnsConfig(state)?.sites?.members.map((site) => ({ id: site.name, hosts: siteNameServers(site) })) ?? [];
}

function recordView(record: DnsRecordConfig, name: string, { state, overlay, sets }: Context): DnsName {
  const { maxAnswers, service, port, txt, caa } = record;
  const set = setName(record, name);
  sets[set] ??= record.sites === undefined ? endpointsOf(state, record, overlay) : (overlay.sites?.[name] ?? []);
  const texts = txt.length + caa.length === 0 ? {} : { txt, caa };
  return {
    name,
    set,
    maxAnswers,
    service,
    port,
    ...texts,
    ...(record.sites?.policy === 'nearest' && { isByRegion: true }),
  };
}

function setName({ nodes, pool, addresses, sites }: DnsRecordConfig, name: string): string {
  if (sites !== undefined) return `sites ${name}`;
  if (nodes) return 'nodes';
  if (pool !== null) return `pool ${pool}`;
  return addresses.length > 0 ? `addresses ${addresses.join(' ')}` : `values ${name}`;
}
