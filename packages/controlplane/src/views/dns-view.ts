/** What the replicated state means for DNS: what each name stands for, and what of it is available. The same on all nodes. */
import type { DnsEndpoint, DnsName, DnsRecordConfig, DnsView, DnsZone, DnsZoneConfig } from '@flotilla/shared';
import { absolute, isAlias, NAME_SERVERS_LABEL, parseAddress, recordName } from '@flotilla/shared/schema';
import {
  addressLease,
  backendIds,
  backendKey,
  dnsSerial,
  isIsolated,
  type ReadonlyState,
  steeringOf,
} from '../state/index.ts';

type Sets = Record<string, readonly DnsEndpoint[]>;

/** Null where no zones are configured. */
export function dnsView(state: ReadonlyState): Omit<DnsView, 'node' | 'bindAddress'> | null {
  const { dns } = steeringOf(state);
  if (dns === null) return null;
  const sets: Sets = {};
  const zones = dns.zones.map((zone) => zoneView(state, zone, sets));
  const { port, maxAnswersPerSecond } = dns;
  return { port, maxAnswersPerSecond, serial: dnsSerial(state), zones, sets };
}

/** What a name answers with, as people ask for it. */
export interface DnsNameView {
  readonly name: string;
  /** Names of nodes, virtual addresses or backends; of fixed records their data. */
  readonly answers: readonly string[];
  /** What it leaves out for now. */
  readonly missing: readonly string[];
}

/** Without the names of name servers, which every zone has. */
export function dnsNames(state: ReadonlyState): readonly DnsNameView[] {
  const view = dnsView(state);
  // Of two zones that have the same name, the inner one answers.
  const zones = (view?.zones ?? []).toSorted((a, b) => a.name.length - b.name.length);
  const names = zones.flatMap(({ names: all }) => all.filter(({ set }) => !set.startsWith('node ')));
  return [...new Map(names.map(({ name, set }) => [name, set]))].map(([name, set]) => {
    const endpoints = view?.sets[set] ?? [];
    const told = (isIn: boolean): string[] =>
      endpoints.flatMap(({ id, hosts, available }) =>
        available !== isIn ? [] : set.startsWith('values ') ? hosts : [id],
      );
    return { name, answers: told(true), missing: told(false) };
  });
}

/** The record that answers for a host name: its own, or the wildcard below the closest name that exists (RFC 4592). */
export function dnsNameOf(names: readonly DnsNameView[], host: string): DnsNameView | null {
  const labels = absolute(host).split('.');
  const endings = labels.map((_, at) => labels.slice(at).join('.'));
  const closest = endings.find((ending) => names.some(({ name }) => `.${name}`.endsWith(`.${ending}`)));
  const wanted = closest === endings[0] ? closest : `*.${closest}`;
  return names.find(({ name }) => name === wanted) ?? null;
}

