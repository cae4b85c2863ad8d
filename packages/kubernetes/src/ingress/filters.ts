/** Translates the annotations for client networks, CORS and limits to filters. */
import { resourceName } from '@flotilla/controlplane/provider';
import { DURATION_MAX_MS, isCidr } from '@flotilla/shared/schema';
import { type Annotations, Refusal } from './annotations.ts';
import type { Filter, Ingress } from './types.ts';

const CORS_METHODS = ['GET', 'PUT', 'POST', 'DELETE', 'PATCH', 'OPTIONS'];
const CORS_HEADERS =
  'DNT Keep-Alive User-Agent X-Requested-With If-Modified-Since Cache-Control Content-Type Range Authorization'.split(
    ' ',
  );
const BURST_MULTIPLIER = 5;
/** The period of each limit. As in nginx, `limit-connections` counts the requests that are in progress. */
const LIMIT_PERIODS_MS = { 'limit-connections': null, 'limit-rps': 1_000, 'limit-rpm': 60_000 };

/** They run before authentication, which would reject CORS preflights. */
export function filtersOf(annotations: Annotations, ingress: Ingress): Filter[] {
  return [...sourceRanges(annotations), ...cors(annotations), ...limits(annotations, ingress)];
}

function sourceRanges(annotations: Annotations): Filter[] {
  const allowed = ['allowlist-source-range', 'whitelist-source-range'].map((name) => networks(annotations, name));
  const denied = networks(annotations, 'denylist-source-range');
  const conditions = [
    ...(denied === undefined ? [] : [{ clientIp: denied }]),
    ...allowed.flatMap((clientIp) => (clientIp === undefined ? [] : [{ not: [{ clientIp }] }])),
  ];
  return conditions.map((when) => ({ type: 'deny', when }));
}

function networks(annotations: Annotations, name: string): string[] | undefined {
  const list = annotations.list(name);
  // A chart that produced no entries must not open the Ingress to everyone.
  if (list?.length === 0) throw new Refusal(`${name} is empty; add a network, or remove the annotation`);
  const invalid = list?.find((network) => !isCidr(network));
  if (invalid !== undefined) throw new Refusal(`${name} has "${invalid}"; write networks such as 10.0.0.0/8`);
  return list;
}

function cors(annotations: Annotations): Filter[] {
  const listed = annotations.list('cors-allow-origin') ?? [];
  const methods = (annotations.list('cors-allow-methods') ?? CORS_METHODS).map((method) => method.toUpperCase());
  const headers = annotations.list('cors-allow-headers') ?? CORS_HEADERS;
  const exposed = annotations.list('cors-expose-headers') ?? [];
  const wantsCredentials = annotations.flag('cors-allow-credentials') ?? true;
  const maxAgeMs = Math.min((annotations.seconds('cors-max-age') ?? Infinity) * 1_000, DURATION_MAX_MS);
  if (annotations.flag('enable-cors') !== true) return [];
  // Browsers ignore wildcards in responses to requests with credentials, so dropping either allows the same requests.
  const isPublic = listed.length === 0 || listed.includes('*');
  const credentials = wantsCredentials && !isPublic;
  const exposedHeaders = exposed.filter((name) => !credentials || name !== '*');
  const origins = isPublic ? ['*'] : listed.map(originAsSent);
  return [{ type: 'cors', origins, methods, headers, exposedHeaders, credentials, maxAgeMs }];
}

function originAsSent(origin: string): string {
  const bare = origin.toLowerCase().replace(/\/$/, '');
  return bare.replace(bare.startsWith('https:') ? /:443$/ : /:80$/, '');
}

function limits(annotations: Annotations, { metadata }: Ingress): Filter[] {
  return Object.entries(LIMIT_PERIODS_MS).flatMap(([annotation, perMs]): Filter[] => {
    const text = annotations.text(annotation) ?? '0';
    if (perMs === null && text === '') return [];
    if (!/^\d+$/.test(text)) throw new Refusal(`${annotation} must be a whole number`);
    const requests = Number(text);
    if (requests === 0) return [];
    const clientIp = networks(annotations, 'limit-allowlist') ?? networks(annotations, 'limit-whitelist');
    // The name makes the paths of the Ingress share their budgets.
    const name = resourceName(annotation, metadata.namespace ?? '', metadata.name);
    const exemption = clientIp === undefined ? {} : { when: { not: [{ clientIp }] } };
    // With `scope: node`, an upgrade would tighten the limit of running sites.
    if (perMs === null) return [{ type: 'concurrency-limit', name, requests, ...exemption }];
    const burst = requests * (Number(annotations.text('limit-burst-multiplier')) || BURST_MULTIPLIER);
    return [{ type: 'rate-limit', name, requests, perMs, burst, headers: 'rejected', ...exemption }];
  });
}
