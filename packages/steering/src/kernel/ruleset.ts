/**
 * Renders the `nft` ruleset that forwards packets for virtual addresses to backends.
 *
 * Packets are intercepted at ingress, before local delivery. With direct server return, they are forwarded unchanged to
 * the link-layer address of a backend, which has the virtual address on its loopback interface
 * and responds directly to the client.
 */
import type { KernelService } from '@flotilla/shared';
import { tableDeletion } from '../system/nft-marker.ts';
import { limitsOf } from './limit-rules.ts';
import { REFUSALS_PRIORITY, RULES_PRIORITY } from './limits.ts';
import { openSets } from './tracking-rules.ts';
import { type Block, counterNames, keyOf, nameOfContent } from './rule-names.ts';
import { isRefusing, flowStateOf, NO_BACKEND, type ServedService, serviceChains, tablesOf } from './service-rules.ts';

type Blocks = ReadonlyMap<string, readonly string[]>;

/** The objects of a ruleset. Each map holds the lines of an object by its name. */
export interface Ruleset {
  readonly counters: Blocks;
  readonly maps: Blocks;
  readonly sets: Blocks;
  readonly chains: Blocks;
  /**
   * Rules that reset connections without a backend. They need their own table:
   * Debian's kernel cannot reject at ingress.
   */
  readonly refusals: readonly string[];
}

/** The kinds of objects in dependency order: each may refer to the earlier ones. */
const KINDS = [
  ['counter', 'counters'],
  ['map', 'maps'],
  ['set', 'sets'],
  ['chain', 'chains'],
] as const;

/** Builds the ruleset for these services. `ownerChain` names an empty chain that identifies the process. */
export function rulesetOf(devices: readonly string[], served: readonly ServedService[], ownerChain: string): Ruleset {
  // Create flow tables even if no bucket has moved yet: a peer may load a change first and send packet copies.
  const flowStates = served.map(flowStateOf);
  const tcp = served.filter(({ service }) => service.protocol === 'tcp');
  const safetyNets = safetyNetsOf(served);
  const ingressChains = devices.map((device): Block => {
    const hook = `type filter hook ingress device "${device}" priority ${RULES_PRIORITY};`;
    // Skip tagged packets here. They are handled when they reach their VLAN interface.
    const tagged = 'vlan id 1-4094 accept';
    // A switch may also flood frames that are addressed to other hosts, which must be ignored.
    const ours = 'meta pkttype vmap { host : jump services, broadcast : jump told }';
    const escaped = device.replace(/[^A-Za-z0-9]/g, (character) => `_${character.charCodeAt(0)}_`);
    return [`in_${escaped}`, [hook, tagged, ours, ...safetyNets.map(({ rule }) => rule)]];
  });
  // Keep the counters of backends that no longer get traffic, because their last counts may not have been read yet.
  const counters = served.flatMap(({ service }) =>
    service.backends.flatMap(({ slot }) => Object.values(counterNames(service, slot)).map((name): Block => [name, []])),
  );
  const limits = served.flatMap(({ service, paths }) => paths.flatMap(({ slot }) => limitsOf(service, slot)));
  return {
    counters: new Map(counters),
    maps: new Map([...flowStates.map(({ map }) => map), ...served.flatMap((entry) => Object.values(tablesOf(entry)))]),
    sets: new Map([
      ...[...flowStates, ...limits, ...safetyNets].map(({ set }) => set),
      ...served.flatMap(({ service }) => openSets(service)),
    ]),
    chains: new Map<string, readonly string[]>([
      [ownerChain, []],
      ...ingressChains,
      ['services', dispatch(served, '')],
      ['told', dispatch(tcp, '_heard')],
      ...served.flatMap(serviceChains),
    ]),
    refusals: served.flatMap((entry) => refusalsOf(devices, entry)),
  };
}

/**
 * Renders the rules that reset the connections which the ingress chains have marked. With br_netfilter, a bridge runs
 * the prerouting hook before its ingress hook. The rules then see the packets of draining backends too, and must run
 * again at input.
 */
