/** Decides which blocks are refused or need `force`, and which traffic they cannot affect. */
import {
  type ErrorDetail,
  FlotillaError,
  type Network,
  networksOverlap,
  networkText,
  parseNetwork,
} from '@flotilla/shared';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { steeringOf } from '../configuration/state/index.ts';
import { containerGateways } from './gateways.ts';
import { listText } from './state/blocks.ts';

/** Shorter prefixes exceed the allocations of most providers, and are more likely a typing error. */
const UNFORCED_MIN_BITS = { ipv4: 16, ipv6: 32 };
const NAMED_MAX_COUNT = 5;

/** Networks by their canonical text. */
export type Networks = ReadonlyMap<string, Network>;

export function parseNetworks(texts: readonly string[]): Networks {
  const networks = new Map<string, Network>();
  for (const text of texts) {
    const network = parseNetwork(text);
    if (network === null)
      throw new FlotillaError('BAD_REQUEST', `${JSON.stringify(text)} is not an IP address or network`, {
        hint: 'Write it like 203.0.113.7, 203.0.113.0/24 or 2001:db8::/64.',
      });
    networks.set(networkText(network), network);
  }
  return networks;
}

/** `nodes` has the owner of each address that no block affects. */
export function refuseNodes(networks: Networks, nodes: ReadonlyMap<string, string>): void {
  const address = networks.keys().find((text) => nodes.has(text));
  if (address === undefined) return;
  throw new FlotillaError('CONFLICT', `${address} is an address of ${nodes.get(address)}; nothing was changed`, {
    hint: "Blocks never affect the nodes' own traffic. To refuse this address on a listener, add it to `deny` there.",
  });
}

export function refuseRisky(state: ReadonlyState, networks: Networks, gateways = containerGateways()): void {
  const proxies = knownProxies(state, gateways);
  const details: ErrorDetail[] = [];
  for (const [path, network] of networks) {
    const minBits = network.words.length === 1 ? UNFORCED_MIN_BITS.ipv4 : UNFORCED_MIN_BITS.ipv6;
    const proxy = proxies.find((item) => networksOverlap(item.network, network));
    if (network.prefixBits < minBits) details.push({ path, message: `is wider than /${minBits}` });
    else if (proxy !== undefined) details.push({ path, message: `overlaps ${proxy.description}` });
    if (details.length === NAMED_MAX_COUNT) break;
  }
  if (details.length === 0) return;
  throw new FlotillaError('CONFLICT', 'this would lock out many clients; nothing was changed', {
    details,
    hint: 'Block the clients themselves. To block this anyway, repeat the request with ?force=true.',
  });
}

/** Addresses from which the requests of many clients arrive. */
export interface KnownProxy {
  readonly network: Network;
  readonly description: string;
}

export function knownProxies({ listeners }: ReadonlyState, gateways = containerGateways()): KnownProxy[] {
  const listenerOf = new Map<string, string>();
  for (const [name, { trustedProxies: cidrs, proxyProtocol }] of listeners.entries())
    for (const cidr of [...cidrs, ...(proxyProtocol.accept ? proxyProtocol.trusted : [])]) listenerOf.set(cidr, name);
  const trusted = [...listenerOf].flatMap(([cidr, listener]) => {
    const network = parseNetwork(cidr);
    return network === null ? [] : { network, description: `the trusted proxies ${cidr} of listener ${listener}` };
  });
  const hiding = gateways.map((network) => ({
    network,
    description: `the gateway ${networkText(network)}, behind which Docker hides the clients of published ports`,
  }));
  return [...trusted, ...hiding];
}

export function blockWarnings(state: ReadonlyState, networks: Networks, nodes: ReadonlyMap<string, string>): string[] {
  const wide = [...networks.values()].filter(({ words, prefixBits }) => prefixBits < 32 * words.length);
  const spared = [...parseNetworks([...nodes.keys()])].flatMap(([address, own]) =>
    wide.some((network) => networksOverlap(network, own)) ? address : [],
  );
  const kernel = [...state.listeners.entries()].flatMap(([name, { engine }]) => (engine === 'kernel' ? name : []));
  const hasDns = (steeringOf(state).dns?.zones.length ?? 0) > 0;
  return [
    ...(spared.length > 0 ? [`addresses of nodes stay allowed: ${someOf(spared)}`] : []),
    ...(kernel.length > 0 ? [`blocks do not apply to the listeners of the kernel engine: ${someOf(kernel)}`] : []),
    ...(hasDns ? ["blocks do not apply to the cluster's DNS server"] : []),
  ];
}

const someOf = (names: readonly string[]): string => listText(names, NAMED_MAX_COUNT);
