/**
 * The groups in which a response counts. Their names are text:
 *
 * | level | name |
 * |---|---|
 * | `method` | `GET` |
 * | `directory` | `GET /shop/**`, or `GET /**` for the pages that are in no directory |
 * | `scripts` | `GET scripts`, for scripts and style sheets |
 * | `path` | `GET /shop/orders/*` |
 *
 * The names for visitors with a login end with ` with login`.
 */
export type GroupLevel = 'method' | 'directory' | 'scripts' | 'path';

export interface GroupParts {
  readonly method: string;
  /** What follows the method, or ''. */
  readonly path: string;
  readonly level: GroupLevel;
  readonly hasLogin: boolean;
}

export interface GroupedRequest {
  /** `UPGRADE` for a WebSocket. */
  readonly method: string;
  /** Without the query. */
  readonly path: string;
  readonly hasLogin: boolean;
  /** The path of a gRPC call names a service and a method, so it may have digits and capitals. */
  readonly isGrpc?: boolean;
}

const WITH_LOGIN = ' with login';
const SCRIPTS = 'scripts';
const METHODS = new Set(['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'UPGRADE']);
const SEGMENTS_MAX_COUNT = 6;
/** A short word in lower case, or the version of an API. Any other segment could be an ID or a token. */
const PLAIN_SEGMENT = /^(?:[a-z._-]{1,20}|v\d)$/;
const GRPC_PATH = /^\/[a-z][\w.]{0,79}\/[a-z]\w{0,39}$/i;
const SCRIPT_EXTENSION = /\.(?:[cm]?js|css)$/;

export const isScriptPath = (path: string): boolean => SCRIPT_EXTENSION.test(path);

/** Returns a path as it appears in groups: with `*` for each segment that could be an ID, and without a final slash. */
export function groupPath(path: string): string {
  const segments = path.split('/', SEGMENTS_MAX_COUNT + 1).filter((segment) => segment !== '');
  const pattern = `/${segments.map((segment) => (PLAIN_SEGMENT.test(segment) ? segment : '*')).join('/')}`;
  const extension = SCRIPT_EXTENSION.exec(path)?.[0] ?? '';
  return pattern.endsWith(extension) ? pattern : `${pattern}${extension}`;
}

/** Returns the narrowest group of a request. */
export function groupOf({ method, path, hasLogin, isGrpc = false }: GroupedRequest): string {
  const pattern = isGrpc && GRPC_PATH.test(path) ? path : groupPath(path);
  return nameOf(METHODS.has(method) ? method : 'OTHER', pattern, hasLogin);
}

export function parseGroup(group: string): GroupParts {
  const hasLogin = group.endsWith(WITH_LOGIN);
  const [method = '', path = ''] = (hasLogin ? group.slice(0, -WITH_LOGIN.length) : group).split(' ');
  return { method, path, level: levelOf(path), hasLogin };
}

/** Returns the other groups in which the responses of a group count, the narrowest first. The last is the method. */
export function widerGroups(group: string): string[] {
  const { method, path, level, hasLogin } = parseGroup(group);
  if (level === 'method') return [];
  const directory = `${path.slice(0, Math.max(0, path.indexOf('/', 1)))}/**`;
  const between = level === 'path' ? [...(isScriptPath(path) ? [SCRIPTS] : []), directory] : [];
  return [...between, ''].map((wider) => nameOf(method, wider, hasLogin));
}

/** Returns the group of the same requests with a login if this one is without, and the other way around. */
export function twinGroup(group: string): string {
  const { method, path, hasLogin } = parseGroup(group);
  return nameOf(method, path, !hasLogin);
}

function levelOf(path: string): GroupLevel {
  if (path === '') return 'method';
  if (path === SCRIPTS) return 'scripts';
  return path.endsWith('/**') ? 'directory' : 'path';
}

function nameOf(method: string, path: string, hasLogin: boolean): string {
  return `${method}${path === '' ? '' : ' '}${path}${hasLogin ? WITH_LOGIN : ''}`;
}
