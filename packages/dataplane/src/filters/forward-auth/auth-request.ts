/** Builds the headers that describe a client's request to the authentication server. */
import type { FilterRequest, HeaderField } from '@flotilla/shared';
import type { RequestView } from '../../filter/request.ts';
import { compileField, encodePathKey } from '../../filter/template.ts';
import { tokenList } from '../../message/field-lists.ts';
import { foldName } from '../../message/field-names.ts';
import { otherHost } from '../../routing/readings.ts';
import type { Pool } from '../../routing/table.ts';

/** Servers believe these, and some prefer X-Original-URL to X-Forwarded-Uri, so a client must not supply them. */
const DESCRIBES_REQUEST =
  /^(x-forwarded-.*|x-original-.*|forwarded|host|proxy|x-(real-ip|request-id|rewrite-url|auth-request-redirect))$/;
/** These apply to the client's connection or resource. If-None-Match could turn the server's 200 into a 304. */
const NOT_APPLICABLE = /^(if-.*|range|accept-encoding|content-encoding|trailer|proxy-connection|http2-settings)$/;
/** The filter sends these as the client presented them, even if an earlier filter has consumed them. */
const CREDENTIALS = new Set(['authorization', 'cookie']);

/** The parts of a request that servers can read differently. `path` is a path key. */
type Resource = Pick<FilterRequest, 'host' | 'path' | 'method'>;

/**
 * Returns what a backend could take the request for, Flotilla's own reading first. The server's rules are unknown, so it
 * must allow each. Returns null if the path must be rejected.
 */
export function resourcesOf(request: FilterRequest): Resource[] | null {
  const paths = (request as RequestView).pathReadings();
  if (paths === null) return null;
  const hosts = new Set([request.host, otherHost(request.host) ?? request.host]);
  const methods = [...new Set([request.method, request.method.toUpperCase()])];
  return [...hosts].flatMap((host) => paths.flatMap((path) => methods.map((method) => ({ host, path, method }))));
}

/** Returns the client's headers that the server gets. `identityNames` holds folded names. */
export function clientFields(
  request: FilterRequest,
  pool: Pool | undefined,
  identityNames: ReadonlySet<string>,
): HeaderField[] {
  // The backend does not get the client's headers that Connection lists, so the decision must not rest on them.
  const hopByHop = tokenList(request.headers.get('connection') ?? '')?.map(foldName) ?? [];
  return (request as RequestView).outgoingHeaders(pool).filter(([name]) => {
    const folded = foldName(name);
    if (CREDENTIALS.has(folded) || identityNames.has(folded) || hopByHop.includes(folded)) return false;
    return !DESCRIBES_REQUEST.test(folded) && !NOT_APPLICABLE.test(folded);
  });
}

function urlOf({ authority, query }: FilterRequest, { host, path }: Resource): { authority: string; uri: string } {
  const port = /:\d+$/.exec(authority)?.[0] ?? '';
  return { authority: host + port, uri: encodePathKey(path) + (query === '' ? '' : `?${query}`) };
}

/** Returns a function that applies the configured headers. Their variables describe the reading that is checked. */
export function compileHeaders(
  configured: Readonly<Record<string, string>>,
): (fields: HeaderField[], request: FilterRequest, resource: Resource) => HeaderField[] {
  const templates = Object.entries(configured).map(([name, value]) => [name, compileField(value)] as const);
  const names = new Set(Object.keys(configured).map(foldName));
  return (fields, request, resource) => {
    if (templates.length === 0) return fields;
    const { captures, clientIp, headers, port, query, requestId, scheme } = request;
    const { authority, uri: target } = urlOf(request, resource);
    const input = { ...resource, authority, target, captures, clientIp, headers, port, query, requestId, scheme };
    const added = templates.map(([name, value]): HeaderField => [name, value(input)]);
    return [...fields.filter(([name]) => !names.has(foldName(name))), ...added.filter(([, value]) => value !== '')];
  };
}

export function describingFields(request: FilterRequest, resource: Resource, sendOriginalUrl = false): HeaderField[] {
  const { clientIp, scheme } = request;
  const { method } = resource;
  const { authority, uri } = urlOf(request, resource);
  const fields: HeaderField[] = [
    ['X-Forwarded-Method', method],
    ['X-Forwarded-Proto', scheme],
    ['X-Forwarded-Host', authority],
    ['X-Forwarded-Uri', uri],
    ['X-Forwarded-For', clientIp],
    ['X-Real-IP', clientIp],
    ['X-Request-Id', request.requestId],
  ];
  if (sendOriginalUrl) fields.push(['X-Original-URL', `${scheme}://${authority}${uri}`], ['X-Original-Method', method]);
  return fields;
}
