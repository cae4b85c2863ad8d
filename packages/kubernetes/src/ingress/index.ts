/** Translates IngressClasses and Ingresses, and reports their addresses and problems. */
import type { Outcome } from '@flotilla/controlplane/provider';
import type { KubernetesObject, ObjectUpdate, Translator } from '../translator.ts';
import { Refusal } from './annotations.ts';
import { translateWithSettings } from './class-settings.ts';
import { namesOf } from './hosts.ts';
import { labelOf, Output } from './output.ts';
import { retainHosts, scopeOf } from './owners.ts';
import { settingsOf } from './settings.ts';
import type { Ingress, IngressClass } from './types.ts';

const CLASS_ANNOTATION = 'kubernetes.io/ingress.class';
const DEFAULT_ANNOTATION = 'ingressclass.kubernetes.io/is-default-class';

export const translateIngresses: Translator = (objects, options, owners = []) => {
  const output = new Output(objects, options);
  const allClasses = oldestFirst(objects.list<IngressClass>('IngressClass'));
  // Of several default classes, the API server also chooses the newest.
  const defaultClass = allClasses.findLast(({ metadata }) => metadata.annotations?.[DEFAULT_ANNOTATION] === 'true');
  const byClass = Map.groupBy(
    oldestFirst(objects.list<Ingress>('Ingress')),
    ({ spec, metadata }) =>
      spec?.ingressClassName ?? metadata.annotations?.[CLASS_ANNOTATION] ?? defaultClass?.metadata.name,
  );
  const classes = allClasses
    .filter(({ spec }) => spec?.controller === options.controllerName)
    .map((ingressClass) => {
      const ingresses = byClass.get(ingressClass.metadata.name) ?? [];
      byClass.delete(ingressClass.metadata.name);
      return { ingressClass, ingresses, ...translateWithSettings(ingressClass, ingresses, output, owners) };
    });
  const closed = classes
    .filter((it) => it.isClosed)
    .map((it) => [it.ingressClass.metadata.name, it.ingresses] as const);
  const retained = retainHosts(owners, output.owners, [...byClass, ...closed]);
  const foreign = allClasses
    .filter(({ metadata }) => byClass.has(metadata.name))
    .map((it) => scopeOf(it.metadata.name));
  const orphaned = retained.filter(
    ({ scope }) => !foreign.includes(scope) && !output.resources.has(`listener ${scope}`),
  );
  const orphanedHosts = new Set(orphaned.map(({ namespace, host }) => `${namespace} ${host}`));
  const isOrphan = (ingress: Ingress): boolean =>
    namesOf(ingress).some((host) => orphanedHosts.has(`${ingress.metadata.namespace} ${host}`));

  function updates({ addresses, rejected, releasedIps = [] }: Outcome): ObjectUpdate[] {
    const rejections = Map.groupBy(rejected, ({ object }) => object);
    const warningsOf = (object: KubernetesObject, label: string) => [
      ...output.warningsOf(object),
      ...(rejections.get(label) ?? []).map(({ kind, reason }) => ({
        reason: 'Rejected',
        message: `Flotilla rejected a resource of the kind ${kind}: ${reason}`,
      })),
    ];
    const own = classes.flatMap(({ ingressClass, ingresses, address, servedIngresses, isClosed }): ObjectUpdate[] => {
      const ip = addresses[address];
      const isPublished = (it: Ingress): boolean => servedIngresses.has(it) || (!isClosed && needsAddress(it, output));
      const warnings = warningsOf(ingressClass, `IngressClass ${ingressClass.metadata.name}`);
      return [
        { kind: 'IngressClass', object: ingressClass, warnings },
        ...ingresses.map((object) => ({
          kind: 'Ingress' as const,
          object,
          status: { loadBalancer: ip !== undefined && isPublished(object) ? { ingress: [{ ip }] } : {} },
          // The routes that reserve the hosts of a closed class are always rejected.
          warnings: isClosed ? output.warningsOf(object) : warningsOf(object, labelOf(object)),
        })),
      ];
    });
    // An Ingress that has moved to another controller or lost its class must not keep advertising our address.
    const ips = new Set(classes.flatMap(({ address }) => addresses[address] ?? []));
    const moved = [...byClass.values()].flat().flatMap((object): ObjectUpdate[] => {
      const listed = object.status?.loadBalancer?.ingress ?? [];
      const isOurs = (ip: string): boolean => ips.has(ip) || (releasedIps.includes(ip) && isOrphan(object));
      const isStale = listed.length > 0 && listed.every(({ ip = '' }) => isOurs(ip));
      return isStale ? [{ kind: 'Ingress', object, status: { loadBalancer: {} } }] : [];
    });
    return [...own, ...moved];
  }

  return {
    resources: [...output.resources.values()],
    endpointSources: [...output.endpointSources.values()],
    owners: [...output.owners, ...retained],
    updates,
  };
};

/**
 * Whether an Ingress without a served path gets the address. Without one, external-dns deletes its records, which
 * outlasts the cause in DNS caches, and Argo CD does not start the next wave, which may have the missing Service.
 */
function needsAddress(ingress: Ingress, output: Output): boolean {
  if (output.warningsOf(ingress).some(({ reason }) => reason === 'HostConflict')) return false;
  return (ingress.status?.loadBalancer?.ingress ?? []).length > 0 || !(settingsOf(ingress).handling instanceof Refusal);
}

function oldestFirst<T extends KubernetesObject>(objects: readonly T[]): T[] {
  const keyed = objects.map((object) => {
    const { creationTimestamp, namespace, name } = object.metadata;
    return { object, key: `${creationTimestamp} ${namespace} ${name}` };
  });
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ object }) => object);
}
