/** Translates how a backend selects a server: `balance`, cookies, stick rules and retries. */
import type { Pool } from '../translation/draft.ts';
import type { Statement } from './parse.ts';
import type { Scope } from './scope.ts';
import type { Server } from './servers.ts';
import { clamp, DAY_MS, durationMs, Options, readOptions, wordSet } from './values.ts';

type Affinity = NonNullable<Pool['affinity']>;
type Failure = NonNullable<NonNullable<Pool['retry']>['on']>[number];

const TOKEN = /^[!#$%&'*+.^_`|~0-9A-Za-z-]{1,128}$/;
const COOKIE_OPTIONS = wordSet('domain maxidle maxlife attr');
export const DEFAULT_RETRIES_COUNT = 3;
const RETRIES_MAX_COUNT = 10;
const LOAD_RATIO_MAX = 100;
const TTL_MAX_MS = 31 * DAY_MS;
/** Every client has the same key, so all stay on one server. Galera clusters use this to have a single writer. */
const CONSTANT_KEY = /^(dst|dst_port|be_id|fe_id|always_true|(int|str)\(.*\))$/;
const FAILURES: Readonly<Record<string, readonly Failure[]>> = {
  none: [],
  'conn-failure': ['connect-failure'],
  'empty-response': ['reset'],
  'response-timeout': ['timeout'],
  '502': [502],
  '503': [503],
  '504': [504],
  'all-retryable-errors': ['connect-failure', 'reset', 'timeout', 502, 503, 504],
};

/** Converts a sample expression to the syntax of `hash.on`. */
function keyOf(sample: string): string | null {
  if (sample === 'src') return 'source-ip';
  if (sample === 'path') return 'path';
  const [, fetch = '', name = ''] = /^(?:req\.|res\.)?(\w+)\(([^,()]*)\)$/.exec(sample) ?? [];
  const kinds: Record<string, RegExp> = { header: /^f?hdr$/, cookie: /^s?cook(ie)?$/, query: /^url(p|_param)$/ };
  const kind = Object.keys(kinds).find((key) => kinds[key]?.test(fetch));
  return kind === undefined || !TOKEN.test(name) ? null : `${kind}:${name}`;
}

function hashed(scope: Scope, statement: Statement): Partial<Pool> {
  const [, name = '', argument = ''] = statement.words;
  const samples: Record<string, string> = {
    source: 'src',
    uri: 'path',
    url_param: `urlp(${argument})`,
    hash: argument,
  };
  const on = keyOf(samples[name] ?? name);
  if (on === null) {
    scope.report.unsupported(statement, 'Flotilla hashes the address, the path, a header, a cookie or a parameter.');
  } else {
    const whole = statement.words.length > (/^(hash|url_param)$/.test(name) ? 3 : 2) ? ` It hashes all of ${on}.` : '';
    scope.report.different(statement, `The hash function differs, so most keys move to another server once.${whole}`);
  }
  scope.use('hash-type');
  const ratio = Number(scope.use('hash-balance-factor')?.words[1]) / 100;
  const bound = ratio > 1 ? { boundedLoadRatio: Math.min(ratio, LOAD_RATIO_MAX) } : {};
  return { algorithm: 'rendezvous', hash: { on: on ?? 'source-ip' }, ...bound };
}

export interface Selection {
  readonly fields: Partial<Pool>;
  /** Whether only the first available server gets traffic. */
  readonly ordered: boolean;
}

function algorithmOf(scope: Scope, servers: readonly Server[]): Selection {
  const statement = scope.use('balance');
  const name = statement?.words[1] ?? 'roundrobin';
  if (statement === null || name === 'roundrobin' || name === 'static-rr') return { fields: {}, ordered: false };
  if (name === 'leastconn') return { fields: { algorithm: 'least-connections' }, ordered: false };
  if (/^random\((?![12]\))/.test(name)) scope.report.different(statement, 'Flotilla compares two random servers.');
  for (const factor of name.startsWith('random') ? scope.all('hash-balance-factor') : [])
    scope.report.different(factor, 'Flotilla bounds the load only for hashing.');
  if (name.startsWith('random'))
    return { fields: { algorithm: name === 'random(1)' ? 'random' : 'p2c' }, ordered: false };
  if (name !== 'first') return { fields: hashed(scope, statement), ordered: false };
  scope.report.different(
    statement,
    'The next server is used if the previous one is down or refuses connections, but not if it is full.',
  );
  if (servers.some(({ options }) => options.has('id')))
    scope.report.different(statement, 'The order is that of the lines, not of `id`. Check `priority`.');
  return { fields: {}, ordered: true };
}

function ttlOf(word: string | undefined, unit: string): number {
  return clamp(durationMs(word, unit) ?? DAY_MS, 1000, TTL_MAX_MS);
}

function cookieAffinity(scope: Scope, servers: readonly Server[]): Affinity | null {
  const session = scope.use('appsession');
  if (session !== null) {
    const [, name = ''] = session.words;
    return { type: 'cookie-learn', name, ttlMs: ttlOf(session.words[session.words.indexOf('timeout') + 1], 'ms') };
  }
  const statement = scope.all('cookie').at(-1);
  if (statement === undefined) return null;
  const options = new Options(readOptions(statement, 2, COOKIE_OPTIONS));
  if (!options.has('dynamic') && !servers.some((server) => server.options.has('cookie'))) return null;
  const [, name = ''] = statement.words;
  const ttlMs = ttlOf(options.value('maxidle') ?? options.value('maxlife'), 's');
  scope.report.different(statement, "Flotilla does not read HAProxy's cookie values, so sessions can move once.");
  if (options.has('maxlife')) scope.report.different(statement, 'Only idle sessions expire, in spite of `maxlife`.');
  if (!options.has('insert'))
    scope.report.different(
      statement,
      "The cookie's value is not changed, so it must differ between sessions. Idle sessions expire after `ttlMs`.",
    );
  if (servers.some((server) => !options.has('dynamic') && !server.options.has('cookie')))
    scope.report.different(statement, 'Sessions also stick to the servers without a `cookie`.');
  if (!options.has('insert')) return { type: 'cookie-learn', name, ttlMs };
  const attributes = options.all.map(({ keyword, value }) => (keyword === 'attr' ? value : '')).join(';');
  const sameSite = (['strict', 'lax', 'none'] as const).find((value) =>
    attributes.toLowerCase().includes(`samesite=${value}`),
  );
  const has = (flag: string): boolean => options.has(flag) || attributes.toLowerCase().split(/ *; */).includes(flag);
  const expires = options.has('maxidle') || options.has('maxlife');
  if (expires) scope.report.different(statement, 'The cookie has Max-Age, so it can outlast the session of a browser.');
  if (options.has('attr') || options.all.filter(({ keyword }) => keyword === 'domain').length > 1)
    scope.report.different(statement, 'The cookie has one domain, and no `attr` but SameSite, Secure and HttpOnly.');
  if (options.has('indirect')) scope.report.different(statement, 'Backends also receive the cookie.');
  for (const flag of ['nocache', 'postonly', 'preserve'].filter((each) => options.has(each))) {
    scope.report.different(statement, `\`${flag}\` is ignored.`);
  }
  const cookie: Affinity['cookie'] = {
    sameSite: sameSite ?? 'unset',
    // Browsers reject SameSite=None without Secure.
    secure: has('secure') ? 'always' : sameSite === 'none' ? 'auto' : 'never',
    httpOnly: has('httponly'),
    domain: options.value('domain')?.replace(/^\./, '') ?? null,
  };
  return { type: 'cookie', name, ttlMs: expires ? ttlMs : 0, cookie };
}

function stickAffinity(scope: Scope, statement: Statement): Affinity | null {
  const [, , sample = '', ...rest] = statement.words;
  // Sessions of TLS are identified by their ID at this offset of the hello message.
  const isTlsSession = /payload_lv\(43,1\)|^ssl_fc_session_id$/.test(sample);
  const key = isTlsSession ? 'source-ip' : keyOf(sample);
  const [kind, name = ''] = key?.split(':') ?? [];
  if (kind !== 'source-ip' && (scope.proxy.mode === 'tcp' || (kind !== 'header' && kind !== 'cookie'))) {
    scope.report.unsupported(statement, 'Sessions can stick by client address, by a header or by a cookie.');
    return null;
  }
  scope.report.translated(statement);
  const owner = rest[0] === 'table' ? scope.shared.backends.get(rest[1] ?? '') : scope.proxy;
  const table = owner?.section.statements.findLast(({ words }) => words[0] === 'stick-table');
  if (table !== undefined) scope.report.translated(table);
  if (isTlsSession) scope.report.different(statement, 'Sessions stick by client address, not by TLS session.');
  else if (owner !== scope.proxy) scope.report.different(statement, 'Pools do not share their sessions.');
  if (rest.includes('if') || rest.includes('unless')) scope.report.different(statement, 'All requests stick.');
  if (table?.words.some((word) => word === 'len' || word === 'nopurge'))
    scope.report.different(table, 'For sessions, `size`, `len` and `nopurge` are ignored.');
  else if (table?.words.includes('size'))
    scope.report.different(table, '`size` does not limit the number of sessions.');
  if (table?.words.includes('expire') !== true) scope.report.different(statement, 'Idle sessions expire after a day.');
  const ttlMs = ttlOf(
    table?.words.includes('expire') ? table.words[table.words.indexOf('expire') + 1] : undefined,
    'ms',
  );
  if (kind === 'source-ip') return { type: kind, ttlMs };
  if (kind === 'cookie') return { type: 'cookie-learn', name, ttlMs };
  if (!learnsHeader(scope, name)) return { type: 'header', name, ttlMs };
  if (statement.words[1] === 'store-response')
    scope.report.different(statement, 'Clients get the value with a tag of the server appended, and must return both.');
  return { type: 'header-learn', name, ttlMs };
}

/** A `stick store-response` for a header also decides the meaning of the `stick match` or `stick on` for it. */
function learnsHeader(scope: Scope, name: string): boolean {
  const key = `header:${name}`.toLowerCase();
  return scope
    .all('stick')
    .some(({ words: [, rule, sample = ''] }) => rule === 'store-response' && keyOf(sample)?.toLowerCase() === key);
}

/** Header names are case-insensitive, unlike those of cookies. */
function identityOf(affinity: Affinity | null): string {
  const { type = '', name = '' } = affinity ?? {};
  return `${type} ${type.startsWith('header') ? name.toLowerCase() : name}`;
}

export function selectionOf(scope: Scope, servers: readonly Server[]): Selection {
  let { fields, ordered } = algorithmOf(scope, servers);
  let affinity = scope.proxy.mode === 'http' ? cookieAffinity(scope, servers) : null;
  for (const statement of scope.all('stick')) {
    if (CONSTANT_KEY.test(statement.words[2] ?? '')) {
      if (statement.words.some((word) => word === 'if' || word === 'unless'))
        scope.report.different(statement, 'All requests stick.');
      ordered = true;
      scope.report.different(
        statement,
        'All clients use the first available server, and return to it when it recovers.',
      );
      continue;
    }
    const found = stickAffinity(scope, statement);
    affinity ??= found;
    if (found !== null && identityOf(found) !== identityOf(affinity)) {
      scope.report.different(statement, `A pool has one kind of affinity, which is ${affinity?.type} here.`);
    }
  }
  for (const statement of scope.all('persist')) {
    scope.report.unsupported(statement, 'Flotilla does not read RDP cookies. Use `source-ip` affinity.');
  }
  if (affinity === null) return { fields, ordered };
  for (const statement of [
    ...scope.all('force-persist'),
    ...scope.all('ignore-persist'),
    ...scope.all('option', 'persist'),
  ]) {
    scope.report.unsupported(statement, 'Affinity applies to all requests of a pool, and only to available backends.');
  }
  fields = { ...fields, affinity };
  return { fields, ordered };
}

export function retryOf(scope: Scope): NonNullable<Pool['retry']> {
  const retry: Pool['retry'] = { attempts: DEFAULT_RETRIES_COUNT, on: ['connect-failure'] };
  const [retries, retryOn] = [scope.use('retries'), scope.use('retry-on')];
  for (const prefix of [['option', 'redispatch'], ['redispatch'], ['redisp']]) scope.use(...prefix);
  if (retries !== null) {
    const wanted = Number(retries.words[1]);
    if (!Number.isInteger(wanted) || wanted < 0) scope.report.unsupported(retries, 'It is not a number. Correct it.');
    else retry.attempts = Math.min(wanted, RETRIES_MAX_COUNT);
    if (wanted > RETRIES_MAX_COUNT) scope.report.different(retries, `The limit is ${RETRIES_MAX_COUNT} retries.`);
  }
  if (retryOn !== null) {
    retry.on = [
      ...new Set(retryOn.words.slice(1).flatMap((word) => (Object.hasOwn(FAILURES, word) && FAILURES[word]) || [])),
    ];
    scope.report.different(
      retryOn,
      `Retries happen on [${retry.on.join(', ')}], for requests that are safe to repeat.`,
    );
  }
  return retry;
}
