/** Validates ListenerSettings objects with the schema of listeners, and reports the result in their statuses. */
import { type Resource, resourceName, type ResourceValues } from '@flotilla/controlplane/provider';
import { isObject } from '@flotilla/shared';
import { closestName, validateCertificate, validateConfig } from '@flotilla/shared/schema';
import { authorityOf } from '../gateway/backend-tls.ts';
import { conditionsOf, holds } from '../gateway/conditions.ts';
import { namespaceOf } from '../gateway/types.ts';
import {
  changesOnlyResponses,
  describeErrors,
  type OwnObject,
  type Reading,
  readSpec,
  type Spec,
} from '../own-specs.ts';
import type { Objects, Translator } from '../translator.ts';
import type { Secret } from '../secret.ts';

/** The other fields of a listener belong to the translators, or would reach beyond the namespace. */
const FIELDS = [
  'accessLog',
  'dropUnderscoreHeaders',
  'filters',
  'forwardedHeader',
  'maxConnectionAgeMs',
  'maxConnectionsPerClient',
  'maxConnectionsPerClientScope',
  'maxHeaderBytes',
  'proxyProtocol',
  'timeouts',
  'tls',
  'trustedProxies',
] as const;
/** These decide who may connect, and which client address the access rules see. */
export const ACCESS_FIELDS = ['proxyProtocol', 'tls', 'trustedProxies'];
const TLS_FIELDS = ['clientAuth', 'clientCa', 'minVersion'];
/** A listener must have room for those of a class, those of a Gateway, and the four that Flotilla adds. */
const OWN_FILTERS_MAX_COUNT = 30;
const REPORTED_ERRORS_MAX_COUNT = 3;
const ANY_CERTIFICATE = { name: 'any', certPem: '-----BEGIN CERTIFICATE-----', keyPem: '-----BEGIN PRIVATE KEY-----' };

export type Fields = Pick<ResourceValues['listener'], (typeof FIELDS)[number]>;

export interface Settings {
  readonly fields: Fields;
  /** The CA bundle that `tls.clientCa` names. */
  readonly resources: readonly Resource[];
  /** Why fields of a Gateway have no effect. */
  readonly ignored?: string;
}

export interface Invalid {
  readonly error: string;
}

export type ListenerSettings = OwnObject;

/** Validation is too slow to repeat for all objects after each change. */
const readings = new WeakMap<ListenerSettings, Reading<Fields>>();
const readingOf = (object: ListenerSettings): Reading<Fields> =>
  readings.getOrInsertComputed(object, () => readSpec(object, { kind: 'listener', check: checkSpec, accessOf }));

/** An unknown field may be meant as a restriction, unless it is a misspelling of a field that is none. */
function concernsAccess([key, value]: readonly [string, unknown]): boolean {
  const field = closestName(key, FIELDS);
  if (field === 'filters') return ![value].flat().every(changesOnlyResponses);
  return field === null || ACCESS_FIELDS.includes(field);
}

const accessOf = (spec: Spec): Spec => Object.fromEntries(Object.entries(spec).filter(concernsAccess));

export function checkSettings(object: ListenerSettings, objects: Objects): Settings | Invalid {
  const fields = readingOf(object).result;
  if (typeof fields === 'string') return { error: `${fields}.` };
  const name = fields.tls?.clientCa;
  if (typeof name !== 'string') return { fields, resources: [] };
  const certPem = authorityOf({ kind: 'Secret', name }, namespaceOf(object), objects);
  if (typeof certPem !== 'string') return { error: `spec.tls.clientCa: ${certPem.message}` };
  if (objects.get<Secret>('Secret', namespaceOf(object), name)?.data?.['ca.crl'])
    return { error: 'spec.tls.clientCa: The Secret has a ca.crl, but revocation lists are not supported.' };
  if (!validateCertificate({ name: 'ca', certPem }).ok)
    return { error: 'spec.tls.clientCa: The CA certificates are too long. Keep only those that are needed.' };
  const secret = `${namespaceOf(object)}/${name}`;
  const clientCa = resourceName('client-ca', secret);
  return {
    fields: { ...fields, tls: { clientAuth: 'require', ...fields.tls, clientCa } },
    resources: [{ kind: 'certificate', name: clientCa, object: `Secret ${secret}`, value: { certPem } }],
  };
}

function unsupported(value: object, path: string, allowed: readonly string[]): string[] {
  return Object.entries(value).flatMap(([key, field]) => {
    if (!allowed.includes(key)) return `${path}.${key}: is not supported; use ${allowed.join(', ')}`;
    // The schema would treat null as absent, and an empty template value must not switch a restriction off.
    return field === null ? `${path}.${key}: must have a value` : [];
  });
}

function checkSpec(spec: Spec): Fields | string {
  const { tls = {}, filters } = spec;
  if (!isObject(tls)) return 'spec.tls: must be an object';
  const errors = [...unsupported(spec, 'spec', FIELDS), ...unsupported(tls, 'spec.tls', TLS_FIELDS)];
  const { clientCa, clientAuth } = tls;
  if ((clientCa ?? clientAuth) !== undefined && typeof clientCa !== 'string')
    errors.push('spec.tls.clientCa: must be the name of a Secret');
  if (Array.isArray(filters) && filters.length > OWN_FILTERS_MAX_COUNT)
    errors.push(`spec.filters: must have at most ${OWN_FILTERS_MAX_COUNT} items`);
  for (const [at, filter] of (Array.isArray(filters) ? (filters as unknown[]) : []).entries())
    if (!isObject(filter) || filter['type'] !== 'headers' || 'request' in filter)
      errors.push(`spec.filters[${at}]: must be a headers filter that changes only responses; use a RouteFilter`);
  if (errors.length > 0) return errors.slice(0, REPORTED_ERRORS_MAX_COUNT).join('; ');
  const standIn = { ...tls, certificates: [ANY_CERTIFICATE.name], clientCa: null };
  const listener = { ...spec, name: 'any', port: 443, protocol: 'https', tls: standIn };
  const result = validateConfig({ listeners: [listener], pools: [], certificates: [ANY_CERTIFICATE] });
  return result.ok ? spec : describeErrors(result.errors);
}

/** Unused objects get a status too, so that they can be checked before a class or Gateway depends on them. */
export const translateListenerSettings: Translator = (objects) => {
  const checked = objects
    .list<ListenerSettings>('ListenerSettings')
    .map((object) => ({ object, result: checkSettings(object, objects) }));
  return {
    resources: [],
    endpointSources: [],
    updates: (_outcome, now) =>
      checked.map(({ object, result }) => {
        const { ignoredEdit, lastValidSpec } = readingOf(object);
        const message = 'error' in result ? result.error : ignoredEdit;
        const accepted = holds('Accepted', message === null ? null : { reason: 'Invalid', message });
        const conditions = conditionsOf([accepted], object, object.status?.conditions, now);
        return { kind: 'ListenerSettings', object, status: { conditions, lastValidSpec } };
      }),
  };
};
