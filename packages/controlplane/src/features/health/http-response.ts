/**
 * Evaluates the status and headers of a response to a check, for all HTTP versions. The status alone decides whether
 * the check passes. The rest of a response can only add the kind of a failure, or a remedy.
 */
import { type HealthSpec, isObject, type PatroniRole, patroniRoles } from '@flotilla/shared';
import { type Outcome, SERVER_BUSY } from './attempt.ts';
import { down, otherRole } from './conversation.ts';
import { PAGE_BODY_MAX_BYTES, PROBE_BODY_MAX_BYTES } from './limits.ts';
import { rejectionAdvice } from './rejections.ts';
import { HTTPS_REDIRECT } from './state/current-health.ts';
import type { ProbeResponse, ProbeTarget } from './target.ts';

/** By lower-case name. */
export type ResponseHeaders = Pick<ReadonlyMap<string, string>, 'get'>;

const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const TOO_MANY_REQUESTS = 429;
const SERVER_ERROR = 500;
const UNAVAILABLE = 503;

export const dependsOnHeaders = (status: number): boolean => status === TOO_MANY_REQUESTS || REDIRECTS.has(status);

/** Without `headers`, the result is that of a response that has none. */
export function evaluateStatus(target: ProbeTarget, status: number, headers?: ResponseHeaders, body = ''): Outcome {
  const { expectStatus, otherRoleStatus } = target.health;
  const detail = `status ${status}`;
  if (otherRoleStatus?.includes(status) === true) return otherRole(detail);
  const ok = expectStatus.includes(status);
  if (REDIRECTS.has(status)) return { ok, detail: detail + redirectAdvice(target, headers?.get('location')) };
  // Servers also use 503 and a bare 429 to report that they are not the primary, so neither may keep connections open.
  const isBusy = !ok && status === TOO_MANY_REQUESTS && headers?.get('retry-after') !== undefined;
  return isBusy ? busy(target, detail) : { ok, detail: detail + rejectionAdvice(target, status, body) };
}

const isHtml = (contentType = ''): boolean => /^text\/html\b/i.test(contentType);

/** How much of a page is read. An event stream never ends, so its head has to do. */
export function pageMaxBytes(contentType = ''): number {
  if (/^text\/event-stream\b/i.test(contentType)) return 0;
  return isHtml(contentType) ? PAGE_BODY_MAX_BYTES : PROBE_BODY_MAX_BYTES;
}

export const withBody = (head: ProbeResponse, body: string): ProbeResponse =>
  isHtml(head.contentType) ? { ...head, html: body } : head;

/** Evaluates a page whose body is complete. */
export const evaluatePage = (target: ProbeTarget, status: number, body = ''): Outcome => ({
  ok: status < SERVER_ERROR,
  detail: `status ${status}${rejectionAdvice(target, status, body)}`,
});

/** An overloaded agent on another port reveals nothing about its server, which may have been demoted meanwhile. */
export function busy({ isTrafficPort }: ProbeTarget, detail: string): Outcome {
  return isTrafficPort === true ? { ...down(detail), code: SERVER_BUSY } : down(detail);
}

/** Only a redirect to the same path is about the scheme. Others lead to a login page, for example. */
function redirectAdvice({ health, tls }: ProbeTarget, location = ''): string {
  const url = URL.parse(location);
  const isSamePath = url?.pathname === URL.parse(`http://host${health.path}`)?.pathname;
  if (tls !== null || url?.protocol !== 'https:' || !isSamePath) return '';
  const claimsHttps = Object.entries(health.headers ?? {}).some(
    ([name, value]) => name.toLowerCase() === 'x-forwarded-proto' && value === 'https',
  );
  return claimsHttps
    ? `, ${HTTPS_REDIRECT}; make the backend trust X-Forwarded-Proto from the nodes`
    : `, ${HTTPS_REDIRECT}; add "X-Forwarded-Proto: https" to health.headers`;
}

/** True if the body of a response with this status may explain a failure. */
export function mayReportRole(health: HealthSpec, status: number): boolean {
  return status === UNAVAILABLE && !health.expectStatus.includes(status) && patroniRoles(health) !== undefined;
}

/**
 * Patroni responds with 503 to every server that an endpoint does not select, and describes the server in the body.
 * A server that has the required role has failed for another reason, such as replication lag or a lost leader lock.
 */
export function evaluateRole(health: HealthSpec, body: string): Outcome | null {
  const role = runningRole(body);
  if (role === null || patroniRoles(health)?.includes(role) !== false) return null;
  return otherRole(`status ${UNAVAILABLE}, running as ${role}`);
}

function runningRole(body: string): PatroniRole | null {
  let report: unknown;
  try {
    report = JSON.parse(body);
  } catch {
    // The server is not Patroni, so the status is all that is known.
    return null;
  }
  if (!isObject(report) || report['state'] !== 'running') return null;
  const { role } = report;
  if (role === 'master' || role === 'primary') return 'primary';
  if (role === 'standby_leader') return 'standby-leader';
  if (role !== 'replica') return null;
  if (report['quorum_standby'] === true) return 'quorum-replica';
  return report['sync_standby'] === true ? 'sync-replica' : 'async-replica';
}
