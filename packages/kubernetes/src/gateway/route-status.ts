/** Computes the statuses of routes. The entries of other controllers stay unchanged, and in their positions. */
import type { HostOwners } from '../host-owners.ts';
import { forwardedName } from '../listener-settings/apply.ts';
import type { Objects, ObjectUpdate } from '../translator.ts';
import type { Binding, Parent } from './attachment.ts';
import { isTrustedSolver } from './challenges.ts';
import { scopeOf, SHARING_ANNOTATION } from './claims.ts';
import { conditionsOf, type UndatedCondition, holds, type StatusContext } from './conditions.ts';
import { poolsOf, type RouteResource } from './routes.ts';
import type { Rules } from './rules.ts';
import {
  type Gateway,
  keyOf,
  namespaceOf,
  type ParentReference,
  type ParentStatus,
  type Route,
  type RouteKind,
} from './types.ts';

/** What has become of one parentRef. */
export interface Attachment {
  readonly parent: Parent;
  readonly rules: Rules;
  readonly granted: readonly Binding[];
  readonly resources: readonly RouteResource[];
}

type RouteContext = StatusContext & {
  readonly objects: Objects;
  /** By route, the host names that it had before it lost their listeners. */
  readonly retainedBy: ReadonlyMap<string, HostOwners>;
};

/** Returns nothing for a route that neither has nor needs an entry of ours. */
export function routeUpdate(
  { kind, route }: { readonly kind: RouteKind; readonly route: Route },
  attachments: readonly Attachment[],
  controllerName: string,
  context: RouteContext,
): ObjectUpdate[] {
  const previous = route.status?.parents ?? [];
  const isOurs = (entry: ParentStatus): boolean => entry.controllerName === controllerName;
  if (attachments.length === 0 && !previous.some(isOurs)) return [];
  const retainedOn = (reference: ParentReference): string[] => {
    const owners = context.retainedBy.get(`${kind} ${keyOf(route)}`) ?? [];
    return [...new Set(owners.filter(({ scope }) => scope === scopeOf(route, reference)).map(({ host }) => host))];
  };
  const own = new Map<string, ParentStatus>();
  for (const attachment of attachments) {
    const parentRef = attachment.parent.reference;
    const key = referenceKey(parentRef);
    const before = previous.find((entry) => isOurs(entry) && referenceKey(entry.parentRef) === key)?.conditions;
    const conditions = conditionsOf(findingsOf(attachment, retainedOn(parentRef), context), route, before, context.now);
    own.set(key, { parentRef, controllerName, conditions });
  }
  const kept = previous.flatMap((entry) =>
    isOurs(entry)
      ? (own.get(referenceKey(entry.parentRef)) ?? orphaned(route, entry, retainedOn(entry.parentRef), context))
      : entry,
  );
  return [{ kind, object: route, status: { parents: [...new Set([...kept, ...own.values()])] } }];
}

/** Keeps a route's entry while its Gateway or the class is missing, since either may return. */
function orphaned(
  route: Route,
  entry: ParentStatus,
  retained: readonly string[],
  { objects, now }: RouteContext,
): ParentStatus[] {
  const { parentRef, conditions } = entry;
  const gateway = objects.get<Gateway>('Gateway', parentRef.namespace ?? namespaceOf(route), parentRef.name);
  const gatewayClass = gateway && objects.get('GatewayClass', undefined, gateway.spec.gatewayClassName);
  const isWanted = (route.spec.parentRefs ?? []).some((it) => referenceKey(it) === referenceKey(parentRef));
  if (gatewayClass !== undefined || !isWanted) return [];
  const message = `The Gateway or its class does not exist.${recordOf(retained)}`;
  const finding = holds('Accepted', { reason: 'NoMatchingParent', message });
  return [{ ...entry, conditions: conditionsOf([finding], route, conditions, now) }];
}

/** Ends the message of a route's Accepted condition. A new leader parses it for hosts that have no stored owner. */
const hostsMessage = (hosts: readonly string[]): string => `Host names: ${hosts.join(', ')}`;

const recordOf = (hosts: readonly string[]): string => (hosts.length === 0 ? '' : ` ${hostsMessage(hosts)}`);

const referenceKey = ({ namespace, name, sectionName, port }: ParentReference): string =>
  [namespace, name, sectionName, port].join('/');

function findingsOf(
  { parent, rules, granted, resources }: Attachment,
  retained: readonly string[],
  { rejection }: StatusContext,
): UndatedCondition[] {
  const resolved = holds('ResolvedRefs', rules.unresolved);
  const record = recordOf(retained);
  if (parent.problem !== null) {
    const message = parent.problem.message + record;
    return [holds('Accepted', { ...parent.problem, message }), resolved];
  }
  const hostsOf = (bindings: readonly Binding[]): string[] => [...new Set(bindings.map(({ host }) => host))];
  const taken = hostsOf(parent.bindings.filter((binding) => !granted.includes(binding)));
  const conflict = `another namespace uses ${taken.join(', ')} on this Gateway; use other host names, or ask for the annotation ${SHARING_ANNOTATION} on the Gateway`;
  if (granted.length === 0)
    return [holds('Accepted', { reason: 'HostnameConflict', message: `Not served: ${conflict}.${record}` }), resolved];

  // If the listener is rejected, so are its routes. The status of the Gateway reports that.
  const rejected = resources
    .filter(({ value }) => rejection({ kind: 'listener', name: value.listener }) === undefined)
    .flatMap((resource) => {
      const reason = rejection(resource);
      if (reason === undefined) return [];
      return poolsOf(resource).flatMap((name) => rejection({ kind: 'pool', name }) ?? [])[0] ?? reason;
    });
  const ofCopies = resources
    .filter((resource) => rejection(resource) === undefined)
    .flatMap(({ kind, name }) => rejection({ kind, name: forwardedName(name) }) ?? []);
  const conflicts = taken.length > 0 ? [conflict] : [];
  const problems = [...new Set([...rules.invalid, ...rejected, ...ofCopies, ...conflicts])].join('. ');
  const detached = retained.length === 0 ? '' : `No longer served: ${retained.join(', ')}. `;
  // A new leader would make the solver the owner of any host names that its status lists.
  const hosts = isTrustedSolver(parent)
    ? 'An ACME challenge claims no host name.'
    : detached + hostsMessage([...hostsOf(granted), ...retained]);
  const reason = 'UnsupportedValue';
  // An invalid route keeps its host names, so that a mistake does not hand them to another namespace.
  if (!rules.hasValidRule || (rejected.length > 0 && rejected.length === resources.length))
    return [holds('Accepted', { reason, message: `Not served: ${problems}. ${hosts}` }), resolved];
  const findings = [holds('Accepted', null, [...rules.differences, hosts].join(' ')), resolved];
  if (problems === '') return findings;
  return [...findings, { type: 'PartiallyInvalid', status: 'True', reason, message: `Dropped Rule(s): ${problems}.` }];
}
