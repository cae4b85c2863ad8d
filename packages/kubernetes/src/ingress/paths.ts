/** Turns the paths of Ingress rules into route conditions, and ranks them. */
import { Regex, regexError } from '@flotilla/shared/runtime';
import type { IngressPath, Match } from './types.ts';

/** Leaves room for escaping within the limit of a condition. */
const PATH_MAX_CHARS = 500;
/** How much of two equally long expressions is compared. */
const COMPARED_BYTES = 24;
const SPECIAL = /[\\^$.|?*+()[\]{}]/g;

/** Like ingress-nginx, do not redirect or authenticate the paths that cert-manager adds for HTTP-01 challenges. */
export const ACME_PATH = /^\/\.well-known\/acme-challenge\/[\w-]*$/;

export interface PathCondition {
  readonly match: Match;
  /** Equal for equal conditions. */
  readonly key: string;
  /** Conditions with a lower rank are tried first. */
  readonly rank: string;
}

export const textOf = ({ path = '' }: IngressPath): string => (path === '' ? '/' : path);

/** With `edit-in-place`, cert-manager adds such a path to the Ingress of the site, before the others. */
export const isSolverPath = (path: IngressPath): boolean =>
  ACME_PATH.test(textOf(path)) && path.backend?.service?.name.startsWith('cm-acme-http-solver-') === true;

const escaped = (text: string): string => text.replaceAll(SPECIAL, '\\$&');
const isUsable = (text: string): boolean => text.length <= PATH_MAX_CHARS && /^\/\P{Cc}*$/u.test(text);

/** Compiling an expression is too slow to repeat for all paths after each change. */
const regexErrors = new WeakMap<IngressPath, string | null>();

/** Returns why a path cannot be matched, or null. */
export function pathError(path: IngressPath, isRegex: boolean): string | null {
  const text = textOf(path);
  if (!isUsable(text)) return `must begin with "/", and have at most ${PATH_MAX_CHARS} printable characters`;
  if (!isRegex || !/[\\?*+()[\]{}]/.test(text)) return null;
  return regexErrors.getOrInsertComputed(path, () => regexError(`(?i)^${text}`)?.split('; ')[0] ?? null);
}

/** Returns the text with which every match of an expression begins. */
export function literalPrefix(expression: string): string {
  if (hasTopLevelAlternative(expression)) return '/';
  return /^\/(?:[^\\^$.|?*+()[\]{}\p{Cc}](?![?*{])){0,400}/u.exec(expression)?.[0] ?? '/';
}

function hasTopLevelAlternative(expression: string): boolean {
  // The scan below can take quadratic time.
  if (expression.length > PATH_MAX_CHARS) return expression.includes('|');
  let depth = 0;
  for (const token of expression.match(/\\.|\[[^\]]*\]|[()|]/g) ?? []) {
    if (token === '|' && depth <= 0) return true;
    depth += Number(token === '(') - Number(token === ')');
  }
  return false;
}

/**
 * Follows ingress-nginx: on a host with expressions, every path is one, whatever its type. An unusable path matches
 * at least what it was meant to, so that its Ingress can be closed.
 */
export function conditionOf(
  path: IngressPath,
  host: { readonly usesRegex: boolean },
  wantsRegex: boolean,
): PathCondition {
  const text = textOf(path);
  if (host.usesRegex || !isUsable(text)) {
    const literal = wantsRegex || !isUsable(text) ? literalPrefix(text) : text;
    const pathRegex = `(?i)^${pathError(path, true) === null ? text : escaped(literal)}`;
    // Of two equally long paths, ingress-nginx prefers the later one in the alphabet: `/a/b/c` to `/a/(.)`.
    const reversed = Buffer.from(
      Buffer.from(text)
        .subarray(0, COMPARED_BYTES)
        .map((byte) => 255 - byte),
    );
    return { match: { pathRegex }, key: `~${pathRegex}`, rank: `1${longestFirst(text)}${reversed.toString('hex')}` };
  }
  if (path.pathType === 'Exact') return { match: { path: text }, key: `=${text}`, rank: '0' };
  if (path.pathType !== 'Prefix' && !text.endsWith('/')) {
    // For nginx, `/app` is also a prefix of `/apple`.
    const pathRegex = `^${escaped(text)}`;
    return { match: { pathRegex }, key: `~${pathRegex}`, rank: `1${longestFirst(text)}b` };
  }
  const pathPrefix = path.pathType === 'Prefix' ? text.replace(/(?<=.)\/+$/, '') : text;
  return { match: { pathPrefix }, key: pathPrefix, rank: `1${longestFirst(pathPrefix)}a` };
}

/**
 * nginx redirects `/app` to `/app/` if only the latter is a location. Returns the condition for such requests, or null if
 * the path is not of that kind. A path of the type `Prefix` matches them itself, as Kubernetes specifies.
 */
export function withoutFinalSlash({ match }: PathCondition): PathCondition | null {
  const text = match.path ?? match.pathPrefix ?? '';
  if (!/[^/]\/$/.test(text)) return null;
  const path = text.slice(0, -1);
  return { match: { path }, key: `=${path}`, rank: '0' };
}

/** Whether a request for a path without escapes meets the condition. */
export function accepts({ match: { path, pathPrefix, pathRegex } }: PathCondition, requested: string): boolean {
  if (typeof pathRegex === 'string') return new Regex(pathRegex).test(requested);
  if (typeof pathPrefix !== 'string') return requested === (path ?? requested);
  return requested === pathPrefix || requested.startsWith(pathPrefix.replace(/\/?$/, '/'));
}

const longestFirst = (text: string): string => String(9_999 - Math.min(text.length, PATH_MAX_CHARS));
