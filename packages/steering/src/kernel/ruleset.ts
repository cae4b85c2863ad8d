/**
 * All rules by which the kernel passes packets for virtual addresses on to backends, as text for `nft`. Pure.
 *
 * Packets are caught where they come in, before the machine looks whether they are its own, and go on unchanged to the link-layer
 * address of a backend, which has the virtual address on its loopback interface and answers the client itself.
 */
import type { KernelService } from '@flotilla/shared';
import { tableDeletion } from '../system/nft-marker.ts';
import { limitsOf } from './limit-rules.ts';
import { REFUSALS_PRIORITY, RULES_PRIORITY } from './limits.ts';
import { openSets } from './open-rules.ts';
import { type Block, counterNames, keyOf, nameOfContent } from './rule-names.ts';
import { isRefusing, memoryOf, type ServedService, serviceChains, tablesOf } from './service-rules.ts';

type Blocks = ReadonlyMap<string, readonly string[]>;

/** Lines by name. */
export interface Ruleset {
  readonly counters: Blocks;
  readonly maps: Blocks;
  readonly sets: Blocks;
  readonly chains: Blocks;
  /** Reset connections for which there is no backend. In a table of their own: Debian's kernel cannot reject in an ingress chain. */
  readonly refusals: readonly string[];
}

/** In an order in which each can refer to those before it. */
const KINDS = [
  ['counter', 'counters'],
  ['map', 'maps'],
  ['set', 'sets'],
  ['chain', 'chains'],
] as const;

/** `witness`: a chain without rules that is to be there, too. */
export function rulesetOf(devices: readonly string[], served: readonly ServedService[], witness: string): Ruleset {
  // Also while no place has moved here: another node may load a change sooner, and tell of connections.
  const memories = served.map(memoryOf);
  const told = served.filter(({ service }) => service.protocol === 'tcp');
  const nets = netsOf(served);
  const entrances = devices.map((device): Block => {
    const hook = `type filter hook ingress device "${device}" priority ${RULES_PRIORITY};`;
    // Passed here first, and then by the interface of their VLAN, where they belong.
    const tagged = 'vlan id 1-4094 accept';
    // A switch may also show us what is meant for others.
    const ours = 'meta pkttype vmap { host : jump services, broadcast : jump told }';
    return [`in_${device.replace(/[^A-Za-z0-9]/g, '_')}`, [hook, tagged, ours, ...nets.map(({ rule }) => rule)]];
  });
  // Also of backends that get nothing now: what they had may not have been read yet.
  const counters = served.flatMap(({ service }) =>
    service.backends.flatMap(({ slot }) => Object.values(counterNames(service, slot)).map((name): Block => [name, []])),
  );
  const limits = served.flatMap(({ service, ways }) => ways.flatMap(({ slot }) => limitsOf(service, slot)));
  return {
    counters: new Map(counters),
    maps: new Map([...memories.map(({ map }) => map), ...served.flatMap((one) => Object.values(tablesOf(one)))]),
    sets: new Map([
      ...[...memories, ...limits, ...nets].map(({ set }) => set),
      ...served.flatMap(({ service }) => openSets(service)),
    ]),
    chains: new Map<string, readonly string[]>([
      [witness, []],
      ...entrances,
      ['services', dispatch(served, '')],
      ['told', dispatch(told, '_heard')],
      ...served.flatMap(serviceChains),
    ]),
    refusals: served.flatMap((one) => refusalsOf(devices, one)),
  };
}

/** Only what the ingress chains of these interfaces have not passed on comes so far. */
function refusalsOf(devices: readonly string[], served: ServedService): string[] {
  const { isV6, addresses, port } = served.service;
  if (!isRefusing(served)) return [];
  const to = `${isV6 ? 'ip6' : 'ip'} daddr { ${addresses.join(', ')} } tcp dport ${port}`;
  return devices.map((device) => `iifname "${device}" ${to} reject with tcp reset`);
}

/**
 * A packet that is in the old rules when a transaction ends finds their maps empty. It would reach this machine, which would reset its
 * connection. These rules drop it instead, by sets that stay while the listeners do; TCP sends it again.
 */
function netsOf(served: readonly ServedService[]): { readonly set: Block; readonly rule: string }[] {
  return [...byField(served)].map(([field, services]) => {
    const places = services.flatMap(({ addresses, port }) => addresses.map((ip) => `${ip} . ${port}`)).join(', ');
    const name = `n_${nameOfContent(field + places)}`;
    return {
      set: [name, [`typeof ${field};`, `elements = { ${places} }`]],
      rule: `meta pkttype host ${field} @${name} drop`,
    };
  });
}

/** By what tells their packets apart. */
function byField(served: readonly ServedService[]): Map<string, KernelService[]> {
  return Map.groupBy(
    served.map(({ service }) => service),
    ({ isV6, protocol }) => `${isV6 ? 'ip6' : 'ip'} daddr . ${protocol} dport`,
  );
}

/** By address and port to the chains of each service. */
function dispatch(served: readonly ServedService[], suffix: string): string[] {
  return [...byField(served)].map(([field, services]) => {
    const places = services.flatMap((one) =>
      one.addresses.map((ip) => `${ip} . ${one.port} : goto ${keyOf(one)}${suffix}`),
    );
    return `${field} vmap { ${places.join(', ')} }`;
  });
}

/**
 * Replaces the rules of `former`, or whatever is there where that is not known, as one transaction. The chains through which packets
 * come in stay where they can: between an old one and a new one, a packet could slip through.
 */
export function transaction(table: string, next: Ruleset, former: Ruleset | null): string {
  const gone = KINDS.toReversed().flatMap(([kind, field]) => {
    const names = former === null ? [] : [...former[field].keys()];
    return names.filter((name) => !next[field].has(name)).map((name) => `delete ${kind} netdev ${table} ${name}`);
  });
  // The kernel goes on with what stays the same, but for chains, whose rules are flushed.
  const isThere = (kind: string, field: (typeof KINDS)[number][1], name: string): boolean =>
    kind !== 'chain' && former?.[field].get(name)?.join() === next[field].get(name)?.join();
  const blocks = KINDS.flatMap(([kind, field]) =>
    [...next[field]].flatMap(([name, lines]) =>
      isThere(kind, field, name) ? [] : [` ${kind} ${name} {`, ...lines.map((line) => `  ${line}`), ' }'],
    ),
  );
  const begin =
    former === null ? removal(table) : [`flush table netdev ${table}`, ...gone, ...tableDeletion(`inet ${table}`)];
  const hook = `type filter hook prerouting priority ${REFUSALS_PRIORITY};`;
  const refusals =
    next.refusals.length === 0 ? [] : [`table inet ${table} {`, 'chain refusals {', hook, ...next.refusals, '}', '}'];
  return `${[...begin, `table netdev ${table} {`, ...blocks, '}', ...refusals].join('\n')}\n`;
}

export function removal(table: string): string[] {
  return [...tableDeletion(`netdev ${table}`), ...tableDeletion(`inet ${table}`)];
}
