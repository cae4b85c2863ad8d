/** Predicts from a list of objects whether each Ingress would work as it does under ingress-nginx. */
import { type Resource, resourceName } from '@flotilla/controlplane/provider';
import { isObject } from '@flotilla/shared';
import type { KubernetesObject } from '../translator.ts';
import { namesOf, wildcardOf } from './hosts.ts';
import { translateIngresses } from './index.ts';
import { compareWithNginx, nginxFlags } from './migration/nginx.ts';
import { type Challenge, challengesOf } from './migration/renewal.ts';
import { differs, type MigrationIssue, type Input, lacks, type Site } from './migration/site.ts';
import { labelOf } from './output.ts';
import { SNIPPETS_ANNOTATION } from './snippets.ts';
import type { Ingress, IngressClass } from './types.ts';

const CONTROLLER = 'flotilla.dev/controller';
const NO_CLASS = '(none)';
const REFUSALS = new Set(['NotServed', 'HostConflict', 'InvalidHost']);
/** Without the kind, these messages would only describe the input. */
const LOOKUPS = [
  { kind: 'Service', missing: /Service \S+ does not exist/, subject: 'backends and authentication servers' },
  { kind: 'Secret', missing: /Secret \S+ does not exist|self-signed/, subject: 'certificates, users and client CAs' },
] as const;

export interface CheckOptions {
  /** By default, the Ingresses of all classes are checked. */
  readonly className?: string | undefined;
  readonly allowsSnippets: boolean;
}

export interface IngressCheck {
  readonly ingresses: readonly {
    /** NAMESPACE/NAME. */
    readonly name: string;
    readonly className: string;
    readonly verdict: 'ok' | 'refused' | MigrationIssue['verdict'];
    /** Why the Ingress, or one of its hosts or paths, would not be served. */
    readonly refusals: readonly string[];
    /** What would differ from ingress-nginx. */
    readonly warnings: readonly string[];
    /** What the input lacks for a verdict. */
    readonly unknowns: readonly string[];
  }[];
  readonly notChecked: readonly string[];
}

type Item = KubernetesObject & { readonly kind: string };

/** `documents` are objects or lists, as kubectl prints them. Every class is treated as Flotilla's. */
export function checkIngresses(documents: readonly unknown[], options: CheckOptions): IngressCheck {
  const byKind = Map.groupBy(documents.flatMap(itemsOf), ({ kind }) => kind);
  const notChecked = LOOKUPS.filter(({ kind }) => !byKind.has(kind));
  const given = (byKind.get('IngressClass') ?? []) as (Item & IngressClass)[];
  const defaultClass = given.findLast(
    ({ metadata }) => metadata.annotations?.['ingressclass.kubernetes.io/is-default-class'] === 'true',
  );
  const withClass = (ingress: Ingress) => {
    const named = ingress.spec?.ingressClassName ?? ingress.metadata.annotations?.['kubernetes.io/ingress.class'];
    const ingressClassName = named ?? defaultClass?.metadata.name ?? NO_CLASS;
    return { ...ingress, kind: 'Ingress', spec: { ...ingress.spec, ingressClassName } };
  };
  const ingresses = (byKind.get('Ingress') ?? [])
    .map(withClass)
    .filter(({ spec }) => spec.ingressClassName === (options.className ?? spec.ingressClassName));
  const classes = [...new Set(ingresses.map(({ spec }) => spec.ingressClassName))].map((name) =>
    ownClass(
      name,
      given.find(({ metadata }) => metadata.name === name),
      options,
    ),
  );
  const input = indexed(byKind.set('Ingress', ingresses).set('IngressClass', classes));
  const { resources, warningsOf } = translate(input);
  const byOwner = Map.groupBy(resources, ({ object }) => object);
  const ofClasses = new Map<string, ReturnType<typeof classFacts>>();
  const sites = ingresses.map((ingress) => {
    const className = ingress.spec.ingressClassName;
    const facts = ofClasses.getOrInsertComputed(className, () => classFacts(className, given, input, resources));
    const site = { ...facts, ingress, className, input, resources: byOwner.get(labelOf(ingress)) ?? [] };
    const challenges = [...challengesOf(site)].map((it) =>
      'solver' in it ? { ...it, solver: withClass(it.solver) } : it,
    );
    return { ...site, challenges };
  });
  const solvers = sites.flatMap(({ challenges }) => challenges.flatMap((it) => ('solver' in it ? [it.solver] : [])));
  const renewal = translate(indexed(new Map(byKind).set('Ingress', [...ingresses, ...solvers])));
  return {
    ingresses: sites.map((site) => {
      const { ingress, className, flags } = site;
      const events = [...warningsOf(input.get('IngressClass', undefined, className)), ...warningsOf(ingress)];
      const refusals = classRefusals(className, given);
      const findings = [...compareWithNginx(site, flags)];
      for (const { reason, message } of events) {
        const lookup = notChecked.find(({ missing }) => missing.test(message));
        if (lookup !== undefined) findings.push(lacks(`${lookup.kind}s`));
        else if (REFUSALS.has(reason)) refusals.push(message);
        else findings.push(differs(message));
      }
      for (const it of site.challenges)
        findings.push(...('solver' in it ? renewalProblems(site, it, renewal.warningsOf(it.solver)) : [it]));
      if (flags === undefined && !site.isOurs) findings.push(lacks('the Deployment or DaemonSet of ingress-nginx'));
      return {
        name: `${ingress.metadata.namespace}/${ingress.metadata.name}`,
        className,
        ...summary(refusals, findings),
      };
    }),
    notChecked: [
      ...notChecked.map(({ kind, subject }) => `${subject}, because the input has no ${kind}`),
      ...(given.length === 0 ? ['the settings of classes, because the input has no IngressClass'] : []),
      'whether sites rely on HSTS, request buffering or other defaults that differ; see docs/kubernetes/ingress.md',
    ],
  };
}

