/** Finds the Gateways of our classes, and checks their parameters and addresses. */
import { type AddressRequest, type Resource, resourceName } from '@flotilla/controlplane/provider';
import { canonicalIp, isIpv6 } from '@flotilla/shared';
import { isIpv4 } from '@flotilla/shared/schema';
import { refusalMessage, unknownIn } from '../known-fields.ts';
import type { Invalid, Settings } from '../listener-settings/check.ts';
import { combineSettings, NO_SETTINGS, resolveSettings } from '../listener-settings/resolve.ts';
import type { Objects } from '../translator.ts';
import { checkListeners, type Listener } from './listeners.ts';
import type { References } from './references.ts';
import { ADDRESS, GATEWAY, GATEWAY_CLASS } from './shapes.ts';
import { type Gateway, type GatewayClass, keyOf, namespaceOf, type Problem } from './types.ts';

const RANGE_ANNOTATION = 'flotilla.dev/address-range';
const FAMILY_ANNOTATION = 'flotilla.dev/address-family';

export interface CheckedGateway {
  readonly object: Gateway;
  readonly notAccepted: Problem | null;
  /** A Gateway keeps its addresses while it is invalid for other reasons. */
  readonly addresses: readonly Extract<Resource, { readonly kind: 'address' }>[];
  readonly listeners: readonly Listener[];
  readonly settings: Settings;
}

export const classProblem = ({ spec }: GatewayClass, objects: Objects): Problem | null =>
  fieldProblem(unknownIn(spec, GATEWAY_CLASS, 'spec')) ??
  parametersProblem(resolveSettings(spec.parametersRef, objects));

function fieldProblem(unknown: string | null, reason = 'UnsupportedValue'): Problem | null {
  return unknown === null ? null : { reason, message: refusalMessage(unknown) };
}

function parametersProblem(settings: Settings | Invalid): Problem | null {
  return 'error' in settings ? { reason: 'InvalidParameters', message: settings.error } : null;
}

function settingsOf(gateway: Gateway, { spec }: GatewayClass, objects: Objects): Settings | Invalid {
  const ofClass = resolveSettings(spec.parametersRef, objects);
  if ('error' in ofClass) return { error: `The GatewayClass is not accepted. ${ofClass.error}` };
  const reference = gateway.spec.infrastructure?.parametersRef;
  const own = resolveSettings(reference && { ...reference, namespace: namespaceOf(gateway) }, objects);
  return 'error' in own ? own : combineSettings(ofClass, own);
}

/** Returns the Gateways by `namespace/name`. */
export function checkGateways(
  objects: Objects,
  classes: readonly GatewayClass[],
  references: References,
): Map<string, CheckedGateway> {
  const gateways = new Map<string, CheckedGateway>();
  for (const object of objects.list<Gateway>('Gateway')) {
    const gatewayClass = classes.find(({ metadata }) => metadata.name === object.spec.gatewayClassName);
    if (gatewayClass === undefined) continue;
    const resolved = settingsOf(object, gatewayClass, objects);
    const settings = 'error' in resolved ? NO_SETTINGS : resolved;
    const badAddress = addressProblem(object);
    const unknown =
      unknownIn(object.spec, GATEWAY, 'spec') ?? unknownIn(gatewayClass.spec, GATEWAY_CLASS, 'GatewayClass.spec');
    gateways.set(keyOf(object), {
      object,
      notAccepted: parametersProblem(resolved) ?? badAddress ?? fieldProblem(unknown),
      addresses: badAddress === null ? addressesOf(object) : [],
      listeners: checkListeners(object, references, settings),
      settings,
    });
  }
  return gateways;
}

function addressProblem({ spec, metadata }: Gateway): Problem | null {
  const reason = 'UnsupportedAddress';
  if (!['ipv4', 'ipv6'].includes(metadata.annotations?.[FAMILY_ANNOTATION] ?? 'ipv4'))
    return { reason, message: `The annotation ${FAMILY_ANNOTATION} must be ipv4 or ipv6.` };
  const isSupported = (spec.addresses ?? []).every(
    ({ type = 'IPAddress', value = '' }) => type === 'IPAddress' && (value === '' || isIpv4(value) || isIpv6(value)),
  );
  if (!isSupported) return { reason, message: 'Only IP addresses, of type IPAddress, are supported.' };
  return fieldProblem(unknownIn(spec.addresses, ADDRESS, 'spec.addresses'), reason);
}

const familyOf = (ip: string): AddressRequest['family'] => (isIpv6(ip) ? 'ipv6' : 'ipv4');

function addressesOf(gateway: Gateway): CheckedGateway['addresses'] {
  const { spec, metadata, status } = gateway;
  const range = metadata.annotations?.[RANGE_ANNOTATION];
  const family = metadata.annotations?.[FAMILY_ANNOTATION] === 'ipv6' ? 'ipv6' : 'ipv4';
  const values = spec.addresses?.length ? spec.addresses.map(({ value = '' }) => value) : [''];
  const required = new Set(values.flatMap((value) => canonicalIp(value) ?? []));
  const previous = (status?.addresses ?? [])
    .map(({ value }) => value)
    .filter((ip) => (family === 'ipv6' ? isIpv6(ip) : isIpv4(ip)) && !required.has(ip));
  const request = (id: string | number, value: AddressRequest) => ({
    kind: 'address' as const,
    name: resourceName('gateway', keyOf(gateway), id),
    object: `Gateway ${keyOf(gateway)}`,
    value: { ...value, ...(range !== undefined && { range }) },
  });
  return [
    ...[...required].map((ip) => request(ip, { family: familyOf(ip), required: ip })),
    ...values
      .filter((value) => value === '')
      .map((_, index) => {
        const preferred = previous[index];
        return request(index, { family, ...(preferred !== undefined && { preferred }) });
      }),
  ];
}
