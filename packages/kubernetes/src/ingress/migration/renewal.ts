/** Predicts the Ingresses with which cert-manager will solve HTTP-01 challenges when it renews a site's certificates. */
import type { KubernetesObject } from '../../translator.ts';
import { namesOf } from '../hosts.ts';
import type { Ingress } from '../types.ts';
import { differs, type MigrationIssue, lacks, partsOf, type Site } from './site.ts';

const GROUP = 'cert-manager.io';
const HTTP01 = 'acme.cert-manager.io/http01-';

interface Certificate extends KubernetesObject {
  readonly spec?: {
    readonly secretName?: string;
    readonly commonName?: string;
    readonly dnsNames?: readonly string[];
    readonly issuerRef?: { readonly name?: string; readonly kind?: string; readonly group?: string };
  };
}

interface Solver {
  readonly selector?: {
    readonly dnsNames?: readonly string[];
    readonly dnsZones?: readonly string[];
    readonly matchLabels?: Readonly<Record<string, string>>;
  };
  readonly http01?: {
    readonly ingress?: {
      readonly name?: string;
      readonly class?: string;
      readonly ingressClassName?: string;
      readonly ingressTemplate?: { readonly metadata?: { readonly annotations?: Readonly<Record<string, string>> } };
    };
  };
}

interface Issuer extends KubernetesObject {
  readonly spec?: { readonly acme?: { readonly solvers?: readonly Solver[] } };
}

export interface Challenge {
  readonly host: string;
  /** The kind and the name. */
  readonly issuer: string;
  readonly solver: Ingress;
}

/** Yields a finding in place of the challenges that cannot be predicted. */
export function* challengesOf(site: Site): Generator<Challenge | MigrationIssue> {
  const { ingress, input } = site;
  const own = (ingress.spec?.tls ?? []).flatMap(({ secretName }) =>
    secretName ? [`${ingress.metadata.namespace}/${secretName}`] : [],
  );
  const fallback = (ingress.spec?.tls ?? []).length > 0 ? site.defaultSecret : undefined;
  const served = namesOf(ingress).flatMap((host) => site.boundSecret(host) ?? fallback ?? []);
  const isAnnotated = [`${GROUP}/issuer`, `${GROUP}/cluster-issuer`, 'kubernetes.io/tls-acme'].some(
    (key) => (ingress.metadata.annotations?.[key] ?? 'false') !== 'false',
  );
  for (const reference of new Set([...own, ...served])) {
    const [namespace, name] = partsOf(reference);
    const certificate = input
      .list<Certificate>('Certificate')
      .find(({ metadata, spec }) => metadata.namespace === namespace && spec?.secretName === name);
    const isIssued = input.get('Secret', namespace, name)?.metadata.annotations?.[`${GROUP}/issuer-name`] !== undefined;
    if (certificate !== undefined) yield* challengesFor(certificate, site);
    else if (isIssued || (isAnnotated && own.includes(reference)))
      yield lacks(`the Certificate that renews the Secret ${reference}`);
  }
}

function* challengesFor({ metadata, spec = {} }: Certificate, { input }: Site): Generator<Challenge | MigrationIssue> {
  const { name = '', kind = 'Issuer', group = GROUP } = spec.issuerRef ?? {};
  if (group !== GROUP) return;
  const issuer = `${kind} ${name}`;
  const found = input.get<Issuer>(kind, kind === 'Issuer' ? metadata.namespace : undefined, name);
  if (found === undefined) yield lacks(`the ${issuer}`);
  const acme = found?.spec?.acme;
  if (acme === undefined) return;
  const override = (field: string) => metadata.annotations?.[`${HTTP01}override-ingress-${field}`];
  for (const host of new Set([spec.commonName ?? [], spec.dnsNames ?? []].flat())) {
    const chosen = solverFor(acme.solvers ?? [], host, metadata.labels ?? {});
    const settings = chosen?.http01?.ingress;
    if (settings === undefined) {
      if (chosen === undefined || chosen.http01 !== undefined)
        yield differs(`The ${issuer} has no solver for ${host} that uses an Ingress or DNS; add one.`);
      continue;
    }
    const ownClass = override('ingressclassname') ?? override('class');
    const edited = override('name') ?? (ownClass === undefined ? settings.name : undefined);
    const target = edited ? input.get<Ingress>('Ingress', metadata.namespace, edited) : undefined;
    if (edited && target === undefined) {
      yield lacks(`the Ingress ${edited}, to which cert-manager adds its challenges`);
      continue;
    }
    const ingressClassName = target?.spec?.ingressClassName ?? ownClass ?? settings.ingressClassName ?? settings.class;
    const annotations = (target ?? settings.ingressTemplate)?.metadata?.annotations ?? {};
    const backend = { service: { name: 'cm-acme-http-solver-next', port: { number: 8089 } } };
    const paths = [{ path: '/.well-known/acme-challenge/TOKEN', pathType: 'Exact', backend }];
    const solver = {
      // A solver is newer than all other Ingresses.
      metadata: { ...metadata, name: backend.service.name, creationTimestamp: '9999', annotations },
      spec: { ...(ingressClassName && { ingressClassName }), rules: [{ host, http: { paths } }] },
    };
    yield { host, issuer, solver };
  }
}

/** cert-manager prefers a solver that lists the name, then the longest zone, then the most labels, then the first. */
function solverFor(solvers: readonly Solver[], host: string, labels: Readonly<Record<string, string>>) {
  const candidates = solvers.flatMap((solver) => {
    const { dnsNames = [], dnsZones = [], matchLabels = {} } = solver.selector ?? {};
    const isNamed = dnsNames.includes(host);
    const zone = Math.max(0, ...dnsZones.filter((it) => `.${host}`.endsWith(`.${it}`)).map(({ length }) => length));
    const required = Object.entries(matchLabels);
    if ((dnsNames.length > 0 && !isNamed) || (dnsZones.length > 0 && zone === 0)) return [];
    if (required.some(([key, value]) => labels[key] !== value) || (host.startsWith('*') && solver.http01)) return [];
    return [{ solver, name: Number(isNamed), zone, labels: required.length }];
  });
  return candidates.sort((a, b) => b.name - a.name || b.zone - a.zone || b.labels - a.labels)[0]?.solver;
}