function translate(input: Input) {
  const translation = translateIngresses(input, { controllerName: CONTROLLER, isDefault: false, targets: 'pods' });
  const updates = translation.updates({ addresses: {}, rejected: [] }, '');
  const found = new Map(updates.map(({ object, warnings }) => [object, warnings]));
  const warningsOf = (object: KubernetesObject | undefined) => (object && found.get(object)) ?? [];
  return { resources: translation.resources, warningsOf };
}

/** The certificates are read from the translated listener, so they are those that clients would get. */
function classFacts(name: string, given: readonly IngressClass[], input: Input, resources: readonly Resource[]) {
  const controller = given.find(({ metadata }) => metadata.name === name)?.spec?.controller;
  const listener = resourceName('ingress', name, 'https');
  const listeners = resources.filter((it) => it.kind === 'listener');
  const https = listeners.find((it) => it.name === listener)?.value;
  const tls = https?.tls;
  const secrets = new Map(
    resources.filter(({ kind }) => kind === 'certificate').map((it) => [it.name, /^Secret (.*)/.exec(it.object)?.[1]]),
  );
  const byHost = tls?.certificateByName ?? {};
  return {
    isOurs: controller === CONTROLLER,
    flags: nginxFlags(input, name, controller),
    isHttpsOpen: https !== undefined,
    listener: https ?? listeners.find((it) => it.name === resourceName('ingress', name, 'http'))?.value,
    boundSecret: (host: string) => secrets.get(byHost[host] ?? byHost[wildcardOf(host)] ?? ''),
    defaultSecret: secrets.get(tls?.certificates?.[0] ?? ''),
  };
}

function renewalProblems(
  { ingress, className }: Site,
  { host, issuer, solver }: Challenge,
  events: readonly { readonly reason: string; readonly message: string }[],
): MigrationIssue[] {
  const failure = `cert-manager cannot renew the certificate for ${host}`;
  const used = solver.spec?.ingressClassName;
  // Another name of the certificate may rightly lead to another class.
  if (used !== className && namesOf(ingress).some((name) => name === host || name === wildcardOf(host)))
    return [differs(`${failure}: the solver of the ${issuer} has the class ${used}; change it to ${className}.`)];
  // cert-manager creates the Service together with the Ingress.
  return events
    .filter(({ reason, message }) => REFUSALS.has(reason) && !LOOKUPS.some(({ missing }) => missing.test(message)))
    .map(({ message }) => differs(`${failure} from the namespace ${solver.metadata.namespace}. ${message}`));
}

