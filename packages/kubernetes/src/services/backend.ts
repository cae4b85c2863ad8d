/** Turns a port of a Service into a pool. Services, Gateways and Ingresses all use it. */
import { type Resource, resourceName, type ResourceValues } from '@flotilla/controlplane/provider';
import { isRemote } from '../remote-host.ts';
import type { EndpointSource, Objects, TranslatorOptions } from '../translator.ts';
import type { Service, ServicePort } from './types.ts';

type PoolSettings = ResourceValues['pool'];

export const TARGETS_ANNOTATION = 'flotilla.dev/targets';
const NO_CHECK = { protocol: 'none' } as const;
const NODE_CHECK = { intervalMs: 2_000, timeoutMs: 1_000, healthyAfter: 1, tls: false } as const;

export interface PoolRequest {
  readonly namespace: string;
  readonly service: string;
  /** The number or the name of a port of the Service. */
  readonly port: number | string;
  /** Whether `port` may also be a `targetPort`, as in ingress-nginx. */
  readonly acceptsTargetPort?: boolean;
  /** TCP by default. */
  readonly protocol?: 'TCP' | 'UDP';
  /** Part of the pool's name. Requests for one port with different `settings` need different variants. */
  readonly variant?: string;
  readonly settings?: PoolSettings;
  /** The owner of the pool. By default the Service, which suits a pool that several objects share. */
  readonly object?: string;
}

export type ServicePool =
  | { readonly ok: true; readonly pool: Resource; readonly endpointSource: EndpointSource }
  | { readonly ok: false; readonly message: string };

export const targetsOf = ({ metadata }: Service, options: TranslatorOptions): string =>
  metadata.annotations?.[TARGETS_ANNOTATION] ?? options.targets;

/** Equal requests give equal results. The caller removes duplicates by `pool.name`. */
export function servicePool(objects: Objects, options: TranslatorOptions, request: PoolRequest): ServicePool {
  const { namespace, service: serviceName, protocol = 'TCP', variant, settings = {} } = request;
  const label = `Service ${namespace}/${serviceName}`;
  const service = objects.get<Service>('Service', namespace, serviceName);
  if (service === undefined) return { ok: false, message: `${label} does not exist.` };
  if (service.spec?.type === 'ExternalName') return externalPool(objects, options, request, service);
  const port = portOf(service, request);
  if (port === undefined) {
    return { ok: false, message: `${label} has no ${protocol} port ${request.port}.` };
  }
  const wanted = targetsOf(service, options);
  // kube-proxy serves only the Service's own address. Whatever Flotilla proxies goes to the pods.
  const targets = wanted === 'kube-proxy' ? 'pods' : wanted;
  if (targets !== 'pods' && targets !== 'node-ports') {
    const message = `The annotation ${TARGETS_ANNOTATION} of ${label} must be pods, node-ports or kube-proxy.`;
    return { ok: false, message };
  }
  if (targets === 'node-ports' && port.nodePort === undefined) {
    const message = `Port ${port.port} of ${label} has no node port. Give it one, or set the annotation ${TARGETS_ANNOTATION} to pods.`;
    return { ok: false, message };
  }

  const name = resourceName(namespace, serviceName, port.port, protocol, ...(variant === undefined ? [] : [variant]));
  const upstream = upstreamOf(port, settings);
  // The kubelet probes pods, and reports the result in the EndpointSlices.
  const health = targets === 'pods' ? NO_CHECK : nodeCheck(service, port, upstream.protocol !== 'h2c');
  const value: PoolSettings = { health, ...settings, upstream };
  return {
    ok: true,
    pool: { kind: 'pool', name, object: request.object ?? label, value },
    endpointSource: { pool: name, namespace, service: serviceName, portName: port.name ?? '', targets },
  };
}

type Port = ServicePort & { readonly targetPort?: number | string };

export function portOf(service: Service, request: Pick<PoolRequest, 'port' | 'protocol' | 'acceptsTargetPort'>) {
  const { port, protocol = 'TCP', acceptsTargetPort } = request;
  const ports: Port[] = service.spec?.ports?.filter((item) => (item.protocol ?? 'TCP') === protocol) ?? [];
  return (
    ports.find((item) => item.port === port || item.name === port) ??
    ports.find((item) => acceptsTargetPort && item.targetPort === port)
  );
}

function upstreamOf(port: ServicePort | undefined, settings: PoolSettings): NonNullable<PoolSettings['upstream']> {
  const isH2c = port?.appProtocol === 'kubernetes.io/h2c' && (settings.upstream?.tls ?? null) === null;
  return { ...(isH2c ? { protocol: 'h2c' as const } : {}), ...settings.upstream };
}

/** This is opt-in, because the name can lead to any host that the nodes reach, including another namespace's Service. */
function externalPool(
  objects: Objects,
  options: TranslatorOptions,
  request: PoolRequest,
  service: Service,
): ServicePool {
  const { namespace, service: serviceName, variant = '', settings = {} } = request;
  const label = `Service ${namespace}/${serviceName}`;
  const refuse = (text: string): ServicePool => ({ ok: false, message: `${label} ${text}` });
  if (!options.allowsExternalNames)
    return refuse('has the type ExternalName. To allow that, set kubernetesExternalNames on all Flotilla nodes.');
  const { externalName = '' } = service.spec as { readonly externalName?: string };
  const host = externalName.replace(/\.$/, '');
  if (!isRemote(host)) return refuse('must name another machine, not a loopback or link-local address.');
  // Such a Service need not list its ports.
  const listed = portOf(service, request);
  const port = typeof listed?.targetPort === 'number' ? listed.targetPort : (listed?.port ?? request.port);
  if (typeof port !== 'number') return { ok: false, message: `${label} has no port ${port}.` };

  const name = resourceName(namespace, serviceName, listed?.port ?? port, 'external', variant);
  const object = request.object ?? label;
  // The nodes may have no access to the cluster's DNS. Short names are completed as the search domains of a pod would.
  const [first = '', second = namespace, suffix = externalName.endsWith('.') ? '' : 'svc'] = host.split('.');
  const target = suffix === 'svc' ? objects.get<Service>('Service', second, first) : undefined;
  if (target !== undefined && target.spec?.type !== 'ExternalName')
    return servicePool(objects, options, {
      ...request,
      namespace: second,
      service: first,
      port,
      variant: name,
      object,
    });
  const value = { health: NO_CHECK, ...settings, upstream: upstreamOf(listed, settings) };
  return {
    ok: true,
    pool: { kind: 'pool', name, object, value },
    endpointSource: { pool: name, namespace, service: serviceName, portName: '', externalAddress: `${host}:${port}` },
  };
}

/** kube-proxy responds on `healthCheckNodePort` itself, and supports neither HTTP/2 nor the PROXY protocol. */
function nodeCheck({ spec }: Service, port: ServicePort, canUseHttp1: boolean): NonNullable<PoolSettings['health']> {
  if (spec?.externalTrafficPolicy === 'Local' && spec.healthCheckNodePort !== undefined && canUseHttp1) {
    return { ...NODE_CHECK, protocol: 'http', path: '/healthz', port: spec.healthCheckNodePort, proxyProtocol: false };
  }
  return port.protocol === 'UDP' ? NO_CHECK : { ...NODE_CHECK, protocol: 'tcp' };
}
