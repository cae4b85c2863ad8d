/** Translates Gateway API objects into resources and statuses. */
import type { Resource } from '@flotilla/controlplane/provider';
import { ownerKey } from '../host-owners.ts';
import { withSettings } from '../listener-settings/apply.ts';
import type { Translator } from '../translator.ts';
import { type Parent, parentsOf } from './attachment.ts';
import { deniedMessage } from './backend-tls.ts';
import { claimHosts, type Claims, retainHosts } from './claims.ts';
import { classUpdate, gatewayUpdate } from './gateway-status.ts';
import type { StatusContext } from './conditions.ts';
import { type CheckedGateway, checkGateways } from './gateways.ts';
import { ANY_HOST } from './hosts.ts';
import { isHttp, type Listener, listenerResources } from './listeners.ts';
import { policyUpdates } from './policy-status.ts';
import { References } from './references.ts';
import { type Attachment, routeUpdate } from './route-status.ts';
import { closingResource, poolsOf, routeResources } from './routes.ts';
import { type Rules, translateRules } from './rules.ts';
import { type GatewayClass, keyOf, namespaceOf, type Route, ROUTE_KINDS } from './types.ts';

const POLICIES_DENIED = {
  reason: 'PermissionMissing',
  message: `${deniedMessage('backendtlspolicies')} Until then, new backends are refused, and new policies have no effect.`,
};

export const translateGateways: Translator = (objects, options, owners = []) => {
  const { controllerName } = options;
  const classes = objects.list<GatewayClass>('GatewayClass').filter((it) => it.spec.controllerName === controllerName);
  const references = new References(objects, options);
  const gateways = checkGateways(objects, classes, references);
  const routes = ROUTE_KINDS.flatMap((kind) => objects.list<Route>(kind).map((route) => ({ kind, route })));
  const parents = Map.groupBy(
    routes.flatMap(({ kind, route }) => parentsOf(kind, route, gateways, objects)).sort(byAge),
    ({ gateway }) => gateway,
  );
  const rulesOf = (parent: Parent, passesThrough: boolean): Rules => {
    const { kind, route, gateway } = parent;
    const user = { kind, namespace: namespaceOf(route), gateway: gateway.object, passesThrough };
    return translateRules(parent, user, references);
  };
  const warnings = objects.isDenied?.('BackendTLSPolicy') ? [POLICIES_DENIED] : [];
  const held = new Set(owners.map(ownerKey));
  const served = [...gateways.values()].map((gateway) => {
    const own = parents.get(gateway) ?? [];
    const claims = claimHosts(gateway, own, held);
    return { claims, ...serveGateway(gateway, own, rulesOf, claims) };
  });
  const retained = retainHosts(
    owners,
    served.map(({ claims }) => claims),
    routes,
  );

  // Gateways can share a certificate, and two parentRefs can select the same listener.
  const unique = new Map<string, Resource>();
  for (const { resources } of served) for (const it of resources) unique.set(`${it.kind} ${it.name}`, it);
  const pools = references.pools(new Set(unique.values().flatMap((it) => (it.kind === 'route' ? poolsOf(it) : []))));
  return {
    resources: [...pools.resources, ...references.filters.secrets([...unique.values()]), ...unique.values()],
    endpointSources: pools.endpointSources,
    owners: [...served.flatMap(({ claims }) => claims.granted), ...retained],
    updates({ rejected, addresses }, now) {
      const reasons = new Map(rejected.map(({ kind, name, reason }) => [`${kind} ${name}`, reason]));
      const context: StatusContext = { now, addresses, rejection: ({ kind, name }) => reasons.get(`${kind} ${name}`) };
      const retainedBy = Map.groupBy(retained, ({ object }) => object);
      const byRoute = Map.groupBy(
        served.flatMap(({ attachments }) => attachments),
        ({ parent }) => parent.route,
      );
      return [
        ...classes.map((object) => classUpdate(object, objects, now)),
        ...served.map(({ gateway, attachments }) => ({
          ...gatewayUpdate(gateway, routeCounter(attachments), context),
          warnings,
        })),
        ...routes.flatMap((it) =>
          routeUpdate(it, byRoute.get(it.route) ?? [], controllerName, { ...context, objects, retainedBy }),
        ),
        ...references.filters.updates(context),
        ...policyUpdates(references.policies, { ...context, objects, controllerName, users: references.users }),
      ];
    },
  };
};

