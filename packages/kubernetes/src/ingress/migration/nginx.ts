/** Finds what ingress-nginx does for an Ingress and Flotilla would not, including the effects of global settings. */
import { tlsSecret } from '../../gateway/tls-secret.ts';
import type { KubernetesObject } from '../../translator.ts';
import { Annotations } from '../annotations.ts';
import { covers } from '../certificates.ts';
import { ANY_HOST, nameOf, namesOf } from '../hosts.ts';
import { ACME_PATH, textOf } from '../paths.ts';
import { settingsOf } from '../settings.ts';
import { isMoved } from './moved-keys.ts';
import { differs, type MigrationIssue, type Input, lacks, partsOf, type Site } from './site.ts';

const DEFAULT_CONTROLLER = 'k8s.io/ingress-nginx';
/** These keys of the ConfigMap change no response. Any other key counts as a difference. */
const INTERNAL_KEYS =
  /^(allow-snippet-annotations|annotations?-|strict-validate-|(max-)?worker-|log-format-|(disable-)?(access|error)-log|upstream-keepalive-)|-hash-(max|bucket)-size$/;
/** With `false`, these select what Flotilla does anyway. */
const SWITCHES = /^(use-(forwarded-headers|proxy-protocol|gzip)|enable-.*|force-ssl-redirect|server-tokens|hsts)$/;

interface Container {
  readonly command?: readonly string[];
  readonly args?: readonly string[];
}

interface Workload extends KubernetesObject {
  readonly spec?: { readonly template?: { readonly spec?: { readonly containers?: readonly Container[] } } };
}

/** The command line of ingress-nginx. A flag without a value is `true`. */
type Flags = ReadonlyMap<string, string>;

/** Finds the installation that serves a class. `controller` is that of the IngressClass. */
export function nginxFlags(input: Input, className: string, controller: string | undefined): Flags | undefined {
  const workloads = ['Deployment', 'DaemonSet'].flatMap((kind) => input.list<Workload>(kind));
  const all = workloads.flatMap(({ metadata, spec }) =>
    (spec?.template?.spec?.containers ?? []).flatMap(({ command = [], args = [] }) => {
      const line = [...command, ...args].join(' ').replaceAll('$(POD_NAMESPACE)', metadata.namespace ?? '');
      if (!line.includes('nginx-ingress-controller')) return [];
      const flags = line.matchAll(/ --([\w-]+)(?:[= ](?!-)(\S*))?/g);
      return [new Map(flags.map(([, name = '', value = 'true']) => [name, value] as const))];
    }),
  );
  const byController = all.filter((flags) => (flags.get('controller-class') ?? DEFAULT_CONTROLLER) === controller);
  const hasName = (flags: Flags): boolean => (flags.get('ingress-class') ?? 'nginx') === className;
  return byController.find(hasName) ?? byController[0] ?? all.find(hasName);
}

export function* compareWithNginx(site: Site, flags: Flags | undefined): Generator<MigrationIssue> {
  if (!settingsOf(site.ingress).isPassthrough) yield* compareTls(site, flags?.get('default-ssl-certificate') ?? '');
  if (flags !== undefined) yield* compareGlobals(site, flags);
  const { metadata, spec, status } = site.ingress;
  const annotations = new Annotations(site.ingress);
  for (const name of ['limit-rps', 'limit-rpm'])
    if (Number(annotations.text(name)) > 0)
      yield differs(`${name} counts for the whole cluster; multiply it by the replicas of ingress-nginx.`);
  if (Number(annotations.text('auth-tls-verify-depth')) > 1)
    yield differs('auth-tls-verify-depth admits no intermediate CAs of clients; add them to ca.crt, and set it to 1.');
  for (const path of (spec?.rules ?? []).flatMap(({ http }) => http?.paths ?? []).map(textOf))
    if (path.startsWith('/.well-known/acme-challenge') && !ACME_PATH.test(path))
      yield differs(`${path} is not exempt from redirects and authentication; write /.well-known/acme-challenge/.`);
  if (metadata.annotations?.['external-dns.alpha.kubernetes.io/target'] !== undefined)
    yield differs(
      "external-dns keeps publishing the annotation target; make sure that it leads to Flotilla's address.",
    );
  if (new Set(status?.loadBalancer?.ingress?.flatMap(({ ip }) => ip?.includes(':') ?? [])).size > 1)
    yield differs('The Ingress has IPv4 and IPv6 addresses, but a class has only one; add a class for the other.');
}

