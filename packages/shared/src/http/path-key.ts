/** The normal form of a path, in which the proxy and the analysis of routes compare it with conditions. */
import { targetText } from './message-text.ts';

/** Matches a dot after a slash, double slashes, escapes, backslashes and parameters. Other paths are unambiguous. */
const AMBIGUOUS = /\/[./]|[%\\;]/;
const DOT_SEGMENT = /\/(?:\.|%2e){1,2}(?:\/|$)/i;
/** An escape, or a percent sign that begins none. */
const ESCAPE = /%(?:[0-9a-f]{2})?/gi;
const SLASHES = /\/{2,}/g;
/** Escapes that are not decoded, because the decoded character would change the meaning of the path. */
const PRESERVED_ESCAPES = ['%2F', '%5C', '%25'];

export function isAmbiguousPath(path: string): boolean {
  return AMBIGUOUS.test(path);
}

/** Removes dot segments as in RFC 3986 §5.2.4, also treating `%2e` as a dot. Never goes above the root. */
export function withoutDotSegments(path: string): string {
  if (!DOT_SEGMENT.test(path)) return path;
  const output: string[] = [];
  const segments = path.slice(1).split('/');
  for (const [index, segment] of segments.entries()) {
    const dots = segment.length > 6 ? segment : segment.replace(/%2e/gi, '.');
    if (dots !== '.' && dots !== '..') {
      output.push(segment);
      continue;
    }
    if (dots === '..') output.pop();
    if (index === segments.length - 1) output.push('');
  }
  return `/${output.join('/')}`;
}

/**
 * Returns the form of a path that rules are compared with: escapes decoded and repeated slashes collapsed. Every percent
 * sign in a key begins a preserved escape, so decoding cannot form a new one, as it would in `%%361`.
 */
export function pathKey(path: string): string {
  return path.replace(ESCAPE, decoded).replace(SLASHES, '/');
}

/** Returns the key of a request's path. */
export function normalizedPath(path: string): string {
  return isAmbiguousPath(path) ? pathKey(withoutDotSegments(path)) : path;
}

/** Returns the key for a path from the configuration, which may contain unescaped characters. */
export function configuredPathKey(path: string): string {
  return normalizedPath(targetText(path));
}

function decoded(escape: string): string {
  const upper = escape === '%' ? '%25' : escape.toUpperCase();
  return PRESERVED_ESCAPES.includes(upper) ? upper : String.fromCharCode(Number.parseInt(escape.slice(1), 16));
}

export function hasPathPrefix(prefix: string, path: string): boolean {
  if (!path.startsWith(prefix)) return false;
  return (
    path.length === prefix.length || prefix.endsWith('/') || path.charCodeAt(prefix.length) === 0x2f || prefix === ''
  );
}
