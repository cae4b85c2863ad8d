/** Validates provided listeners, and finds conflicts between the ports of listeners. */
import { commonPortCount, type ListenerConfig, type ListName, rangeSocketCount } from '@flotilla/shared';
import {
  type AddressedListener,
  listenerIps,
  RANGE_SOCKETS_MAX_COUNT,
  resolveListenerAddress,
  transportOf,
} from '@flotilla/shared/schema';
import type { ListRows } from '../../../state/rows.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import {
  listenerReferences,
  ownerOf,
  presentedReferences,
  steeringOf,
  virtualAddressesOf,
} from '../../configuration/state/index.ts';
import { needsOf, type References, relationError } from './relations.ts';
import { type Attempt, ownerText, roomFor } from './reviewer.ts';

type Tls = NonNullable<ListenerConfig['tls']>;
type Named = AddressedListener & { readonly name: string };

export function checkListener(state: ReadonlyState, given: ListenerConfig, needs: string[]): Attempt<ListenerConfig> {
  if (given.engine !== 'proxy') return { reason: 'engine: must be proxy for a provided listener' };
  const listener = given.tls === null ? given : { ...given, tls: withUsableCertificates(state, given.tls) };
  const references = referencesOf(listener);
  for (const need of needsOf(referencesOf(given))) needs.push(need);
  needs.push(...listener.addresses.map((name) => `address/${name}`));
  const virtual = virtualAddressesOf(state);
  const addresses = listener.addresses.map((entry) => resolveListenerAddress(entry, virtual) ?? entry);
  const error = relationError(state, { listeners: [{ ...listener, addresses }] }, references);
  if (error !== null) return error;
  const reason = socketError(state, listener);
  if (reason === null) return { value: listener };
  needs.push(roomFor('listener'));
  return { reason };
}

function referencesOf(listener: ListenerConfig): References {
  const mapped = Object.values(listener.tls?.certificateByName ?? {}).map(
    (name) => ({ list: 'certificates', name }) as const,
  );
  return [...listenerReferences(listener), ...presentedReferences(listener), ...mapped];
}

/** Many sites share a listener, and one site's invalid certificate must not close it for the others. */
function withUsableCertificates(state: ReadonlyState, tls: Tls): Tls {
  const isUsable = (name: string): boolean => {
    const row = state.certificates.get(name);
    return row !== undefined && (row.keyPem !== '' || row.acme !== undefined);
  };
  const certificates = tls.certificates.filter(isUsable);
  if (certificates.length === 0) return tls;
  if (tls.certificateByName === undefined) return { ...tls, certificates };
  const usable = Object.entries(tls.certificateByName).filter(([, name]) => isUsable(name));
  return { ...tls, certificates, certificateByName: Object.fromEntries(usable) };
}

function socketError(state: ReadonlyState, listener: ListenerConfig): string | null {
  const { dns } = steeringOf(state);
  if (dns !== null && listener.addresses.length === 0 && commonPortCount(listener, dns) > 0)
    return `port ${dns.port} is the port of steering.dns; use another port, or an address`;
  if (dns?.sites !== undefined && listener.protocol !== 'udp' && commonPortCount(listener, dns.sites) > 0)
    return `port ${dns.sites.port} is the port of steering.dns.sites; use another port`;
  const others = Array.from(state.listeners.entries(), ([, row]) => row).filter(({ name }) => name !== listener.name);
  if (listener.lastPort !== undefined && rangeSocketCount([listener, ...others]) > RANGE_SOCKETS_MAX_COUNT)
    return `all port ranges together can have ${RANGE_SOCKETS_MAX_COUNT} ports; use a smaller range`;
  return portConflict(state, listener, others);
}

/** Describes the first of `others` that already has a port of `listener` on the same address, or returns null. */
export function portConflict(
  state: ReadonlyState,
  listener: AddressedListener,
  others: readonly Named[],
  virtual = virtualAddressesOf(state),
): string | null {
  const transport = transportOf(listener.protocol);
  const ips = new Set(listenerIps(listener, virtual));
  const byName = Map.groupBy(virtual, ({ name }) => name);
  const isOwn = (entry: string): boolean => ips.has(resolveListenerAddress(entry, byName.get(entry) ?? []) ?? '');
  const isWildcard = ({ addresses = [] }: AddressedListener): boolean => addresses.length === 0;
  const other = others.find((candidate) => {
    if (commonPortCount(candidate, listener) === 0 || transportOf(candidate.protocol) !== transport) return false;
    if (isWildcard(listener) || isWildcard(candidate)) return isWildcard(listener) && isWildcard(candidate);
    return candidate.addresses?.some(isOwn) === true;
  });
  if (other === undefined) return null;
  const owner = ownerOf(state, { kind: 'listener', name: other.name });
  const user = `listener "${other.name}" of ${owner === undefined ? 'the configuration' : ownerText(owner)}`;
  const port = Math.max(listener.port, other.port);
  return `port ${port} (${transport}) is already used by ${user}; use another port or address`;
}

/** Identifies the sockets of a listener. It is empty for the other kinds. */
export function socketsOf(row: ListRows[ListName]): string {
  return 'port' in row ? JSON.stringify([row.protocol, row.port, row.lastPort, row.addresses]) : '';
}
