/** Host name patterns: an exact name, `*.example.com` for subdomains at any depth, or `*` for all names. */
import { coversHost } from '@flotilla/shared';

export const ANY_HOST = '*';
const RANK_MAX = 999;

/** Returns the wildcard patterns that include `host`, from the most specific to `*`. */
export function widerPatterns(host: string): string[] {
  if (host === ANY_HOST) return [];
  const patterns: string[] = [];
  for (let dot = host.indexOf('.', host.startsWith('*') ? 2 : 0); dot >= 0; dot = host.indexOf('.', dot + 1))
    patterns.push(`*${host.slice(dot)}`);
  return [...patterns, ANY_HOST];
}

/** Returns the patterns for the names that both a listener and a route accept. */
export function intersect(listenerHost: string, routeHosts: readonly string[]): string[] {
  if (routeHosts.length === 0) return [listenerHost];
  const common = routeHosts.flatMap((host) => {
    if (coversHost(listenerHost, host)) return [host];
    return coversHost(host, listenerHost) ? [listenerHost] : [];
  });
  return [...new Set(common)];
}

/** Returns a fixed-length sort key that puts exact names first, then longer wildcards. */
export function hostRank(host: string): string {
  return host.startsWith('*') ? String(RANK_MAX - host.length) : '000';
}
