/** Builds Gateway API manifests, and translates them into a validated configuration, for tests. */
import type { Outcome, Resource } from '@flotilla/controlplane/provider';
import { byCodeUnit } from '@flotilla/controlplane/testing';
import type { Config } from '@flotilla/shared';
import { validateConfig } from '@flotilla/shared/schema';
import type { HostOwners } from '../host-owners.ts';
import { withStatusOwners } from '../migrations/host-owners.ts';
import { type Manifest, objectsOf } from './objects.ts';
import type { Translation, TranslatorOptions } from '../translator.ts';
import { translateGateways } from '../gateway/index.ts';
import {
  type BackendReference,
  type Gateway,
  GROUP,
  type ListenerSpec,
  type Route,
  type Rule,
} from '../gateway/types.ts';

const OPTIONS = {
  controllerName: 'flotilla.dev/controller',
  isDefault: false,
  targets: 'pods',
  allowsExternalNames: true,
} as const;
const apiVersion = `${GROUP}/v1`;

/** An id is `namespace/name`, or a name in the namespace `infra`. */
function metadataOf(id: string): { namespace: string; name: string } {
  const [name = '', namespace = 'infra'] = id.split('/').reverse();
  return { namespace, name };
}

/** By default, a listener is for HTTP on port 80 and allows all namespaces. */
function gateway(listeners: readonly Partial<ListenerSpec>[] = [{}], spec: Partial<Gateway['spec']> = {}, id = 'main') {
  const defaults = { port: 80, protocol: 'HTTP', allowedRoutes: { namespaces: { from: 'All' } } };
  return {
    apiVersion,
    kind: 'Gateway',
    metadata: metadataOf(id),
    spec: {
      gatewayClassName: 'flotilla',
      listeners: listeners.map((listener, at) => ({ name: `l${at}`, ...defaults, ...listener })),
      ...spec,
    },
  } satisfies Manifest;
}

function route(id: string, rules: readonly Rule[], spec: Route['spec'] = {}, kind: Manifest['kind'] = 'HTTPRoute') {
  const parentRefs = [{ namespace: 'infra', name: 'main' }];
  return { apiVersion, kind, metadata: metadataOf(id), spec: { parentRefs, rules, ...spec } } satisfies Manifest;
}

const backend = (name: string, fields: Partial<BackendReference> = {}) => ({ name, port: 80, ...fields });

/** Builds a route rule that forwards matching requests to a Service. */
const to = (service: string, ...matches: NonNullable<Rule['matches']>): Rule => ({
  matches,
  backendRefs: [backend(service)],
});

function secret(id: string, { certPem, keyPem }: { readonly certPem: string; readonly keyPem: string }) {
  const data = { 'tls.crt': btoa(certPem), 'tls.key': btoa(keyPem) };
  return { apiVersion: 'v1', kind: 'Secret', metadata: metadataOf(id), type: 'kubernetes.io/tls', data } as const;
}

const CLASS: Manifest = {
  kind: 'GatewayClass',
  metadata: { name: 'flotilla' },
  spec: { controllerName: OPTIONS.controllerName },
};
const SURROUNDINGS = ['infra', 'shop', 'blog'].flatMap((namespace): Manifest[] => [
  { kind: 'Namespace', metadata: { name: namespace, labels: { team: namespace } } },
  ...['a', 'b', 'c'].map(
    (name): Manifest => ({ kind: 'Service', metadata: { name, namespace }, spec: { ports: [{ port: 80 }] } }),
  ),
]);

export interface TranslatedGateways extends Translation {
  /** Throws if the resources are invalid. */
  config(): Config;
  /** The status of each object by `KIND NAME`. By default, all resources are accepted. */
  statuses(outcome?: Partial<Outcome>, now?: string): Record<string, object | undefined>;
}

/** Adds the class `flotilla`, and the namespaces `infra`, `shop` and `blog` with the Services `a`, `b` and `c`. */
const translate = (...manifests: Manifest[]): TranslatedGateways => translateWith({}, ...manifests);

/** Like a new leader, imports from the statuses the hosts that have none of the stored `owners`. */
function translateWith(
  { owners = [], ...options }: Partial<TranslatorOptions> & { readonly owners?: HostOwners },
  ...manifests: Manifest[]
): TranslatedGateways {
  const objects = objectsOf([CLASS, ...SURROUNDINGS, ...manifests]);
  const known = withStatusOwners(owners, objects, OPTIONS.controllerName);
  const translation = translateGateways(objects, { ...OPTIONS, ...options }, known);
  const requests = translation.resources.filter(({ kind }) => kind === 'address');
  const addresses = Object.fromEntries(requests.map(({ name }, at) => [name, `127.0.0.${at + 1}`]));
  return {
    ...translation,
    config: () => configOf(translation.resources, addresses),
    statuses(outcome = {}, now = '2026-01-02T00:00:00Z') {
      const updates = translation.updates({ addresses, rejected: [], ...outcome }, now);
      return Object.fromEntries(updates.map(({ kind, object, status }) => [`${kind} ${object.metadata.name}`, status]));
    },
  };
}

function configOf(resources: readonly Resource[], addresses: Outcome['addresses']): Config {
  const routes = resources
    .filter((resource) => resource.kind === 'route')
    .sort((a, b) => byCodeUnit(a.value.order, b.value.order) || byCodeUnit(a.name, b.name));
  const items = (wanted: Resource['kind']) =>
    resources.filter(({ kind }) => kind === wanted).map(({ name, value }) => ({ name, ...(value as object) }));
  const listeners = resources
    .filter((resource) => resource.kind === 'listener')
    .map(({ name, value }) => ({
      ...value,
      name,
      addresses: value.addresses?.map((address) => addresses[address]),
      routes: routes.filter((it) => it.value.listener === name).map((it) => it.value.route),
    }));
  if (listeners.flatMap((listener) => listener.routes).length < routes.length)
    throw new Error('a route has no listener');
  const result = validateConfig({
    listeners,
    pools: items('pool'),
    certificates: items('certificate'),
    secrets: items('secret'),
  });
  if (!result.ok) throw new Error(`the translation is invalid: ${JSON.stringify(result.errors)}`);
  return result.config;
}

export const gatewayApi = { gateway, route, backend, to, secret, translate, translateWith };