/** What names that stand for the same things have gained and lost. */
export interface AnswersChange {
  readonly names: readonly string[];
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

/** Records that came or went, and fixed ones, are changes of the configuration. */
export function answersChanges(before: DnsView['sets'], view: Pick<DnsView, 'zones' | 'sets'>): AnswersChange[] {
  const idsOf = (endpoints: readonly DnsEndpoint[] = []): Set<string> =>
    new Set(endpoints.flatMap(({ id, available }) => (available ? [id] : [])));
  const bySet = Map.groupBy(
    view.zones.flatMap(({ names }) => names),
    ({ set }) => set,
  );
  return [...bySet].flatMap(([set, names]) => {
    if (before[set] === undefined || set.startsWith('values ')) return [];
    const [was, is] = [idsOf(before[set]), idsOf(view.sets[set])];
    const [added, removed] = [[...is.difference(was)], [...was.difference(is)]];
    return added.length + removed.length === 0 ? [] : [{ names: names.map(({ name }) => name), added, removed }];
  });
}

/** The nodes that are available to records with `nodes: true`. */
export function answeredNodes(state: ReadonlyState): string[] {
  return nodeEndpoints(state).flatMap(({ id, available }) => (available ? [id] : []));
}

function zoneView(state: ReadonlyState, zone: DnsZoneConfig, sets: Sets): DnsZone {
  const name = absolute(zone.name);
  const names = zone.records.map((record) => recordView(state, { record, zone: name }, sets));
  const nameServers = zone.nameServers.map(absolute);
  if (nameServers.length === 0) {
    for (const { id, hosts } of nodeEndpoints(state)) {
      const server = `${id}.${NAME_SERVERS_LABEL}.${name}`;
      sets[`node ${id}`] = [endpoint({ id, hosts })];
      nameServers.push(server);
      names.push({ name: server, set: `node ${id}`, maxAnswers: hosts.length, service: null, port: null });
    }
  }
  return { name, ttlSeconds: zone.ttlSeconds, nameServers, contact: zone.contact ?? `hostmaster@${name}`, names };
}

function recordView(
  state: ReadonlyState,
  { record, zone }: { readonly record: DnsRecordConfig; readonly zone: string },
  sets: Sets,
): DnsName {
  const { maxAnswers, service, port } = record;
  const name = recordName(record.name, zone);
  const set = setName(record, name);
  sets[set] ??= endpointsOf(state, record);
  return { name, set, maxAnswers, service, port };
}

function setName({ nodes, pool, addresses }: DnsRecordConfig, name: string): string {
  if (nodes) return 'nodes';
  if (pool !== null) return `pool ${pool}`;
  return addresses.length > 0 ? `addresses ${addresses.join(' ')}` : `values ${name}`;
}

function endpointsOf(state: ReadonlyState, record: DnsRecordConfig): readonly DnsEndpoint[] {
  const { nodes, pool, addresses, values } = record;
  if (nodes) return orAll(nodeEndpoints(state));
  if (pool !== null) return orAll(backendEndpoints(state, pool));
  if (addresses.length > 0) return orAll(addressEndpoints(state, addresses));
  if (isAlias(record)) return [endpoint({ id: 'alias', hosts: values.map(absolute) })];
  return values.map((value, at) => endpoint({ id: String(at + 1), hosts: [value] }));
}

function endpoint(given: Pick<DnsEndpoint, 'id' | 'hosts'> & Partial<DnsEndpoint>): DnsEndpoint {
  return { port: 0, priority: 0, weight: 1, available: true, ...given };
}

/** An address that may answer is better than none, which resolvers would remember, too. */
function orAll(endpoints: readonly DnsEndpoint[]): readonly DnsEndpoint[] {
  return endpoints.some(({ available }) => available)
    ? endpoints
    : endpoints.map((one) => ({ ...one, available: one.weight > 0 }));
}

function nodeEndpoints(state: ReadonlyState): DnsEndpoint[] {
  return state.members.sortedKeys().flatMap((id) => {
    const { publicAddresses: hosts = [], ready = false, alive = false } = state.members.get(id) ?? {};
    const available = ready && alive && !state.drains.has(id) && !isIsolated(state, id);
    return hosts.length === 0 ? [] : [endpoint({ id, hosts, available })];
  });
}

function addressEndpoints(state: ReadonlyState, names: readonly string[]): DnsEndpoint[] {
  const wanted = steeringOf(state).addresses.filter(({ name }) => names.includes(name));
  return wanted.map(({ name, address, mode }) => {
    const available = mode === 'anycast' || state.leases.has(addressLease(address));
    return endpoint({ id: name, hosts: [address.split('/')[0] ?? ''], available });
  });
}

function backendEndpoints(state: ReadonlyState, pool: string): DnsEndpoint[] {
  const row = state.pools.get(pool);
  return (row === undefined ? [] : backendIds(state, row)).flatMap((id) => {
    const config = state.backends.get(backendKey(pool, id))?.config;
    const place = config === undefined ? null : parseAddress(config.address);
    if (config === undefined || place === null) return [];
    const verdict = state.verdicts.get(backendKey(pool, id))?.verdict;
    const isUp = verdict === 'up' || verdict === 'unknown';
    // Nobody is to be sent there, whatever else fails.
    const weight = config.state === 'enabled' ? config.weight : 0;
    const { priority } = config;
    return [{ id, hosts: [place.host], port: place.port, priority, weight, available: isUp && weight > 0 }];
  });
}
