/** Computes the statuses of GatewayClasses and Gateways. */
import type { Objects, ObjectUpdate } from '../translator.ts';
import { conditionsOf, type UndatedCondition, holds, type StatusContext } from './conditions.ts';
import { type CheckedGateway, classProblem } from './gateways.ts';
import type { Listener } from './listeners.ts';
import { SUPPORTED_FEATURES } from './supported-features.ts';
import { type Condition, type GatewayClass, GROUP, type Problem } from './types.ts';

export function classUpdate(object: GatewayClass, objects: Objects, now: string): ObjectUpdate {
  const previous = object.status?.conditions;
  const own = conditionsOf([holds('Accepted', classProblem(object, objects))], object, previous, now);
  const status = { ...object.status, conditions: withOthers(own, previous), supportedFeatures: SUPPORTED_FEATURES };
  return { kind: 'GatewayClass', object, status };
}

/** Keeps the conditions that other controllers have added. */
function withOthers(own: readonly Condition[], previous: readonly Condition[] = []): Condition[] {
  const kept = previous.map((condition) => own.find(({ type }) => type === condition.type) ?? condition);
  return [...kept, ...own.filter((condition) => !kept.includes(condition))];
}

export function gatewayUpdate(
  gateway: CheckedGateway,
  attachedRoutes: (listener: Listener) => number,
  context: StatusContext,
): ObjectUpdate {
  const { object, notAccepted } = gateway;
  const blocked = notAccepted === null ? addressProblem(gateway, context) : { ...notAccepted, reason: 'Invalid' };
  const listeners = gateway.listeners.map((listener) => {
    const { name } = listener.spec;
    const previous = object.status?.listeners?.find((entry) => entry.name === name)?.conditions;
    const own = conditionsOf(listenerFindings(listener, blocked, context), object, previous, context.now);
    // No kind of route can be served on a port with mixed protocols or TLS modes.
    const kinds = listener.notAccepted?.reason === 'ProtocolConflict' ? [] : listener.kinds;
    return {
      name,
      supportedKinds: kinds.map((kind) => ({ group: GROUP, kind })),
      attachedRoutes: attachedRoutes(listener),
      conditions: withOthers(own, previous),
    };
  });
  const isServing = listeners.some(({ conditions }) =>
    conditions.some(({ type, status }) => type === 'Programmed' && status === 'True'),
  );
  const idle = { reason: 'Invalid', message: 'No listener is served. See the conditions of the listeners.' };
  const findings = [acceptance(gateway), holds('Programmed', blocked ?? (isServing ? null : idle))];
  const previous = object.status?.conditions;
  const ips = gateway.addresses.flatMap(({ name }) => context.addresses[name] ?? []);
  const status = {
    addresses: ips.map((value) => ({ type: 'IPAddress', value })),
    conditions: withOthers(conditionsOf(findings, object, previous, context.now), previous),
    listeners,
  };
  return { kind: 'Gateway', object, status };
}

function acceptance({ notAccepted, listeners, settings }: CheckedGateway): UndatedCondition {
  const invalid = listeners.filter((listener) => listener.notAccepted !== null).map(({ spec }) => spec.name);
  if (notAccepted !== null || invalid.length === 0) return holds('Accepted', notAccepted, settings.ignored);
  return {
    type: 'Accepted',
    status: invalid.length < listeners.length ? 'True' : 'False',
    reason: 'ListenersNotValid',
    message: `These listeners are not accepted: ${invalid.join(', ')}.`,
  };
}

function addressProblem(gateway: CheckedGateway, { addresses, rejection }: StatusContext): Problem | null {
  const missing = gateway.addresses.find((it) => addresses[it.name] === undefined || rejection(it) !== undefined);
  if (missing === undefined) return null;
  return {
    reason: missing.value.required === undefined ? 'AddressNotAssigned' : 'AddressNotUsable',
    message: rejection(missing) ?? 'The address is not allocated yet.',
  };
}

function listenerFindings(
  listener: Listener,
  blocked: Problem | null,
  { rejection }: StatusContext,
): UndatedCondition[] {
  const { notAccepted, unresolved, isConflicted, isUsable, certificates, resource } = listener;
  const rejected = [...certificates.map((it) => it.resource), { kind: 'listener', name: resource } as const]
    .map(rejection)
    .find((reason) => reason !== undefined);
  let unserved: Problem | null = null;
  if (!isUsable) unserved = { reason: 'Invalid', message: (notAccepted ?? unresolved)?.message ?? '' };
  else if (blocked !== null) unserved = { reason: 'Pending', message: blocked.message };
  else if (rejected !== undefined) unserved = { reason: 'Invalid', message: rejected };
  return [
    holds('Accepted', notAccepted),
    holds('Programmed', unserved),
    holds('ResolvedRefs', unresolved),
    isConflicted && notAccepted !== null
      ? { type: 'Conflicted', status: 'True', ...notAccepted }
      : { type: 'Conflicted', status: 'False', reason: 'NoConflicts', message: '' },
  ];
}
