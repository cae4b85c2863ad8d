/** Precomputes the header edits and rewrites of each route, to keep that work off the request path. */
import { type HeaderEdits, hostText, type RouteSpec, targetText } from '@flotilla/shared';
import { foldName } from '../../message/field-names.ts';
import { configuredField, type Field, retained } from '../../message/field.ts';
import { configuredPathKey, offsetsInPath, withoutLeadingHost } from '../../routing/path-normalization.ts';

export interface PreparedEdits {
  /** The folded names of the headers that the route removes or replaces. */
  readonly drop: readonly string[];
  readonly add: readonly Field[];
  /** True if the generated X-Request-Id must be omitted too. */
  readonly hidesRequestId: boolean;
  /** The names in `drop` that the proxy would normally generate, and must omit. */
  readonly replaced: readonly string[];
}

export interface RouteEdits {
  readonly request: PreparedEdits;
  readonly response: PreparedEdits;
  /** True if the route removes or sets Via, so that the generated one is omitted. */
  readonly hidesVia: boolean;
  /** The Host to send to the backend, or null to keep the client's. */
  readonly host: string | null;
  /** The replacement for the matched prefix, without a trailing slash, or null to keep the prefix. */
  readonly base: string | null;
}

/** Framing headers cannot be edited, because that could turn a body into a smuggled message. */
const FRAMING = ['content-length', 'transfer-encoding'];
const REAL_IP = 'x-real-ip';
const GENERATED_FIELDS = [
  'x-forwarded-for',
  'x-forwarded-proto',
  'x-forwarded-host',
  'x-forwarded-client-cert',
  'x-request-id',
  REAL_IP,
];
const prepared = new WeakMap<RouteSpec, RouteEdits>();

export function routeEdits(spec: RouteSpec): RouteEdits {
  let edits = prepared.get(spec);
  if (edits === undefined) {
    const { rewrite, headers } = spec;
    const host = rewrite.host ?? headers.request.set.find(({ name }) => foldName(name) === 'host')?.value ?? null;
    const request = prepare(headers.request, [...FRAMING, 'host']);
    edits = {
      request,
      hidesVia: request.drop.includes('via'),
      response: prepare(headers.response, FRAMING),
      host: host === null ? null : hostText(host),
      base: rewrite.pathPrefix === null ? null : withoutLastSlash(targetText(rewrite.pathPrefix)),
    };
    prepared.set(spec, edits);
  }
  return edits;
}

/** Edits of the names in `untouched` are ignored, because those headers are written elsewhere. */
function prepare({ set, remove }: HeaderEdits, untouched: readonly string[]): PreparedEdits {
  const lines = set.filter(({ name }) => !untouched.includes(foldName(name)));
  const names = lines.map(({ name }) => foldName(name));
  const removesRealIp = remove.some((name) => foldName(name) === REAL_IP);
  const drop = [...remove.map(foldName).filter((name) => !untouched.includes(name)), ...names];
  return {
    drop,
    hidesRequestId: drop.includes('x-request-id'),
    add: lines.map(({ name, value }) => retained(configuredField(name, value))),
    replaced: [...names.filter((name) => GENERATED_FIELDS.includes(name)), ...(removesRealIp ? [REAL_IP] : [])],
  };
}

/** Replaces the matched prefix of a request target, without doubling or dropping slashes. */
export function rewriteTarget(spec: RouteSpec, target: string): string {
  const { base } = routeEdits(spec);
  if (base === null || target === '*') return target;
  const matched = withoutLastSlash(spec.match.pathPrefix ?? '');
  // The target may spell the prefix differently, and so with a different length.
  const isLiteral = target.startsWith(matched) && !matched.includes('%');
  const rest = target.slice(isLiteral ? matched.length : offsetsInPath(target)[configuredPathKey(matched).length]);
  if (base === '') return withoutLeadingHost(rest);
  return rest === '' || rest.startsWith('/') || rest.startsWith('?') ? base + rest : `${base}/${rest}`;
}

function withoutLastSlash(path: string): string {
  return path.endsWith('/') ? path.slice(0, -1) : path;
}
