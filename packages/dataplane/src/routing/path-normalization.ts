/**
 * The one definition of how a path can be read. Routes, conditions, rewrites and filters all use it, to keep the
 * invariant in `readings.ts`.
 *
 * Spellings with the same key are the same path. Beyond that, servers differ: some treat `%2F` and `\` as a slash, `;` as
 * the start of a parameter, and `//x` as a host. {@link readPath} lists the results.
 */
import { isAmbiguousPath, pathKey, withoutDotSegments } from '@flotilla/shared';

export { configuredPathKey, isAmbiguousPath, normalizedPath, pathKey, withoutDotSegments } from '@flotilla/shared';

/** Matches what a lenient server reads differently from the key. */
const LENIENT = /[\\;]|%(?:2f|5c|3b|0a)/i;
const PARENT_SEGMENT = /\/\.\.(?:\/|$)/;
/** The parts of a path that become one character or one preserved escape of its key. */
const KEY_UNIT = /%[0-9a-f]{2}|\/+|[^]/gi;
/** What `new URL` and Python's `urlsplit` take for a host. */
const LEADING_HOSTS = [/^\/[/\\]+[^/\\]*/, /^\/\/[^/]*/];
/** Each reading is matched against the routes, so their number bounds the work for one request. */
const READINGS_MAX_COUNT = 24;

type Edit = (text: string) => string;
const removing =
  (pattern: RegExp): Edit =>
  (text) =>
    text.replace(pattern, '');
const separating =
  (pattern: RegExp): Edit =>
  (text) =>
    text.replace(pattern, '/');

/** The steps of a lenient server, in order. It makes at most one edit of each step. */
const LENIENT_STEPS: readonly (readonly Edit[])[] = [
  // Servlet containers remove parameters before they decode, and Python's `urlparse` only those of the last segment.
  [removing(/;[^/]*/g), (text) => text.replace(/(^|\/)([^/;]*);[^/]*$/, '$1$2')],
  [separating(/\\/g), separating(/%2f/gi), separating(/\\|%2f/gi)],
  [removing(/(?:;|%3b)[^/]*/gi)],
  [separating(/\\|%2f|%5c/gi)],
  [removing(/(?:;|%3b)[^/]*/gi)],
  // In Python, PCRE and Java, `$` also matches before a final line break.
  [removing(/(?:%0d)?%0a$/i)],
];

/** The start and end offsets of a substring. */
export type Span = readonly [start: number, end: number];

/** The keys of what servers can read from one path. No key occurs twice. */
export interface PathReadings {
  readonly key: string;
  /** The readings of servers that know more separators. */
  readonly lenient: readonly string[];
  /** The readings of servers that take the `x` of `//x/admin` for a host. */
  readonly afterHost: readonly string[];
}

/**
 * Returns the readings of a path as a backend would receive it. Returns null if it must not be forwarded to a backend that
 * rules protect: if a server could see a `..` segment or a NUL byte in it, or if it has too many readings.
 */
export function readPath(path: string): PathReadings | null {
  if (!isAmbiguousPath(path)) return { key: path, lenient: [], afterHost: [] };
  const rests = LEADING_HOSTS.filter((host) => host.test(path)).map((host) => `/${path.replace(host, '')}`);
  const own = keysOf(lenientForms([path], 0));
  const hosted = keysOf([...new Set(rests)].flatMap((rest) => lenientForms([rest], 0)));
  if (own === null || hosted === null) return null;
  const [key = '', ...lenient] = own;
  return { key, lenient, afterHost: hosted.filter((other) => !own.includes(other)) };
}

/**
 * Returns the readings of a path of which a backend receives only some spans, because it is rewritten. The backend reads
 * those leniently, but the rest has been read strictly by Flotilla. Returns null like {@link readPath}.
 */
export function readSpans(path: string, spans: readonly Span[]): string[] | null {
  const parts: string[] = [];
  let at = 0;
  for (const [start, end] of spans.toSorted(([a], [b]) => a - b)) {
    if (end <= at) continue;
    parts.push(path.slice(at, Math.max(at, start)), path.slice(Math.max(at, start), end));
    at = end;
  }
  return keysOf(lenientForms([...parts, path.slice(at)], 1));
}

/** Returns the joined parts, followed by the results of editing every second part from `first` on. */
function lenientForms(parts: readonly string[], first: 0 | 1): string[] {
  const forms = new Map([[parts.join(''), parts]]);
  if (!parts.some((part) => LENIENT.test(part))) return [...forms.keys()];
  for (const edits of LENIENT_STEPS)
    for (const form of Array.from(forms.values()))
      for (const edit of edits) {
        if (forms.size > READINGS_MAX_COUNT) return [...forms.keys()];
        const edited = form.map((part, at) => (at % 2 === first ? edit(part) : part));
        if (!forms.has(edited.join(''))) forms.set(edited.join(''), edited);
      }
  return [...forms.keys()];
}

function keysOf(forms: readonly string[]): string[] | null {
  if (forms.length > READINGS_MAX_COUNT) return null;
  const keys = forms.map(pathKey);
  if (keys.some((key) => PARENT_SEGMENT.test(key) || key.includes('\0'))) return null;
  return [...new Set(keys.map(withoutDotSegments))];
}

/** Makes a target begin with exactly one slash, so that no server or browser reads a host in it. */
export function withoutLeadingHost(target: string): string {
  return target.replace(/^\/*/, '/').replace(/^\/\\/, '/%5C');
}

/**
 * Returns the target to send for one that was built from parts of a request. Returns null if the parts have formed a path
 * that {@link readPath} rejects, such as one with a `..` segment that would leave the intended directory.
 */
export function forwardableTarget(built: string): string | null {
  const target = withoutLeadingHost(built).replaceAll('#', '%23');
  return readPath(target.split('?', 1)[0] as string) === null ? null : target;
}

/**
 * Escapes the end of a part of a path if it would take in the text that is appended to it: a parameter would hide that
 * text from a servlet container, and a percent sign could form an escape with it.
 */
export function joinPath(part: string, following: string): string {
  if (following === '' || /^[/?]/.test(following) || part.includes('?')) return part + following;
  const last = part.lastIndexOf('/') + 1;
  const segment = part.slice(last).replaceAll(';', '%3B');
  return part.slice(0, last) + segment.replace(/%(?=[0-9a-f]?$)/i, '%25') + following;
}

/** Maps each offset in the key of a path, and its length, to an offset in the path. An escape is never split. */
export function offsetsInPath(path: string): number[] {
  const offsets: number[] = [];
  for (const { 0: unit, index } of path.matchAll(KEY_UNIT)) {
    offsets.push(index);
    if (unit.startsWith('%') && pathKey(unit).length > 1) offsets.push(index + unit.length, index + unit.length);
  }
  offsets.push(path.length);
  return offsets;
}