/** ingress-nginx serves every host over HTTPS. A section `tls` makes it redirect all hosts, even unlisted ones. */
function* compareTls(site: Site, nginxDefault: string): Generator<MigrationIssue> {
  const { ingress, input } = site;
  const annotations = new Annotations(ingress);
  const hasTls = (ingress.spec?.tls ?? []).length > 0;
  if (input.list('Secret').length === 0) {
    if (hasTls || nginxDefault !== '') yield lacks('Secrets');
    return;
  }
  if (nginxDefault !== '' && input.get('Secret', ...partsOf(nginxDefault)) === undefined)
    yield lacks(`the default certificate of ingress-nginx, the Secret ${nginxDefault}`);
  for (const host of namesOf(ingress)) {
    const fits = (reference = ''): boolean => {
      const secret = tlsSecret(input, ...partsOf(reference), 'ingress');
      return secret.ok && (host === ANY_HOST ? reference === nginxDefault : covers(secret.dnsNames, host));
    };
    const bound = site.boundSecret(host);
    const isSecure = host !== ANY_HOST && (hasTls || bound !== undefined);
    if (!fits(bound ?? site.defaultSecret)) {
      if (fits(nginxDefault))
        yield differs(
          `${host} loses its certificate; set flotilla.dev/default-certificate: ${nginxDefault} on the IngressClass.`,
        );
      else if (isSecure) yield differs(`${host} gets a certificate for other names; list a Secret for it under tls.`);
    }
    const routes = site.resources.flatMap((it) => (it.kind === 'route' ? [it.value.route] : []));
    const own = routes.filter(({ match }) => match?.host === host);
    const paths = (ingress.spec?.rules ?? []).flatMap((rule) => (nameOf(rule) === host && rule.http?.paths) || []);
    const isExempt = annotations.flag('ssl-redirect') === false || paths.every((it) => ACME_PATH.test(textOf(it)));
    if (isSecure && !isExempt && own.some(({ pool }) => pool) && !own.some((it) => it.redirect?.scheme === 'https'))
      yield differs(`${host} is no longer redirected to HTTPS; list it under tls.`);
  }
}

function* compareGlobals(site: Site, flags: Flags): Generator<MigrationIssue> {
  const { ingress, input, isHttpsOpen } = site;
  // ingress-nginx always has a self-signed certificate, which is enough for a CDN that does not verify it.
  if (!isHttpsOpen && !settingsOf(ingress).isPassthrough && !flags.has('default-ssl-certificate'))
    yield differs('Port 443 stays closed, because no host of the class has TLS; if a CDN uses it, add a section tls.');
  if (settingsOf(ingress).isPassthrough && flags.get('enable-ssl-passthrough') !== 'true')
    yield differs('ingress-nginx ignores ssl-passthrough without --enable-ssl-passthrough; remove the annotation.');
  if (flags.has('default-backend-service') && ingress.spec?.defaultBackend === undefined)
    yield differs('Unmatched requests no longer reach --default-backend-service; add a defaultBackend.');
  if (![undefined, 'nginx.ingress.kubernetes.io'].includes(flags.get('annotations-prefix')))
    yield differs('ingress-nginx has another --annotations-prefix; rename the annotations.');
  const annotations = new Annotations(ingress);
  for (const flag of ['configmap', 'tcp-services-configmap', 'udp-services-configmap']) {
    const reference = flags.get(flag) ?? '';
    if (reference === '') continue;
    const map = input.get<KubernetesObject & { readonly data: Record<string, unknown> }>(
      'ConfigMap',
      ...partsOf(reference),
    );
    if (map === undefined) yield lacks(`the ConfigMap ${reference}`);
    // Only the keys are reported, because a value can contain credentials.
    const keys = Object.entries(map?.data ?? {})
      .filter(([key, value]) => !INTERNAL_KEYS.test(key) && !(SWITCHES.test(key) && value === 'false'))
      .map(([key]) => key)
      .filter((key) => !isMoved(key, map?.data ?? {}, site))
      .filter((key) => key.endsWith('snippet') || annotations.text(key.replace(/^global-/, '')) === undefined);
    const replacement = flag === 'configmap' ? 'annotations or ListenerSettings' : 'Services of type LoadBalancer';
    if (keys.length > 0) yield differs(`The ConfigMap ${reference} sets ${keys.join(', ')}; use ${replacement}.`);
  }
}
