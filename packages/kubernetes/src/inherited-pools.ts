/**
 * Keeps the endpoints of existing pools current while a new leader cannot translate, so that deployments cause no outage.
 * A pool's name does not reveal its port, so the pool follows those endpoints of its Service that have its port numbers.
 */
import type { Endpoint, ReadonlyState, Resource } from '@flotilla/controlplane/provider';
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
    const spec = objects.get<Service>('Service', namespace, service)?.spec;
    if (spec?.type === 'ExternalName') return [];
    const candidates = (spec?.ports ?? []).map(({ name: portName = '', nodePort = 0 }) => {
      const targets = ports.has(nodePort) ? 'node-ports' : 'pods';
      const endpoints = endpointsOf({ pool: name, namespace, service, portName, targets }, objects, options);
      return endpoints.filter((endpoint) => ports.has(portOf(endpoint)));
    });
    const value = candidates.find(({ length }) => length > 0) ?? [];
    return { kind: 'endpoints', name, object: `Service ${namespace}/${service}`, value };
  });
}
