/** Says what is wrong with a response, given what the people of the company intend. It knows no algorithm of the product. */
import { authorityOf, getsOffered, hostOf, OFFERED, type Spec, visitedHosts } from './app-file.ts';
import type { Response, Visit } from './browser.ts';
import type { Features, Step } from './story.ts';

export type Rule = 'served' | 'truthful' | 'isolated' | 'no memory' | 'transparent';

/** What an app should be at one time. */
export interface Intent {
  readonly spec: Spec;
  readonly isDeleted: boolean;
  readonly isClosed: boolean;
  readonly password: string;
  /** The serial number of the uploaded certificate. */
  readonly serial: string;
  readonly release: string;
  /** Older content has been purged. */
  readonly edition: number;
  /** False while the backends or the file are broken. Visitors may then get errors, but still nothing that is not theirs. */
  readonly isSound: boolean;
  /** True while a server is leaving, with the sessions that only it has. */
  readonly movesSessions: boolean;
  /** True while one release replaces another at once, so that a page may miss its script. */
  readonly isCutover: boolean;
}

export interface Exchange {
  readonly visit: Visit;
  readonly method: string;
  readonly path: string;
  /** The statuses that the application may give. */
  readonly expected: readonly number[];
  readonly response: Response;
}

export interface Violation {
  readonly rule: Rule;
  readonly text: string;
  /** The step that was running or had run last, and the number of its act. */
  readonly step: Step;
  readonly act: number;
  /** Null if only the admin is concerned. `steps` are those that the app has begun. */
  readonly app: {
    readonly position: number;
    readonly features: Features;
    readonly spec: Spec;
    readonly steps: readonly Step[];
  } | null;
  /** The commands and events so far. */
  readonly log: readonly string[];
}

const got = ({ status, error, headers }: Response): string =>
  status === 0 ? `fails with ${error}` : `gets ${[status, headers['x-flotilla-error'] ?? []].flat().join(' ')}`;

/** These hold whatever else goes on. */
function foreignContent(application: string, { visit, path, response: { page } }: Exchange): string | null {
  if (page === null) return null;
  if (page.app !== application) return `gets a page of the app ${page.app}`;
  if (page.path !== path) return `gets the page ${page.path}`;
  return page.user === null || page.user === visit.visitor.user ? null : `gets the page of another user`;
}

function wrongAccess(
  name: string,
  { spec, ...intent }: Intent,
  { visit, path, response }: Exchange,
): string | null | undefined {
  const isRefused = (...statuses: number[]) =>
    response.page === null && (statuses.includes(response.status) || !intent.isSound);
  if (intent.isDeleted || !visitedHosts(name, spec).includes(visit.host))
    return response.page === null ? null : 'is served although the host was removed';
  if (intent.isClosed) return isRefused(503, 401, 403) ? null : `${got(response)} although the app is closed`;
  if (spec.login !== 'none' && visit.password !== intent.password)
    return isRefused(401, 403) ? null : `${got(response)} without the current password`;
  if (spec.filter === 'deny' && path === '/admin') return isRefused(403) ? null : `${got(response)} despite the rule`;
  return undefined;
}

function wrongCertificate(name: string, { spec, serial }: Intent, { visit, response }: Exchange): string | null {
  const { certificate } = response;
  if (certificate === undefined) return null;
  if (certificate.authority !== authorityOf(spec))
    return `gets a certificate of the CA "${certificate.authority}" instead of "${authorityOf(spec)}"`;
  if (certificate.authority === 'own' && certificate.serial !== serial) return 'gets a replaced certificate';
  const isOffered = certificate.names.includes(OFFERED.domain);
  if (isOffered === (getsOffered(spec) && visit.host === hostOf(name))) return null;
  return isOffered ? "gets the cluster's wildcard instead of its own order" : "does not get the cluster's wildcard";
}

function wrongContent({ spec, ...intent }: Intent, { path, expected, response }: Exchange): string | null {
  const { page, status, headers } = response;
  const isScript = path.startsWith('/assets/');
  if (isScript && intent.isCutover) return null;
  if (!expected.includes(status)) return got(response);
  if (page === null) return status === 304 ? null : `gets a ${status} that no application has made`;
  if (status !== 101 && headers['x-label'] !== spec.label) return 'gets the headers of another version of the file';
  if (isScript || status === 404) return null;
  if (page.release === intent.release) return null;
  // A deployment only expires pages, so one of an earlier release may hide a failure.
  const cause = replacesError(response) ? ' in place of an error' : '';
  return `gets release ${page.release} instead of ${intent.release}${cause}`;
}

const replacesError = ({ headers }: Response): boolean => String(headers['cache-status']).includes('stale-if-error');

/** Checks the rules for cached pages, which apply during an outage too. */
function wrongFromCache({ edition }: Intent, { path, response }: Exchange): string | null {
  const { page, status, headers } = response;
  if (page === null || path.startsWith('/assets/') || status === 404) return null;
  if (page.edition < edition) return 'gets a page that was purged';
  const isUnconfirmed = replacesError(response) && /\bmax-age=0/.test(headers['cache-control'] ?? '');
  return isUnconfirmed ? 'gets a page with max-age=0 that no server has confirmed' : null;
}

/**
 * Returns why the response fits none of the intents that were in force during its request, or null. Without
 * intents, the response only must not be somebody else's.
 */
export function complaint(
  names: { app: string; application: string },
  intents: readonly Intent[],
  exchange: Exchange,
): string | null {
  const complaints = intents.map((intent) => {
    const access = wrongAccess(names.app, intent, exchange);
    if (access !== undefined) return access;
    if (!intent.isSound) return wrongFromCache(intent, exchange);
    return (
      wrongCertificate(names.app, intent, exchange) ??
      wrongContent(intent, exchange) ??
      wrongFromCache(intent, exchange)
    );
  });
  const text =
    foreignContent(names.application, exchange) ??
    (complaints.includes(null) ? null : [...new Set(complaints)].join(', or else ') || null);
  const { visit, method, path, response } = exchange;
  const cache = response.headers['cache-status'] === undefined ? '' : ` (${String(response.headers['cache-status'])})`;
  return (
    text &&
    `${method} ${visit.isSecure ? 'https' : 'http'}://${visit.host}${path} through ${visit.node} ${text}${cache}`
  );
}