function summary(refusals: readonly string[], findings: readonly MigrationIssue[]) {
  const messages = (wanted: MigrationIssue['verdict']): string[] => [
    ...new Set(findings.filter(({ verdict }) => verdict === wanted).map(({ message }) => message)),
  ];
  const lists = { refusals, warnings: messages('differs'), unknowns: messages('unknown') };
  if (refusals.length > 0) return { verdict: 'refused', ...lists } as const;
  if (lists.warnings.length > 0) return { verdict: 'differs', ...lists } as const;
  return { verdict: lists.unknowns.length > 0 ? 'unknown' : 'ok', ...lists } as const;
}

/** Other controllers can serve an Ingress without an IngressClass, but Flotilla ignores it. */
function classRefusals(name: string, given: readonly IngressClass[]): string[] {
  if (given.length === 0 || given.some(({ metadata }) => metadata.name === name)) return [];
  return name === NO_CLASS
    ? ['The Ingress has no class, and no IngressClass is the default; set ingressClassName.']
    : [`The IngressClass ${name} does not exist; create it, or set another ingressClassName.`];
}

/** Adds the metadata that a manifest lacks before it is applied. */
function itemsOf(document: unknown): Item[] {
  if (!isObject(document)) return [];
  const { kind, metadata, items } = document;
  if (Array.isArray(items)) return items.flatMap(itemsOf);
  if (typeof kind !== 'string' || !isObject(metadata) || typeof metadata['name'] !== 'string') return [];
  const namespace = ['IngressClass', 'ClusterIssuer'].includes(kind) ? undefined : (metadata['namespace'] ?? 'default');
  const plain = isObject(document['stringData']) ? Object.entries(document['stringData']) : [];
  const encoded = plain.map(([key, value]) => [key, Buffer.from(String(value)).toString('base64')]);
  const data = { ...(isObject(document['data']) && document['data']), ...Object.fromEntries(encoded) };
  const completed = { creationTimestamp: '', ...metadata, namespace };
  return [{ ...document, spec: withoutNulls(document['spec']), data, metadata: completed } as unknown as Item];
}

/** Templates often leave a field empty, and the API server drops it. */
function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNulls);
  if (!isObject(value)) return value ?? undefined;
  const fields = Object.entries(value).filter(([, field]) => field !== null);
  return Object.fromEntries(fields.map(([name, field]) => [name, withoutNulls(field)]));
}

/** The parameters of another controller's class are dropped, because they mean nothing to Flotilla. */
function ownClass(name: string, given: IngressClass | undefined, options: CheckOptions): Item & IngressClass {
  const annotations = {
    ...given?.metadata.annotations,
    ...(options.allowsSnippets && { [SNIPPETS_ANNOTATION]: 'true' }),
  };
  const metadata = { name, uid: '', resourceVersion: '', creationTimestamp: '', annotations };
  const parameters = given?.spec?.parameters;
  const spec = { controller: CONTROLLER, ...(parameters?.kind === 'ListenerSettings' && { parameters }) };
  return { kind: 'IngressClass', metadata, spec };
}

function indexed(byKind: ReadonlyMap<string, readonly Item[]>): Input {
  const all = [...byKind.values()].flat();
  const byKey = new Map<string, KubernetesObject>(
    all.map((item) => [`${item.kind} ${item.metadata.namespace} ${item.metadata.name}`, item]),
  );
  return {
    list: <T>(kind: string) => (byKind.get(kind) ?? []) as readonly T[],
    get: <T>(kind: string, namespace: string | undefined, name: string) =>
      byKey.get(`${kind} ${namespace} ${name}`) as T | undefined,
  };
}
