/** Translates Ingress manifests to a validated configuration, for tests. */
import type { Resource } from '@flotilla/controlplane/provider';
import { byCodeUnit } from '@flotilla/controlplane/testing';
import type { Config } from '@flotilla/shared';
import { validateConfig } from '@flotilla/shared/schema';
import { type Manifest, objectsOf } from './objects.ts';
import type { HostOwners } from '../host-owners.ts';
import type { Translation, TranslatorOptions } from '../translator.ts';
import { translateIngresses } from '../ingress/index.ts';

export type { Manifest } from './objects.ts';

const OPTIONS = { controllerName: 'flotilla.dev/controller', isDefault: false, targets: 'pods' } as const;

export interface IngressOptions {
  readonly namespace?: string;
  /** Names without a prefix get that of ingress-nginx. */
  readonly annotations?: Readonly<Record<string, string>>;
  readonly spec?: object;
}

/** Each rule is `HOST PATH TYPE SERVICE`. The host `-` is left out, and the type `Other` is ImplementationSpecific. */
export function ingressManifest(name: string, rules: readonly string[], options: IngressOptions = {}): Manifest {
  const annotations = Object.entries(options.annotations ?? {}).map(([key, value]): [string, string] => [
    key.includes('/') ? key : `nginx.ingress.kubernetes.io/${key}`,
    value,
  ]);
  const parsed = rules.map((rule) => {
    const [host, path = '/', type = 'Prefix', service = 'a'] = rule.split(' ');
    const pathType = type === 'Other' ? 'ImplementationSpecific' : type;
    const backend = { service: { name: service, port: { number: 80 } } };
    return { ...(host === '-' ? {} : { host }), http: { paths: [{ path, pathType, backend }] } };
  });
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { name, namespace: options.namespace ?? 'shop', annotations: Object.fromEntries(annotations) },
    spec: { ingressClassName: 'flotilla', rules: parsed, ...options.spec },
  };
}

export function classManifest(
  annotations: object = {},
  name = 'flotilla',
  controller: string = OPTIONS.controllerName,
): Manifest {
  return { kind: 'IngressClass', metadata: { name, annotations: { ...annotations } }, spec: { controller } };
}

export function secretManifest(name: string, data: Readonly<Record<string, string>>, namespace = 'shop'): Manifest {
  const encoded = Object.entries(data).map(([key, value]) => [key, Buffer.from(value).toString('base64')]);
  const type = 'tls.crt' in data ? 'kubernetes.io/tls' : 'Opaque';
  return { apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace }, type, data: Object.fromEntries(encoded) };
}

const SERVICES = ['shop', 'blog'].flatMap((namespace) =>
  ['a', 'b', 'auth'].map(
    (name): Manifest => ({
      kind: 'Service',
      metadata: { name, namespace },
      spec: { ports: [{ name: 'web', port: 80 }] },
    }),
  ),
);

export interface TranslatedIngresses extends Translation {
  readonly config: Config;
  /** Each is `NAME REASON: MESSAGE`. */
  readonly warnings: readonly string[];
}

/** Adds the Services `a`, `b` and `auth` of the namespaces `shop` and `blog`, and a class unless there is one. */
export function translateIngressManifests(
  manifests: readonly Manifest[],
  owners?: HostOwners,
  options: Partial<TranslatorOptions> = {},
): TranslatedIngresses {
  const classes = manifests.some(({ kind }) => kind === 'IngressClass') ? [] : [classManifest()];
  const translation = translateIngresses(
    objectsOf([...SERVICES, ...classes, ...manifests]),
    { ...OPTIONS, ...options },
    owners,
  );
  const warnings = translation
    .updates({ addresses: {}, rejected: [] }, '')
    .flatMap(({ object, warnings: list = [] }) =>
      list.map(({ reason, message }) => `${object.metadata.name} ${reason}: ${message}`),
    );
  return { ...translation, config: configOf(translation.resources), warnings };
}

function configOf(resources: readonly Resource[]): Config {
  const items = (kind: Resource['kind']) =>
    resources.filter((resource) => resource.kind === kind).map(({ name, value }) => ({ name, ...(value as object) }));
  const routes = resources
    .filter((resource) => resource.kind === 'route')
    .sort((a, b) => byCodeUnit(a.value.order, b.value.order) || byCodeUnit(a.name, b.name));
  const result = validateConfig({
    listeners: items('listener').map((listener, at) => ({
      ...listener,
      addresses: [`127.0.0.${at + 1}`],
      routes: routes.filter(({ value }) => value.listener === listener.name).map(({ value }) => value.route),
    })),
    pools: items('pool'),
    certificates: items('certificate'),
    secrets: items('secret'),
  });
  if (!result.ok) throw new Error(`the translation is invalid: ${JSON.stringify(result.errors)}`);
  return result.config;
}
