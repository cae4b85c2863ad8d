/**
 * Decides which Services share an address. The oldest Service of a group requests the address under its usual name, so
 * it is not affected if others join. If it is deleted, the next one requests the address in its status.
 */
import { type AddressRequest, resourceName } from '@flotilla/controlplane/provider';
import { addressRequests } from './addresses.ts';
import type { Service, Warning } from './types.ts';

const KEY_ANNOTATION = 'flotilla.dev/shared-address';
const NAMESPACES_ANNOTATION = 'flotilla.dev/shared-address-namespaces';
const METALLB_ANNOTATIONS = ['metallb.io/allow-shared-ip', 'metallb.universe.tf/allow-shared-ip'];

export interface Address {
  /** The name of the address resource. */
  readonly name: string;
  request: AddressRequest;
  /** The IP that a Service must keep, although the oldest one names a range that may not contain it. */
  keptIp?: string;
  /** Oldest first. */
  readonly services: Service[];
}

export interface Addressing {
  /** At most one per family, the primary family first. */
  readonly addresses: readonly Address[];
  readonly warnings: readonly Warning[];
}

export const labelOf = ({ metadata }: Service): string => `Service ${metadata.namespace ?? ''}/${metadata.name}`;
const ipOf = ({ required, preferred }: AddressRequest): string | undefined => required ?? preferred;
const ageOf = (service: Service): string => `${service.metadata.creationTimestamp} ${labelOf(service)}`;

export function assignAddresses(
  services: readonly Service[],
  allocatedIps: ReadonlyMap<string, string> = new Map(),
): Map<Service, Addressing> {
  const byKey = new Map<string, Address[]>();
  const assigned = new Map<Service, Addressing>();
  const sharing = services.filter((service) => keyOf(service) !== undefined);
  for (const service of sharing.toSorted((a, b) => (ageOf(a) < ageOf(b) ? -1 : 1))) {
    const candidates = byKey.getOrInsertComputed(keyOf(service) ?? '', () => []);
    assigned.set(service, assign(service, candidates, allocatedIps));
  }
  // If the IP cannot be allocated, the statuses lose it, and each Service then gets an address from its own range.
  for (const address of [...byKey.values()].flat())
    if (address.keptIp !== undefined) address.request = { family: address.request.family, required: address.keptIp };
  for (const [service, { addresses, warnings }] of assigned)
    assigned.set(service, { addresses, warnings: [...warnings, ...rangeWarnings(service, addresses)] });
  return new Map(services.map((service) => [service, assigned.get(service) ?? assign(service, [], allocatedIps)]));
}

/** Returns the older Service that declares the same port on the address, if there is one. */
export function portOwner(
  { services }: Address,
  service: Service,
  port: number,
  protocol: string,
): Service | undefined {
  return services
    .slice(0, services.indexOf(service))
    .find(({ spec }) => spec?.ports?.some((other) => other.port === port && (other.protocol ?? 'TCP') === protocol));
}

function rangeWarnings(service: Service, addresses: readonly Address[]): Warning[] {
  const range = addressRequests(service).requests[0]?.range;
  if (range === undefined || addresses.every(({ request }) => request.range === range)) return [];
  const message = `The range "${range}" is ignored, because another Service keeps the shared address. Give all its Services that range, or require an address from it.`;
  return [{ reason: 'RangeIgnored', message }];
}

function keyOf({ metadata: { annotations = {} } }: Service): string | undefined {
  return [KEY_ANNOTATION, ...METALLB_ANNOTATIONS].map((name) => annotations[name] ?? '').find((key) => key !== '');
}

/** `candidates` are the addresses of older Services with the same key. Those that the Service requests are appended. */
function assign(service: Service, candidates: Address[], allocatedIps: ReadonlyMap<string, string>): Addressing {
  const { namespace = '', name, annotations = {} } = service.metadata;
  const { requests, problem } = addressRequests(service);
  const warnings: Warning[] = problem === undefined ? [] : [{ reason: 'InvalidAddress', message: problem }];
  // MetalLB's annotation only permits sharing, so a Service that has an address keeps it.
  const mayMove = (annotations[KEY_ANNOTATION] ?? '') !== '' && problem === undefined;
  const hasAddress = (service.status?.loadBalancer?.ingress ?? []).length > 0;
  const addresses = requests.map((request): Address => {
    const fixedIp = mayMove ? request.required : ipOf(request);
    const permitted = candidates.filter(
      (other) => other.request.family === request.family && other.services.every((it) => mayShare(it, service)),
    );
    // The status of the older Service may not show its IP yet.
    const holder = permitted.find(
      (other) =>
        fixedIp !== undefined && other.request.required === undefined && allocatedIps.get(other.name) === fixedIp,
    );
    const shared = holder ?? permitted.find((other) => fits(other, request, fixedIp, hasAddress));
    if (shared !== undefined) {
      shared.services.push(service);
      if (ipOf(shared.request) === undefined) shared.request = { ...request, ...shared.request };
      if (fixedIp !== undefined && hasAddress && imposesRange(shared, request)) shared.keptIp = fixedIp;
      return shared;
    }
    const older = permitted[0]?.services[0];
    if (older !== undefined && mayMove) {
      const message = `The ${request.family} address is not shared with ${labelOf(older)}, which has another address or range.`;
      warnings.push({ reason: 'AddressNotShared', message });
    }
    const own: Address = { name: resourceName(namespace, name, request.family), request, services: [service] };
    // An older Service without an address may be given this IP at the same time. That must not displace this one.
    if (fixedIp !== undefined && hasAddress && permitted.some((other) => ipOf(other.request) === undefined))
      own.keptIp = fixedIp;
    candidates.push(own);
    return own;
  });
  return { addresses, warnings };
}

/** A Service that asks for a private range must not end up on a public address. */
function fits(address: Address, request: AddressRequest, fixedIp: string | undefined, hasAddress: boolean): boolean {
  const ip = ipOf(address.request);
  if (fixedIp !== undefined && ip !== undefined) return fixedIp === ip;
  if (fixedIp !== undefined && hasAddress && imposesRange(address, request)) return false;
  if (request.range === undefined) return true;
  return request.range === address.request.range && (address.keptIp === undefined || request.preferred === ip);
}

function imposesRange({ request: { range } }: Address, request: AddressRequest): boolean {
  return range !== undefined && range !== request.range;
}

/** Both must consent. Otherwise a tenant could open a port on another's address, or draw another's Service to its own. */
function mayShare(a: Service, b: Service): boolean {
  const admits = ({ metadata }: Service, { metadata: { namespace } }: Service): boolean =>
    metadata.namespace === namespace ||
    (metadata.annotations?.[NAMESPACES_ANNOTATION] ?? '').split(',').some((item) => item.trim() === namespace);
  return admits(a, b) && admits(b, a);
}
