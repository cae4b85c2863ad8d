/** Computes the backends of a pool from the EndpointSlices of a Service, or from the Nodes. */
import { type Endpoint, MACHINE_TAG, machineTag } from '@flotilla/controlplane/provider';
import { canonicalIp, formatHostPort, PORT_MAX } from '@flotilla/shared';
import type { EndpointSource, Objects, TranslatorOptions } from '../translator.ts';
import type { EndpointSlice, Node, Service, SliceEndpoint } from './types.ts';

const EXCLUDED_LABEL = 'node.kubernetes.io/exclude-from-external-load-balancers';
const ZONE_LABEL = 'topology.kubernetes.io/zone';
const SCALE_DOWN_TAINT = 'ToBeDeletedByClusterAutoscaler';
const PROBE_PORT_ANNOTATION = 'flotilla.dev/probe-port';
/** The port of the discard service is closed on nearly every machine, so the kernel responds and no program logs it. */
const PROBE_PORT = 9;
/** The weight of a node for each of its pods, and the largest weight that a backend can have. */
const POD_WEIGHT = 10;
const WEIGHT_MAX = 1_000;

export interface IndexedObjects extends Objects {
  /** The EndpointSlices of a namespace whose label `kubernetes.io/service-name` has the given value. */
  slicesOf(namespace: string, service: string): readonly EndpointSlice[];
}

interface Pod {
  readonly address: string;
  readonly state: Endpoint['state'];
  readonly endpoint: SliceEndpoint;
}

/** The result is sorted. It depends on the Service, its slices and the Nodes. */
export function endpointsOf(source: EndpointSource, objects: IndexedObjects, options: TranslatorOptions): Endpoint[] {
  const service = objects.get<Service>('Service', source.namespace, source.service);
  if (service === undefined) return [];
  const pods = podsOf(objects.slicesOf(source.namespace, source.service), source.portName, primaryFamily(service));
  const machines = new Map<string, string | undefined>();
  const machineAt = (name = ''): string | undefined =>
    machines.getOrInsertComputed(name, () => machineOf(objects.get<Node>('Node', undefined, name), service));
  const endpoints =
    (source.targets ?? options.targets) !== 'node-ports'
      ? pods.map(({ address, state, endpoint }) => ({
          address,
          state,
          ...tagsOf(endpoint.zone, machineAt(endpoint.nodeName)),
        }))
      : nodePortsOf(service, source.portName, objects.list<Node>('Node'), pods);
  return endpoints.sort((a, b) => (a.address < b.address ? -1 : 1));
}

function primaryFamily(service: Service): string {
  return service.spec?.ipFamilies?.[0] ?? 'IPv4';
}

function tagsOf(zone: string | undefined, machine: string | undefined): Pick<Endpoint, 'tags'> {
  const zoneTag = zone === undefined || zone === '' ? undefined : { zone };
  if (machine !== undefined) return { tags: { ...zoneTag, [MACHINE_TAG]: machine } };
  return zoneTag === undefined ? {} : { tags: zoneTag };
}

/** Returns undefined if the Node must not be probed: it has no address, or its annotation is not a port. */
function machineOf(node: Node | undefined, service: Service): string | undefined {
  if (node === undefined) return undefined;
  const family = primaryFamily(service);
  const host = nodeAddress(node, family) ?? nodeAddress(node, family === 'IPv6' ? 'IPv4' : 'IPv6');
  const port = Number(node.metadata.annotations?.[PROBE_PORT_ANNOTATION] ?? PROBE_PORT);
  if (host === undefined || !Number.isInteger(port) || port < 1 || port > PORT_MAX) return undefined;
  return machineTag(node.metadata.name, formatHostPort({ host, port }));
}

/** The defaults of absent conditions are those of the EndpointSlice API. */
export function conditionOf({ conditions = {} }: SliceEndpoint): 'ready' | 'serving' | 'stopping' | 'unready' {
  const { ready = true, serving = true, terminating = false } = conditions;
  // With `publishNotReadyAddresses`, a terminating pod is still marked as ready.
  if (terminating) return serving ? 'serving' : 'stopping';
  return ready ? 'ready' : 'unready';
}

function podsOf(slices: readonly EndpointSlice[], portName: string, family: string): Pod[] {
  const hasPrimary = slices.some((slice) => slice.addressType === family && (slice.endpoints?.length ?? 0) > 0);
  const found = new Map<string, SliceEndpoint>();
  for (const slice of slices) {
    const port = slice.ports?.find(({ name = '' }) => name === portName)?.port;
    if (typeof port !== 'number' || slice.addressType === 'FQDN') continue;
    for (const endpoint of slice.endpoints ?? []) {
      // The slices of a dual-stack Service list each pod once per family.
      if (hasPrimary && slice.addressType !== family && endpoint.targetRef !== undefined) continue;
      const host = canonicalIp(endpoint.addresses[0] ?? '');
      if (host === null || conditionOf(endpoint) === 'unready') continue;
      const address = formatHostPort({ host, port });
      // An address is listed twice while it moves between slices, or if a new pod reuses that of a terminating one.
      const other = found.get(address);
      if (other === undefined || conditionOf(other) === 'stopping' || conditionOf(endpoint) === 'ready') {
        found.set(address, endpoint);
      }
    }
  }
  // Like kube-proxy, use terminating pods that still serve rather than fail all requests.
  const usable = found.values().some((endpoint) => conditionOf(endpoint) === 'ready') ? 'ready' : 'serving';
  return [...found].map(([address, endpoint]) => ({
    address,
    state: conditionOf(endpoint) === usable ? 'ready' : 'terminating',
    endpoint,
  }));
}

/** Nodes that are cordoned or not ready stay: their pods may still serve, and the health check decides. */
function nodePortsOf(service: Service, portName: string, nodes: readonly Node[], pods: readonly Pod[]): Endpoint[] {
  const port = service.spec?.ports?.find(({ name = '' }) => name === portName)?.nodePort;
  if (port === undefined) return [];
  const isLocal = service.spec?.externalTrafficPolicy === 'Local';
  const podsByNode = Map.groupBy(pods, ({ endpoint }) => endpoint.nodeName);
  const found = new Map<string, Endpoint>();
  for (const node of nodes) {
    const { name, labels = {}, deletionTimestamp } = node.metadata;
    const host = nodeAddress(node, primaryFamily(service));
    const local = podsByNode.get(name) ?? [];
    if (host === undefined || EXCLUDED_LABEL in labels || (isLocal && local.length === 0)) continue;
    const readyCount = local.filter(({ state }) => state === 'ready').length;
    const isLeaving = deletionTimestamp !== undefined || node.spec?.taints?.some(({ key }) => key === SCALE_DOWN_TAINT);
    const address = formatHostPort({ host, port });
    found.set(address, {
      address,
      state: (isLocal ? readyCount === 0 : isLeaving) ? 'terminating' : 'ready',
      ...(isLocal ? { weight: Math.min(Math.max(readyCount, 1) * POD_WEIGHT, WEIGHT_MAX) } : {}),
      ...tagsOf(labels[ZONE_LABEL], machineOf(node, service)),
    });
  }
  return [...found.values()];
}

/** A node port is open only in the families of its Service. */
function nodeAddress(node: Node, family: string): string | undefined {
  return ['InternalIP', 'ExternalIP']
    .flatMap((type) => node.status?.addresses?.filter((item) => item.type === type) ?? [])
    .flatMap(({ address }) => canonicalIp(address) ?? [])
    .find((ip) => ip.includes(':') === (family === 'IPv6'));
}
