/**
 * Roles from earlier releases lack some kinds, which must not stop the others. But if traffic already depends on such a
 * kind, a new leader has to wait for it as for any other, because translating without it would end that traffic.
 */
import { resourceName } from '@flotilla/controlplane/provider';
import { deniedMessage } from './gateway/backend-tls.ts';
import type { Condition, Gateway, GatewayClass, Route, Rule } from './gateway/types.ts';
import type { IngressClass } from './ingress/types.ts';
import { COLLECTIONS } from './kinds.ts';
import type { Kind, KubernetesObject, Objects, TranslatorOptions } from './translator.ts';

export class KindNeeded extends Error {
  constructor(kind: Kind) {
    super(`${deniedMessage(COLLECTIONS[kind].plural)} They are in use, so only endpoints are updated until then.`);
  }
}

/** Throws KindNeeded. A mere reference does not count as a use, or any tenant could stop the translation. */
export function requireOwnKinds(objects: Objects, options: TranslatorOptions): void {
  if (!options.inherited?.size) return;
  if (objects.isDenied?.('RouteFilter') && usesFilters(objects, options)) throw new KindNeeded('RouteFilter');
  if (objects.isDenied?.('ListenerSettings') && usesSettings(objects, options))
    throw new KindNeeded('ListenerSettings');
}

const isTrue = (type: string, { metadata }: KubernetesObject, conditions: readonly Condition[] = []): boolean =>
  conditions.some((it) => it.type === type && it.status === 'True' && it.observedGeneration === metadata.generation);

const hasFilter = ({ filters = [], backendRefs = [] }: Pick<Rule, 'filters' | 'backendRefs'>): boolean =>
  filters.some(({ extensionRef }) => extensionRef?.kind === 'RouteFilter') || backendRefs.some(hasFilter);

function usesFilters(objects: Objects, options: TranslatorOptions): boolean {
  return [...objects.list<Route>('HTTPRoute'), ...objects.list<Route>('GRPCRoute')].some(
    (route) =>
      route.spec.rules?.some(hasFilter) &&
      route.status?.parents?.some(
        ({ controllerName, conditions }) =>
          controllerName === options.controllerName &&
          isTrue('Accepted', route, conditions) &&
          isTrue('ResolvedRefs', route, conditions) &&
          !isTrue('PartiallyInvalid', route, conditions),
      ),
  );
}

function usesSettings(objects: Objects, { controllerName, inherited }: TranslatorOptions): boolean {
  const isServed = ({ metadata }: IngressClass): boolean =>
    inherited?.has(resourceName('ingress', metadata.name, 'http')) === true;
  const ingressClasses = objects.list<IngressClass>('IngressClass');
  if (ingressClasses.some((it) => it.spec?.parameters?.kind === 'ListenerSettings' && isServed(it))) return true;
  return objects.list<Gateway>('Gateway').some((gateway) => {
    const ofClass = objects.get<GatewayClass>('GatewayClass', undefined, gateway.spec.gatewayClassName)?.spec;
    return (
      ofClass?.controllerName === controllerName &&
      (ofClass.parametersRef ?? gateway.spec.infrastructure?.parametersRef) !== undefined &&
      isTrue('Accepted', gateway, gateway.status?.conditions)
    );
  });
}
