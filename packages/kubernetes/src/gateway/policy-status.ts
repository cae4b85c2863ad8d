/** Computes the statuses of BackendTLSPolicies. Their ancestors are the Gateways whose routes use a target. */
import type { Service } from '../services/types.ts';
import type { Objects, ObjectUpdate } from '../translator.ts';
import { type BackendTlsPolicies, type CheckedPolicy, serviceTargets } from './backend-tls.ts';
import { conditionsOf, type UndatedCondition, holds, type StatusContext } from './conditions.ts';
import { type AncestorStatus, type Gateway, GROUP, keyOf, namespaceOf, type Problem } from './types.ts';

/** The limit of the CustomResourceDefinition. */
const ANCESTORS_MAX_COUNT = 16;

export interface PolicyContext extends StatusContext {
  readonly objects: Objects;
  readonly controllerName: string;
  /** The Gateways that use each Service, by its `namespace/name`. */
  readonly users: ReadonlyMap<string, ReadonlySet<Gateway>>;
}

export function policyUpdates(policies: BackendTlsPolicies, context: PolicyContext): ObjectUpdate[] {
  const { controllerName, users, now } = context;
  const isOurs = (entry: AncestorStatus): boolean => entry.controllerName === controllerName;
  const idOf = ({ ancestorRef }: AncestorStatus): string => `${ancestorRef.namespace}/${ancestorRef.name}`;
  return policies.all.flatMap((policy): ObjectUpdate[] => {
    const { object } = policy;
    const previous = object.status?.ancestors ?? [];
    const findings = findingsOf(policy, policies, context);
    const own = new Map<string, AncestorStatus>();
    for (const { name } of serviceTargets(object))
      for (const gateway of users.get(`${namespaceOf(object)}/${name}`) ?? []) {
        const before = previous.find((entry) => isOurs(entry) && idOf(entry) === keyOf(gateway))?.conditions;
        own.set(keyOf(gateway), {
          ancestorRef: { group: GROUP, kind: 'Gateway', namespace: namespaceOf(gateway), name: gateway.metadata.name },
          controllerName,
          conditions: conditionsOf(findings, object, before, now),
        });
      }
    if (own.size === 0 && !previous.some(isOurs)) return [];
    const kept = previous.flatMap((entry) => (isOurs(entry) ? (own.get(idOf(entry)) ?? []) : entry));
    const ancestors = [...new Set([...kept, ...own.values()])].slice(0, ANCESTORS_MAX_COUNT);
    return [{ kind: 'BackendTLSPolicy', object, status: { ancestors } }];
  });
}

function findingsOf(policy: CheckedPolicy, policies: BackendTlsPolicies, context: PolicyContext): UndatedCondition[] {
  const namespace = namespaceOf(policy.object);
  const targetProblems = serviceTargets(policy.object).flatMap(({ name, sectionName }): Problem[] => {
    const winner = policies.winner(`${namespace}/${name}`, sectionName) ?? policy;
    if (winner !== policy)
      return [{ reason: 'Conflicted', message: `${keyOf(winner.object)} has the same target, and takes precedence.` }];
    const service = context.objects.get<Service>('Service', namespace, name);
    if (
      service !== undefined &&
      (sectionName === undefined || service.spec?.ports?.some((it) => it.name === sectionName))
    )
      return [];
    const missing = service === undefined ? 'does not exist' : `has no port with the name ${sectionName}`;
    return [{ reason: 'TargetNotFound', message: `Service ${namespace}/${name} ${missing}.` }];
  });
  const rejections = policy.resources
    .flatMap((resource) => context.rejection(resource) ?? [])
    .map((reason) => ({ reason: 'Invalid', message: `Flotilla rejected the CA certificates: ${reason}` }));
  const notAccepted = targetProblems[0] ?? policy.notAccepted ?? rejections[0] ?? null;
  return [holds('Accepted', notAccepted), holds('ResolvedRefs', policy.unresolved)];
}