function refusalsOf(devices: readonly string[], served: ServedService): string[] {
  const { isV6, addresses, port } = served.service;
  if (!isRefusing(served)) return [];
  const to = `${isV6 ? 'ip6' : 'ip'} daddr { ${addresses.join(', ')} } tcp dport ${port}`;
  return devices.map((device) => `iifname "${device}" ${to} meta mark ${NO_BACKEND} reject with tcp reset`);
}

/**
 * Renders fallback drop rules for reloads. A packet that is traversing the old rules when a transaction commits finds
 * their maps empty. It would be delivered locally, and its connection reset. These rules drop it instead, and TCP
 * retransmits it. Their sets stay in place as long as the listeners do.
 */
function safetyNetsOf(served: readonly ServedService[]): { readonly set: Block; readonly rule: string }[] {
  return [...byField(served)].map(([field, services]) => {
    const elements = services.flatMap(({ addresses, port }) => addresses.map((ip) => `${ip} . ${port}`)).join(', ');
    const name = `n_${nameOfContent(field + elements)}`;
    return {
      set: [name, [`typeof ${field};`, `elements = { ${elements} }`]],
      rule: `meta pkttype host ${field} @${name} drop`,
    };
  });
}

/** Groups services by the packet fields that identify them, which depend on address family and protocol. */
function byField(served: readonly ServedService[]): Map<string, KernelService[]> {
  return Map.groupBy(
    served.map(({ service }) => service),
    ({ isV6, protocol }) => `${isV6 ? 'ip6' : 'ip'} daddr . ${protocol} dport`,
  );
}

/** Renders the verdict maps that dispatch packets to each service's chain by address and port. */
function dispatch(served: readonly ServedService[], suffix: string): string[] {
  return [...byField(served)].map(([field, services]) => {
    const elements = services.flatMap((service) =>
      service.addresses.map((ip) => `${ip} . ${service.port} : goto ${keyOf(service)}${suffix}`),
    );
    return `${field} vmap { ${elements.join(', ')} }`;
  });
}

/**
 * Renders one transaction that replaces `previous`, or the whole table if that is null. Ingress chains are kept if
 * possible, because a packet could slip through between deleting one and creating its replacement.
 */
export function transaction(table: string, next: Ruleset, previous: Ruleset | null): string {
  const deletions = KINDS.toReversed().flatMap(([kind, field]) => {
    const names = previous === null ? [] : [...previous[field].keys()];
    return names.filter((name) => !next[field].has(name)).map((name) => `delete ${kind} netdev ${table} ${name}`);
  });
  // Unchanged objects stay in the kernel. Chains are always rewritten, because the flush removes their rules.
  const isUnchanged = (kind: string, field: (typeof KINDS)[number][1], name: string): boolean =>
    kind !== 'chain' && previous?.[field].get(name)?.join() === next[field].get(name)?.join();
  const blocks = KINDS.flatMap(([kind, field]) =>
    [...next[field]].flatMap(([name, lines]) =>
      isUnchanged(kind, field, name) ? [] : [` ${kind} ${name} {`, ...lines.map((line) => `  ${line}`), ' }'],
    ),
  );
  const begin =
    previous === null
      ? removal(table)
      : [`flush table netdev ${table}`, ...deletions, ...tableDeletion(`inet ${table}`)];
  const chains = ['prerouting', 'input'].flatMap((hook) => [
    `chain refusals_${hook} {`,
    `type filter hook ${hook} priority ${REFUSALS_PRIORITY};`,
    ...next.refusals,
    '}',
  ]);
  const refusals = next.refusals.length === 0 ? [] : [`table inet ${table} {`, ...chains, '}'];
  return `${[...begin, `table netdev ${table} {`, ...blocks, '}', ...refusals].join('\n')}\n`;
}

export function removal(table: string): string[] {
  return [...tableDeletion(`netdev ${table}`), ...tableDeletion(`inet ${table}`)];
}
