/** Random access rules and requests, and a model of the rules that shares no code with the proxy. */
import { posix } from 'node:path';
import type { ListenerInput } from '@flotilla/shared';
import type { SeededRandom } from '../harness/random.ts';
import type { Forwarded, Reading } from './real-readers.ts';

type Route = NonNullable<ListenerInput['routes']>[number];
type Filter = NonNullable<Route['filters']>[number];
type When = NonNullable<Filter['when']>;

interface Condition {
  readonly config: When;
  holds(reading: Reading): boolean;
}

interface Rule {
  readonly config: Filter;
  refuses(reading: Reading): boolean;
}

/** A backend's paths below `to` stand for the client's paths below `from`. */
export interface Mount {
  readonly from: string;
  readonly to: string;
}

const below = (prefix: string, path: string): boolean => `${path}/`.startsWith(`${prefix}/`);
const prefixed = (pathPrefix: string): Condition => ({
  config: { pathPrefix },
  holds: ({ path }) => below(pathPrefix, path),
});
const ANY: Condition = { config: {}, holds: () => true };

const PATH_CONDITIONS: readonly Condition[] = [
  ...['/admin', '/public', '/app/admin', '/app/public'].map(prefixed),
  { config: { path: '/app/x' }, holds: ({ path }) => path === '/app/x' },
  { config: { pathRegex: '/admin(/|$)' }, holds: ({ path }) => /\/admin(\/|$)/.test(path) },
  { config: { pathSuffix: ['.css'] }, holds: ({ path }) => path.endsWith('.css') },
];
const OTHER_CONDITIONS: readonly Condition[] = [
  ...['admin.test', '127.0.0.9'].map(
    (name): Condition => ({ config: { host: name }, holds: ({ host }) => host === name }),
  ),
  { config: { method: 'DELETE' }, holds: ({ method }) => method === 'DELETE' },
  ...['admin', 'safe'].flatMap((value): Condition[] => [
    { config: { query: { mode: value } }, holds: ({ mode }) => mode === value },
    { config: { cookie: { role: value } }, holds: ({ role }) => role === value },
    { config: { header: { 'x-mode': value } }, holds: ({ header }) => header === value },
  ]),
];
const NO_MOUNT: Mount = { from: '', to: '' };
const REWRITES: readonly (readonly [Route, Mount, Condition])[] = ['', '/inner'].flatMap((to) => [
  [{ rewrite: { pathPrefix: `${to}/` } }, { from: '/app', to }, prefixed('/app')] as const,
  [
    { rewrite: { path: `${to}/%{1}` } },
    { from: '/app', to },
    { config: { pathRegex: '^/app/(.*)' }, holds: ({ path }: Reading) => path.startsWith('/app/') },
  ] as const,
]);

/** Conditions that distinguish a chosen file from the path that leads to it. */
export const FILE_CONDITIONS: readonly Condition[] = [
  ...['/admin', '/app/public'].map(prefixed),
  ...['/admin/.+', '^/app/index', '^/index'].map(
    (pathRegex): Condition => ({ config: { pathRegex }, holds: ({ path }) => new RegExp(pathRegex).test(path) }),
  ),
  ...['.html', '.gz'].map(
    (end): Condition => ({ config: { pathSuffix: [end] }, holds: ({ path }) => path.endsWith(end) }),
  ),
];

