/**
 * Keeps the endpoints of existing pools current while a new leader cannot translate, so that deployments cause no outage.
 * A pool follows the port in its name. If a long name has lost that part, the port numbers of its endpoints decide.
 */
import { type Endpoint, type ReadonlyState, type Resource, resourceName } from '@flotilla/controlplane/provider';
import { targetsOf } from './services/backend.ts';
import { endpointsOf, type IndexedObjects } from './services/endpoints.ts';
import type { Service } from './services/types.ts';
import type { InheritedPool, TranslatorOptions } from './translator.ts';

const portOf = ({ address }: Endpoint): number => Number(address.slice(address.lastIndexOf(':') + 1));

export function inheritedPoolsOf({ submissions }: ReadonlyState): InheritedPool[] {
  return [...submissions.entries()].flatMap(([, { kind, name, claims }]) =>
    (kind === 'endpoints' ? claims : []).flatMap(({ object, value }) => {
      const [, namespace = '', service] = /^Service ([^/]+)\/(.+)$/.exec(object) ?? [];
      if (service === undefined || !Array.isArray(value)) return [];
      return { name, namespace, service, ports: new Set((value as Endpoint[]).map(portOf)) };
    }),
  );
}

export function inheritedEndpoints(objects: IndexedObjects, options: TranslatorOptions): Resource[] {
  return (options.inheritedPools ?? []).flatMap(({ name, namespace, service, ports }): Resource | [] => {
    const found = objects.get<Service>('Service', namespace, service);
    if (found?.spec?.type === 'ExternalName') return [];
    const targets = found !== undefined && targetsOf(found, options) === 'node-ports' ? 'node-ports' : 'pods';
    const all = found?.spec?.ports ?? [];
    // The hash at the end of the name also covers a variant, which is unknown here.
    const named = all.filter(({ port, protocol = 'TCP' }) =>
      name.startsWith(resourceName(namespace, service, port, protocol).replace(/[^-]+$/, '')),
    );
    const candidates = (named.length > 0 ? named : all).map(({ name: portName = '' }) => {
      const endpoints = endpointsOf({ pool: name, namespace, service, portName, targets }, objects, options);
      return named.length === 1 ? endpoints : endpoints.filter((endpoint) => ports.has(portOf(endpoint)));
    });
    const value = candidates.find(({ length }) => length > 0) ?? [];
    return { kind: 'endpoints', name, object: `Service ${namespace}/${service}`, value };
  });
}
