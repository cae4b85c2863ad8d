/**
 * Recognizes a server that rejects every request of a site, because it wants TLS or another host name. The default check
 * of an app accepts such a status, which working servers also send for `/`, so only the body can tell them apart.
 */
import { REJECTIONS } from '@flotilla/shared';
import type { ProbeTarget } from './target.ts';

const MISDIRECTED = 421;
const STATUSES = [400, 403, MISDIRECTED];

/** The error pages of nginx, Apache, Go, Tomcat and Cheroot. */
const WANTS_TLS =
  /plain HTTP request was sent to HTTPS|plain HTTP to an SSL-enabled|HTTP request to an HTTPS server|port requires TLS|only speaks HTTPS/;
/** The error pages of frameworks, and the setting in which each lists its host names. */
const HOST_SETTINGS: readonly (readonly [page: RegExp, setting: string])[] = [
  [/DisallowedHost|<h1>Bad Request \(400\)<\/h1>/, "Django's ALLOWED_HOSTS"],
  [/Blocked hosts?: /, "Rails' config.hosts"],
  [/Blocked request\. This host/, "Vite's allowedHosts"],
  [/Invalid host ?(header|name)|Host not permitted/i, "the backend's allowed hosts"],
];

/** True if the body of a response with this status may show that clients are rejected too. */
export function mayReject({ health, isPage, isTrafficPort }: ProbeTarget, status: number): boolean {
  if (!STATUSES.includes(status) || isTrafficPort !== true || !health.tls || health.tlsOptions !== null) return false;
  // A check that expects just this status provokes it on purpose, as in front of a server whose TLS is passed through.
  const isMeant = health.expectStatus.includes(status) && !STATUSES.every((each) => health.expectStatus.includes(each));
  return isPage === true || !isMeant;
}

/** Returns what to append to the detail of a result, or '' if the response shows no such cause. */
export function rejectionAdvice(target: ProbeTarget, status: number, body: string): string {
  if (!mayReject(target, status)) return '';
  if (target.tls === null && WANTS_TLS.test(body)) return `, ${REJECTIONS.tls}; add "upstream: { tls: {} }"`;
  const { host } = target.health;
  // Without a host, the check names the backend's address, which clients do not.
  if (host === null) return '';
  const [, setting] = HOST_SETTINGS.find(([page]) => page.test(body)) ?? [];
  if (setting !== undefined) return `, ${REJECTIONS.host}; add "${host}" to ${setting}`;
  return status === MISDIRECTED ? `, ${REJECTIONS.host}; add "routes: [{ rewrite: { host: ITS_NAME } }]"` : '';
}
