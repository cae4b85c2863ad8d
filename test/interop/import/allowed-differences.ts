/** Decides whether the report of an import has announced a difference between the original and Flotilla. */
import type { DirectiveReport } from '@flotilla/importer';
import { type Exchange, FILES } from './generated-site.ts';
import type { Observation } from './observe.ts';
import { differences } from './side-by-side.ts';

interface Case {
  readonly before: Exchange;
  readonly after: Exchange;
  /** The findings for the directives of the site. */
  readonly own: readonly DirectiveReport[];
  /** The findings for the defaults of the original, which concern all sites. */
  readonly general: readonly DirectiveReport[];
  /** The findings for all sites. The remarks on static files are made only for the first site that has any. */
  readonly all: readonly DirectiveReport[];
}

interface Allowance {
  /** The words with which the report announces the difference. */
  readonly text: RegExp;
  /** `change` has the form `field: before -> after`. */
  readonly covers: (change: string, details: Case) => boolean;
}

const NORMALIZATION = { text: /normalized/ };
const SERVES_FILES = { text: /FLOTILLA_FILE_ROOTS/ };
const HIDES_ESCAPED_SLASHES = { text: /paths with %2F/ };

const GENERAL: readonly Allowance[] = [
  { text: /X-Forwarded-For/, covers: (change) => change.startsWith('request.x-forwarded-for: 127.7.7.7') },
  { text: /keep their percent-encoding/, covers: differsInEncoding },
  {
    text: /502 instead of 503/,
    covers: (change) => /^results: (.*)503 from the proxy -> (?:\1)502 from the proxy$/.test(change),
  },
  {
    text: /even without `option redispatch`/,
    covers: (change) => /^results: (.*), 503 from the proxy -> \1$/.test(change),
  },
  {
    text: /refuses a connection is avoided/,
    covers: (change, { before }) =>
      before.request.endsWith('refuse)') && /^results: (.*) -> 200 from backup \d+, \1$/.test(change),
  },
];

const OF_DIRECTIVES: readonly Allowance[] = [
  { text: /keeps its percent-encoding/, covers: differsInEncoding },
  {
    text: /\$arg_ values are decoded/,
    covers: (change, { before }) => /^request\.x-(one|two)/.test(change) && /K=|k=a%20b/.test(before.probe!.query),
  },
  { text: /without a backend or root get 404/, covers: (change) => change === 'status: 405 -> 404' },
  {
    text: /gets? the (response )?headers of/,
    covers: (change, { after }) => change.startsWith('response.x-') && after.seen['pool'] === undefined,
  },
  {
    text: /access rules of \S+ also apply to existing files/,
    covers: (change, { before }) => change === 'status: 200 -> 403' && before.seen['pool'] === undefined,
  },
  {
    text: /directory can get 403 instead of 404/,
    covers: (change, { before }) => change === 'status: 404 -> 403' && isDirectory(before),
  },
  { text: /status 444/, covers: (change) => change === 'status: closed -> 444' },
  { text: /begins with "\/\/"/, covers: (change) => /^target: \/(\/.*) -> \1$/.test(change) },
  { text: /ends with "&"/, covers: (change) => /^\S+ (.*) -> \1&$/.test(change) },
  {
    text: /also set on the redirects/,
    covers: (change, { after }) => /^response\.x-\S+ undefined/.test(change) && after.seen['pool'] === undefined,
  },
];

function isDirectory({ probe }: Exchange): boolean {
  const directory = (probe!.usual?.path ?? probe!.path).replace(/\/?$/, '/');
  return FILES.some((name) => `/${name}`.startsWith(directory));
}

/** Node.js reads headers as Latin-1, so a value can have been encoded twice. */
function differsInEncoding(change: string): boolean {
  const decoded = (value = ''): string =>
    value.replace(/%([\dA-F]{2})/g, (_, code) => String.fromCharCode(parseInt(code, 16))).replace(/[^ -~]+/g, '?');
  const [, before, after] = /^(?:target|re\w+\.\S+): (.*) -> (.*)$/.exec(change) ?? [];
  return before !== undefined && decoded(before) === decoded(after);
}

function announced<T extends { readonly text: RegExp }>(list: readonly T[], findings: readonly DirectiveReport[]): T[] {
  return list.filter(({ text }) => findings.some(({ messages }) => messages.some((message) => text.test(message))));
}

function respelled(seen: Observation): Observation {
  const usual = (value: string): string =>
    value
      .replace(/%(2F|[67][\da-f])/g, (escape) => decodeURIComponent(escape))
      .replace(/\/other\/\.\.|\/\.(?=\/)/g, '')
      .replace(/(?<!:)\/+/g, '/')
      .replace(/[\w.-]+\.test\.?(:81)?/gi, (host) => host.toLowerCase().replace(/\.$|:81$/, ''));
  return Object.fromEntries(Object.entries(seen).map(([field, value]) => [field, usual(value)]));
}

/** Whether the original has found a file or directory for a path with `%2F`, which Flotilla treats as missing. */
function isHiddenFile({ before, after, own, all }: Case): boolean {
  if (announced([SERVES_FILES], own).length === 0 || announced([HIDES_ESCAPED_SLASHES], all).length === 0) return false;
  if (before.probe?.path.includes('%2F') !== true || before.seen['pool'] !== undefined) return false;
  // A 403 may come from an access rule, so only a 404 may replace it.
  return ['200', '301'].includes(before.seen['status'] ?? '') || after.seen['status'] === '404';
}

/** Returns the differences that the report does not name. */
export function silentDifferences(details: Case): string[] {
  if (isHiddenFile(details)) return [];
  const { before, after, own, general } = details;
  const allowances = [...announced(GENERAL, general), ...announced(OF_DIRECTIVES, own)];
  const silent = (one: Observation, other: Observation): string[] =>
    differences(one, other).filter((change) => !allowances.some(({ covers }) => covers(change, details)));
  const changes = silent(before.seen, after.seen);
  // Flotilla may treat an unusual spelling as the original treats it or the usual one, or reject the path.
  if (before.usual === undefined || announced([NORMALIZATION], general).length === 0) return changes;
  if (before.probe?.usual?.path !== undefined && after.seen['status'] === '400') return [];
  const isLike = (seen: Observation): boolean => silent(respelled(seen), respelled(after.seen)).length === 0;
  return isLike(before.usual) || isLike(before.seen) ? [] : changes;
}
