/** Writes the file of an app as its team would. */
import { hash } from 'node:crypto';
import { SERVER_PORT } from './servers.ts';
import { type Authority, CORPORATE_ZONE, ZONE } from './services.ts';
import type { Features } from './story.ts';

/** What the file says. */
export interface Spec extends Features {
  /** Each response has it in a header. */
  readonly label: string;
  readonly ca: 'default' | 'staging';
  readonly backends: readonly string[];
}

/** What the file refers to. */
export interface Surroundings {
  readonly name: string;
  readonly loginServer: string;
  readonly nextServers: readonly string[];
  readonly stagingDirectory: string;
  /** Whether the pool is not adaptive. */
  readonly isPlain: boolean;
  /** Whether the app is on the servers of another one, whose login it does not have. */
  readonly isPublic: boolean;
}

/** The admin's password file, which several apps use. */
export const SHARED_SECRET = 'staff';
/** The wildcard that the cluster file orders, and thereby offers to all apps. */
export const OFFERED = { name: 'corporate', domain: `*.${CORPORATE_ZONE}` };
/** The app that owns the certificates that others borrow. */
export const LENDER = 'agency';

export const nameOf = ({ owner, zone }: Features, number: number): string =>
  `${owner}-${zone === 'corporate' ? 'corp-' : ''}${String(number).padStart(3, '0')}`;
export const hostOf = (name: string): string => `${name}.${name.includes('-corp-') ? CORPORATE_ZONE : ZONE}`;
export const serviceNameOf = (name: string): string => `${name}.servers.internal`;
export const nextPoolOf = (name: string): string => `${name}-next`;
export const secretOf = (name: string, { uploads }: Spec): string =>
  uploads === 'borrowed' ? SHARED_SECRET : `${name}-users`;
export const passwordFile = (password: string): string => `staff:{SHA}${hash('sha1', password, 'base64')}`;

/** The hosts that visitors use. */
export const visitedHosts = (name: string, { subdomains }: Spec): string[] =>
  subdomains === 'none' ? [hostOf(name)] : [hostOf(name), `anna.${hostOf(name)}`];

export const authorityOf = ({ certificate, ca }: Spec): Authority => (certificate === 'uploaded' ? 'own' : ca);

/** Whether the main host gets the cluster's wildcard. A file with `acme` asks for its own order. */
export const getsOffered = ({ zone, certificate, ca }: Spec): boolean =>
  zone === 'corporate' && certificate === 'ordered' && ca === 'default';

/** None of these limits is reached. */
const FILTERS: Readonly<Record<Features['filter'], object | null>> = {
  none: null,
  compress: { type: 'compress', minBytes: 1 },
  cors: { type: 'cors', origins: ['https://partner.example.com'] },
  deny: { type: 'deny', when: { pathPrefix: '/admin' } },
  'error-page': { type: 'error-page', statusClasses: ['5xx'], body: 'We will be back soon.' },
  'rate-limit': { type: 'rate-limit', requests: 100_000, perMs: '1s' },
  'concurrency-limit': { type: 'concurrency-limit', requests: 10_000 },
  'rewrite-response': { type: 'rewrite-response', cookieFlags: [{ httpOnly: true }] },
};

function cacheOf({ cache, framework }: Spec): object | null {
  if (cache === 'none') return null;
  if (cache === 'lifetime') return { type: 'cache', lifetimeMs: '1m' };
  if (cache === 'ignoring') return { type: 'cache', lifetimeMs: '1m', ignoreCookies: ['_ga'] };
  // The manual says that Next.js must not be trusted.
  return { type: 'cache', ...(cache === 'trusting' && framework !== 'next' && { trustBackend: true }) };
}

function filtersOf(spec: Spec, around: Surroundings): object[] {
  const { name } = around;
  const login = {
    none: null,
    basic: { type: 'basic-auth', users: secretOf(name, spec) },
    forward: { type: 'forward-auth', pool: `${name}-login`, path: '/check' },
  }[spec.login];
  const privacy = {
    type: 'headers',
    when: { pathPrefix: '/account' },
    response: { statusClasses: ['2xx'], set: { 'Cache-Control': 'private' } },
  };
  const drawn = FILTERS[spec.filter];
  const other = spec.filter.endsWith('-limit') ? { ...drawn, name: `${name}-all` } : drawn;
  const label = { type: 'headers', response: { set: { 'X-Label': spec.label } } };
  return [cacheOf(spec), login, other, spec.framework === 'careless' ? privacy : null, label].filter(
    (filter) => filter !== null,
  );
}

export function appFile(spec: Spec, around: Surroundings): object {
  const { name, isPlain } = around;
  const host = hostOf(name);
  const pool = {
    ...(spec.affinity === 'cookie' && { affinity: { type: 'cookie' } }),
    ...{ guess: {}, path: { health: { path: '/ready' } }, none: { health: { protocol: 'none' } } }[spec.check],
    ...(isPlain && { adaptive: false }),
  };
  const login = { name: `${name}-login`, health: { path: '/ready' }, backends: [around.loginServer] };
  // The manual asks for this if DNS returns only some of the private addresses each time.
  const delay = spec.discovery === 'some' && { removeAfterMs: '30s' };
  const next = { name: nextPoolOf(name), ...pool, backends: around.nextServers };
  return {
    app: name,
    hosts: [host, ...{ none: [], listed: [`anna.${host}`], wildcard: [`*.${host}`] }[spec.subdomains]],
    ...(spec.discovery === 'none'
      ? { backends: spec.backends }
      : { discover: { name: serviceNameOf(name), port: SERVER_PORT, ...delay } }),
    ...pool,
    ...(spec.certificate === 'none' && { plainHttp: true }),
    ...(spec.certificate === 'uploaded' && { certificate: name }),
    ...(spec.certificate === 'ordered' && spec.ca === 'staging' && { acme: { directory: around.stagingDirectory } }),
    ...(around.isPublic && { public: true }),
    filters: filtersOf(spec, around),
    pools: [...(spec.login === 'forward' ? [login] : []), ...(around.nextServers.length > 0 ? [next] : [])],
  };
}