function byAge({ route: a }: Parent, { route: b }: Parent): number {
  const [first, second] = [a.metadata.creationTimestamp, b.metadata.creationTimestamp];
  if (first !== second) return first < second ? -1 : 1;
  return a === b ? 0 : keyOf(a) < keyOf(b) ? -1 : 1;
}

function serveGateway(
  gateway: CheckedGateway,
  parents: readonly Parent[],
  rulesOf: (parent: Parent, passesThrough: boolean) => Rules,
  { refused, closed }: Claims,
): { gateway: CheckedGateway; attachments: Attachment[]; resources: Resource[] } {
  const { object, addresses, listeners } = gateway;
  const attachments = parents.map((parent) => {
    // A TLSRoute can be on listeners of both modes. Its status then describes the one that terminates TLS.
    const terminates =
      parent.kind !== 'TLSRoute' || parent.bindings.some(({ listener }) => listener.protocol !== 'tls');
    const rules = rulesOf(parent, !terminates);
    const rulesOn = ({ protocol }: Listener): Rules =>
      terminates && protocol === 'tls' ? rulesOf(parent, true) : rules;
    const granted = parent.bindings.filter((binding) => !refused.has(binding));
    const usable = granted.filter(({ listener }) => listener.isUsable);
    return {
      parent,
      rules,
      granted,
      resources: usable.flatMap((binding) => routeResources(parent, binding, rulesOn(binding.listener))),
    };
  });
  if (gateway.notAccepted !== null) return { gateway, attachments, resources: [...addresses] };

  const isOnServedPort = ({ resource, protocol }: Listener): boolean =>
    listeners.some((other) => other.isUsable && other.resource === resource && other.protocol === protocol);
  const open = listeners.filter(isOnServedPort);
  // Each listener keeps its host names even if it is not served, and each HTTP port ends with a 404 response.
  const ends = open.map((listener) => ({ listener, host: listener.host }));
  const lastResorts = open
    .filter((listener) => isLastResort(listener, open))
    .map((listener) => closingResource(gateway, { listener: { ...listener, host: ANY_HOST }, host: ANY_HOST }));
  const names = addresses.map(({ name }) => name);
  const resources = [
    ...addresses,
    ...listenerResources(object, listeners, names),
    ...[...ends, ...closed.filter(({ listener }) => listener.isUsable)].map((it) => closingResource(gateway, it)),
    ...lastResorts,
    ...attachments.flatMap((attachment) => attachment.resources),
  ];
  // Host names without an HTTPS listener stay with their HTTP listener, whatever scheme a proxy reports.
  const applied = withSettings(resources, gateway.settings, (route) => !lastResorts.includes(route));
  return { gateway, attachments, resources: applied };
}

/** Whether this is the first listener of an HTTP port on which no listener accepts all host names. */
function isLastResort(listener: Listener, all: readonly Listener[]): boolean {
  const samePort = all.filter(({ resource }) => resource === listener.resource);
  return isHttp(listener.protocol) && samePort[0] === listener && samePort.every(({ host }) => host !== ANY_HOST);
}

/** Only accepted routes count as attached, but they do so even if their listener is not served. */
function routeCounter(attachments: readonly Attachment[]): (listener: Listener) => number {
  const pairs = attachments.flatMap(({ parent, rules, granted }) =>
    rules.hasValidRule ? granted.map(({ listener }) => ({ listener, route: parent.route })) : [],
  );
  const byListener = Map.groupBy(pairs, ({ listener }) => listener);
  return (listener) => new Set(byListener.get(listener)?.map(({ route }) => route)).size;
}