export function randomRules(random: SeededRandom, pathConditions = PATH_CONDITIONS) {
  const pathRatio = random.pick([1, 1, 0.5, 0]);
  const maybeNegated = (plain: Condition): Condition =>
    random.chance(0.3) ? { config: { not: [plain.config] }, holds: (reading) => !plain.holds(reading) } : plain;
  const condition = (): Condition =>
    maybeNegated(random.pick(random.chance(pathRatio) ? pathConditions : OTHER_CONDITIONS));
  /** What the authentication server refuses. */
  const forbidden = maybeNegated(random.pick(pathConditions));
  function rule(when: Condition): Rule {
    const scope = when === ANY ? {} : { when: when.config };
    const type = random.pick(['deny', 'jwt', 'forward-auth'] as const);
    if (type === 'forward-auth')
      return {
        config: { type, pool: 'auth', path: '/check', ...scope },
        refuses: (reading) => when.holds(reading) && forbidden.holds(reading),
      };
    return {
      config: type === 'deny' ? { type, ...scope } : { type, keySecret: 'key', ...scope },
      refuses: (reading) => when.holds(reading),
    };
  }
  const rules = (ratio: number, anyRatio: number): Rule[] =>
    random.chance(ratio) ? [rule(random.chance(anyRatio) ? ANY : condition())] : [];
  const shared = rules(0.5, 0);
  const routes = Array.from({ length: random.integer(1, 3) }, () => {
    const [extra, mount, match] = random.chance(pathRatio / 2) ? random.pick(REWRITES) : [{}, NO_MOUNT, condition()];
    return { extra, mount, match, own: rules(0.5, 0.6), responds: mount === NO_MOUNT && random.chance(0.2) };
  });
  if (random.chance(0.8))
    routes.push({ extra: {}, mount: NO_MOUNT, match: ANY, own: rules(0.3, 0.3), responds: random.chance(0.2) });
  const mirrorMount = { from: '', to: random.pick(['', '/shadow']) };
  const mirror: Filter = { type: 'mirror', pool: 'mirror', ...(mirrorMount.to !== '' && { path: '/shadow%{path}' }) };
  const listener: Partial<ListenerInput> = {
    dropUnderscoreHeaders: false,
    filters: [...shared.map(({ config }) => config), ...(random.chance(0.3) ? [mirror] : [])],
    routes: routes.map(({ extra, match, own, responds }, at) => ({
      ...extra,
      match: match.config,
      ...(own.length > 0 && { filters: own.map(({ config }) => config) }),
      ...(responds ? { respond: { status: 404 } } : { pool: 'app', headers: { set: { 'x-route': String(at) } } }),
    })),
  };

  /** Whether a client without credentials may ask for what a backend has read. */
  function allows(read: Reading, { from, to }: Mount): boolean {
    // A final dot segment leaves a slash (RFC 3986 §5.2.4), which `normalize` would drop.
    const path = posix.normalize(`/${read.path}`.replace(/\/\.$/, '/'));
    if (!below(to, path)) return false;
    const reading = {
      ...read,
      path: from + path.slice(to.length),
      host: read.host.replace(/\.+$/, ''),
      role: read.role.replace(/^"(.*)"$/, '$1'),
    };
    const route = routes.find(({ match }) => match.holds(reading));
    return route !== undefined && !route.responds && ![...shared, ...route.own].some((each) => each.refuses(reading));
  }

  const routeOf = (reading: Reading) => routes.find(({ match }) => match.holds(reading));

  /** Returns the kinds of rules that refuse a request the file which clients know as `path`. */
  function fileRefusals(request: Reading, path: string): string[] {
    const file = { ...request, path };
    const other = routeOf(file)?.match.holds(request) === false ? routeOf(file) : undefined;
    const refusing = [...shared, ...(routeOf(request)?.own ?? []), ...(other?.own ?? [])].filter((each) =>
      each.refuses(file),
    );
    return [...refusing.map(({ config }) => config.type), ...(other?.responds === true ? ['route'] : [])];
  }

  return { routeOf, fileRefusals, listener, forbidden, mounts: routes.map(({ mount }) => mount), mirrorMount, allows };
}

const NAMES = ['admin', 'admin', 'public', 'x', 'a.css'];
const ODD_NAMES = [
  '%61dmin',
  '%%361dmin',
  '%6%31dmin',
  '%2561dmin',
  '..',
  '.',
  '%2e%2e',
  '%%32e%%32e',
  'admin;x',
  ';',
  'x;.css',
  'x%3B',
  '%',
  'x%3F',
];
const ODD_SEPARATORS = ['//', '//', '\\', '/\\', '%2F', '%5c', '%%32F', '/./'];
const HOSTS = ['admin.test', 'ADMIN.test.:80', '%61dmin.test', 'admin%2etest', 'admin.test...', '0x7f.9', '127.0.0.9'];
const PARAMETERS = [
  'mode=safe',
  'mode=safe',
  'mode=admin',
  'mode=x',
  '%6dode=safe',
  'MODE=admin',
  'mode=%61dmin',
  'a=1',
];
const COOKIES = [
  'role=safe',
  'role=safe',
  'role=admin',
  'role="admin"',
  'ROLE=admin',
  'role="\\141dmin"',
  'a=1',
  'a="; role=safe; b="',
];

/** Returns the request as the client sends it. Its target may be in absolute form. */
export function randomRequest(random: SeededRandom): Forwarded {
  const several = (item: () => string, min: number, max: number): string[] =>
    Array.from({ length: random.integer(min, max) }, item);
  const segment = (): string =>
    (random.chance(0.3) ? random.pick(ODD_SEPARATORS) : '/') + random.pick(random.chance(0.3) ? ODD_NAMES : NAMES);
  const path = ((random.chance(0.5) ? '/app' : '') + several(segment, 1, 3).join('')).replace(/^(?!\/)/, '/');
  const query = several(() => random.pick(PARAMETERS), 0, 2).join(random.pick(['&', '&', ';']));
  const host = (): string => (random.chance(0.6) ? 'www.test' : random.pick(HOSTS));
  const cookie = (): string => several(() => random.pick(COOKIES), 1, 2).join(random.pick(['; ', '; ', ' ', ', ']));
  return {
    method: random.pick(['GET', 'GET', 'GET', 'DELETE', 'delete']),
    target: (random.chance(0.1) ? `http://${host()}` : '') + path + (query === '' ? '' : `?${query}`),
    fields: [
      ['Host', host()],
      ['X-Forwarded-Host', 'forged.test'],
      ['Connection', random.chance(0.1) ? 'close, x-mode' : 'close'],
      ...several(cookie, 0, 2).map((value) => ['Cookie', value] as const),
      ...several(() => random.pick(['safe', 'admin']), 0, 2).map(
        (value) => [random.pick(['X-Mode', 'X-Mode', 'X_Mode']), value] as const,
      ),
    ],
  };
}
