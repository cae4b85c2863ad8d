/** Finds the BackendTLSPolicy of a Service port, and turns it into the TLS settings of a pool. */
import { type Resource, resourceName, type ResourceValues } from '@flotilla/controlplane/provider';
import { isHostName, validateCertificate } from '@flotilla/shared/schema';
import { refusalMessage, unknownIn } from '../known-fields.ts';
import type { Objects } from '../translator.ts';
import { BACKEND_TLS_POLICY } from './shapes.ts';
import { type BackendTlsPolicy, keyOf, namespaceOf, type PolicyTarget, type Problem, type Reference } from './types.ts';
import { caBundleOf, type Secret } from '../secret.ts';

export interface CheckedPolicy {
  readonly object: BackendTlsPolicy;
  readonly notAccepted: Problem | null;
  readonly unresolved: Problem | null;
  readonly tls: NonNullable<NonNullable<ResourceValues['pool']['upstream']>['tls']>;
  /** The CA bundle that `tls` names, unless the CAs of the system are used. */
  readonly resources: readonly Resource[];
}

interface Attached {
  readonly policy: CheckedPolicy;
  readonly target: PolicyTarget;
}

export const deniedMessage = (plural: string): string =>
  `Flotilla may not list ${plural}. Allow its service account to list and watch them, as the Helm chart does.`;

export function referencedConfigMaps(objects: Objects): Set<string> {
  return new Set(
    objects
      .list<BackendTlsPolicy>('BackendTLSPolicy')
      .flatMap((policy) =>
        (policy.spec.validation.caCertificateRefs ?? [])
          .filter(({ group = '', kind }) => group === '' && kind === 'ConfigMap')
          .map(({ name }) => `${namespaceOf(policy)}/${name}`),
      ),
  );
}

export class BackendTlsPolicies {
  readonly all: readonly CheckedPolicy[];
  /** By `namespace/name` of the Service, in order of precedence. */
  readonly #byService: ReadonlyMap<string, readonly Attached[]>;

  constructor(objects: Objects) {
    const rank = (policy: BackendTlsPolicy): string => `${policy.metadata.creationTimestamp} ${keyOf(policy)}`;
    this.all = objects
      .list<BackendTlsPolicy>('BackendTLSPolicy')
      .toSorted((a, b) => (rank(a) < rank(b) ? -1 : 1))
      .map((policy) => checkPolicy(policy, objects));
    this.#byService = Map.groupBy(
      this.all.flatMap((policy) => serviceTargets(policy.object).map((target) => ({ policy, target }))),
      ({ policy, target }) => `${namespaceOf(policy.object)}/${target.name}`,
    );
  }

  /** Returns the policy that takes precedence among those with exactly this target, even if it is invalid. */
  winner(service: string, sectionName: string | undefined): CheckedPolicy | undefined {
    return this.#byService.get(service)?.find(({ target }) => target.sectionName === sectionName)?.policy;
  }

  /** A policy for one port takes precedence over one for the whole Service. */
  ofPort(service: string, portName: string | undefined): CheckedPolicy | undefined {
    return this.winner(service, portName) ?? this.winner(service, undefined);
  }

  /** Returns a policy whose `sectionName` is none of these ports. It may have been meant for any of them. */
  misdirected(service: string, portNames: readonly (string | undefined)[]): CheckedPolicy | undefined {
    return this.#byService
      .get(service)
      ?.find(({ target: { sectionName } }) => sectionName !== undefined && !portNames.includes(sectionName))?.policy;
  }
}

export const serviceTargets = ({ spec }: BackendTlsPolicy): PolicyTarget[] =>
  spec.targetRefs.filter(({ group = '', kind }) => group === '' && kind === 'Service');

function checkPolicy(object: BackendTlsPolicy, objects: Objects): CheckedPolicy {
  const { hostname: serverName, caCertificateRefs = [] } = object.spec.validation;
  const subjectAltNames = altNamesOf(object);
  // A list of only the hostname needs no setting.
  const names = { serverName, ...(subjectAltNames.some((name) => name !== serverName) && { subjectAltNames }) };
  const results = caCertificateRefs.map((reference) => authorityOf(reference, namespaceOf(object), objects));
  const bundles = results.filter((result) => typeof result === 'string');
  const unresolved = results.find((result) => typeof result !== 'string') ?? null;
  const value = { certPem: bundles.join('') };
  let notAccepted = unsupported(object);
  if (unresolved !== null && bundles.length === 0) notAccepted ??= { ...unresolved, reason: 'NoValidCACertificate' };
  if (bundles.length === 0) return { object, notAccepted, unresolved, tls: names, resources: [] };
  if (!validateCertificate({ name: 'ca', ...value }).ok)
    notAccepted ??= {
      reason: 'Invalid',
      message: 'The CA certificates are too long. Keep only those that are needed.',
    };
  const ca = resourceName('backend-ca', keyOf(object));
  const resources = [{ kind: 'certificate', name: ca, object: `BackendTLSPolicy ${keyOf(object)}`, value } as const];
  return { object, notAccepted, unresolved, tls: { ...names, ca }, resources };
}

const altNamesOf = ({ spec }: BackendTlsPolicy): string[] =>
  (spec.validation.subjectAltNames ?? []).map(({ type, hostname, uri }) => (type === 'URI' ? uri : hostname) ?? '');

function unsupported({ spec }: BackendTlsPolicy): Problem | null {
  const { validation, options = {} } = spec;
  const { hostname, subjectAltNames = [], caCertificateRefs = [], wellKnownCACertificates } = validation;
  const invalid = (message: string): Problem => ({ reason: 'Invalid', message });
  // Other implementations use options to require TLS versions or ciphers.
  const [option] = Object.keys(options);
  if (option !== undefined) return invalid(`The option ${option} is not supported. Remove it.`);
  if (caCertificateRefs.length === 0 && wellKnownCACertificates !== 'System')
    return invalid('Set caCertificateRefs, or set wellKnownCACertificates to System.');
  if (!isHostName(hostname) || /(^|\.)\d+$/.test(hostname)) return invalid('hostname must be a DNS name.');
  if (subjectAltNames.some(({ type, uri = '' }) => type === 'URI' && !/^[a-z][-+.a-z\d]*:\/\/[!-~]*$/i.test(uri)))
    return invalid('A uri in subjectAltNames must have the form SCHEME://NAME, in ASCII and without spaces.');
  const unknown = unknownIn(spec, BACKEND_TLS_POLICY, 'spec');
  return unknown === null ? null : invalid(refusalMessage(unknown));
}

/** Returns the CA bundle that a reference names. */
export function authorityOf(
  { group = '', kind, name }: Reference,
  namespace: string,
  objects: Objects,
): string | Problem {
  if (group !== '' || (kind !== 'ConfigMap' && kind !== 'Secret'))
    return {
      reason: 'InvalidKind',
      message: `The CA certificate ${name} must be a ConfigMap or a Secret, not ${kind}.`,
    };
  const reason = 'InvalidCACertificateRef';
  const holder = objects.get<Secret>(kind, namespace, name);
  if (holder === undefined && objects.isDenied?.(kind)) return { reason, message: deniedMessage('configmaps') };
  const bundle = caBundleOf(holder, kind);
  if (bundle !== '') return bundle;
  return { reason, message: `${kind} ${namespace}/${name} does not exist, or has no PEM certificate in ca.crt.` };
}
