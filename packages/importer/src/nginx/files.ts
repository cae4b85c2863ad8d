/** Translates `root`, `alias`, `index` and the directives that configure static files into the `files` action. */
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Filter, Route } from '../translation/draft.ts';
import { type Location, locationFor, locationsOf } from './locations.ts';
import { both, literalStart } from './matches.ts';
import type { Statement } from './parse.ts';
import { isStockPage } from './responses.ts';
import type { Scope } from './scope.ts';
import { type Branch, type Site, Untranslatable } from './site.ts';
import { isConstant, template } from './variables.ts';

/** What is looked up for a path. */
export interface Lookup {
  /** The index files, if they are not those of the `index` directive. */
  readonly index?: readonly string[];
  readonly trailingSlash: boolean;
  /** True if the route also has a pool, which would get a rewritten path too. */
  readonly keepsPath?: boolean;
}

interface Index {
  readonly names: readonly string[];
  /** The names that are left out in single directories, by directory. */
  readonly exceptions: ReadonlyMap<string, readonly string[]>;
}

const NOT_FOUND: Route = { respond: { status: 404 } };
const EMPTY_ROOT = /^\/(?:dev\/null|nonexistent|nowhere|var\/empty)\/?$/;
const FILE_NAME = /\.(?:css|html?|ico|jpe?g|js|json|png|svg|txt|webmanifest|xml)$/;
/** Finds the `/$` or `/?$` of an expression that matches a directory, but not its files. */
const ENDS_AT_DIRECTORY = /\/[)?*+]*\$/;
const INDEX_MAX_COUNT = 8;
const TYPES_MAX_COUNT = 8;
const DIFFERENCES =
  'Flotilla hides dot files other than .well-known, paths with %2F and links that leave the directory, and has its ' +
  'own media types, character sets and ETags. Methods other than GET and HEAD get 405 or go to the pool, whether ' +
  'the file exists or not. A directory without an index gets the fallback, the pool or 403. ' +
  'See docs/migrate/nginx-files.md.';
const RESPONSE_DIFFERENCES =
  "add_header with always and the route's headers.response also apply to 403, 404 and 405. " +
  'If-Modified-Since follows RFC 9110, so a later date also gets 304. A request for several ranges gets the whole file.';
/** If two blocks agree in these, they serve the same clients. */
const ACCESS_RULES = ['allow', 'deny', 'satisfy', 'auth_basic', 'auth_basic_user_file', 'auth_request'];
const DECIDES = /^(?:\w+_pass|return|rewrite|limit_except|js_content|content_by_lua\w*)$/;

/** Returns the `root` or `alias` that applies, and the block that has it. */
function sourceOf(scope: Scope | null): { statement: Statement; holder: Scope } | null {
  if (scope === null) return null;
  const statement = scope.own('alias')[0] ?? scope.own('root')[0];
  return statement === undefined ? sourceOf(scope.parent) : { statement, holder: scope };
}

/** Returns null for a location with an expression. */
const prefixOf = ({ statement: { args } }: Scope): string | null =>
  args[0]?.startsWith('~') ? null : (args.at(-1)?.replace(/^(?:=|\^~)/, '') ?? '');

/** Whether an `alias` names the whole path of the file. */
export function hasWholeAlias(scope: Scope): boolean {
  const source = sourceOf(scope);
  return source?.statement.name === 'alias' && prefixOf(source.holder) === null;
}

/** The routes cover the requests of the branch. Those that do not have its match have their own. */
export function fileRoutes(branch: Branch, site: Site, lookup: Lookup = { trailingSlash: true }): Route[] {
  const { scope, match } = branch;
  const { report } = site;
  const source = sourceOf(scope);
  const directory = source === null ? 'html' : template(source.statement.args[0] ?? '', branch, site);
  if (source === null || /^html\/?$/.test(directory ?? '') || isStockPage(match.path ?? '', scope)) {
    const difference = 'The pages that come with nginx are not served: paths without a backend or root get 404.';
    report.different(source?.statement ?? site.server.statement, difference);
    return [NOT_FOUND];
  }
  const { statement, holder } = source;
  if (directory?.startsWith('/') !== true)
    throw new Untranslatable(statement, 'unsupported', 'The path must be absolute, and have only known variables.');
  report.translated(statement);
  if (EMPTY_ROOT.test(directory)) return [NOT_FOUND];
  const prefix = prefixOf(holder);
  const isRoot = statement.name === 'root';
  const root = isRoot ? directory : directory.slice(0, directory.length - (prefix?.length ?? 0));
  const routes =
    isRoot || (lookup.keepsPath === true && root !== '' && `${root}${prefix}` === directory)
      ? [rootRoute(root, branch)]
      : aliasRoutes(directory, holder, branch, site);
  const { names, exceptions }: Index =
    lookup.index === undefined ? indexOf(branch, site) : { names: lookup.index, exceptions: new Map() };
  const index = names.slice(0, INDEX_MAX_COUNT);
  if (names.length > index.length)
    report.different(scope.one('index') ?? statement, `Only the first ${INDEX_MAX_COUNT} index files are looked for.`);
  const precompressed = ['gzip_static', 'brotli_static'].map((name) => scope.value(name) ?? 'off');
  for (const route of routes) {
    if (route.files === undefined) continue;
    route.files = {
      ...route.files,
      ...(!isDeepStrictEqual(index, ['index.html']) && { index }),
      ...(!lookup.trailingSlash && { trailingSlash: false }),
      ...(precompressed.some((value) => value !== 'off') && { precompressed: true }),
    };
    route.filters = typeFilters(scope, site);
    describe(statement, route.files.root, branch, site);
  }
  return routes.flatMap((route) => [...directoryRoutes(route, branch, { names: index, exceptions }), route]);
}

/** Returns a copy of the route for each directory that has fewer index files. */
function directoryRoutes(route: Route, branch: Branch, { names, exceptions }: Index): Route[] {
  const { files, match: outer = branch.match } = route;
  const base = route.rewrite?.pathPrefix;
  return [...exceptions].flatMap(([path, omitted]) => {
    const match = both(outer, { path });
    if (files === undefined || match === false) return [];
    const rest = path.slice(outer.pathPrefix?.length ?? 0);
    return {
      ...route,
      match: match ?? outer,
      ...(match !== null && typeof base === 'string' && { rewrite: { path: posix.join(base, rest) } }),
      files: { ...files, index: names.filter((name) => !omitted.includes(name)) },
    };
  });
}

function describe(source: Statement, root: string, { scope, match }: Branch, { report, added }: Site): void {
  report.different(source, `Each node needs ${root}, and must allow it in FLOTILLA_FILE_ROOTS.`);
  if (!added.has(DIFFERENCES)) for (const text of [DIFFERENCES, RESPONSE_DIFFERENCES]) report.general(source, text);
  added.set(DIFFERENCES, '');
  if (/acme-challenge|well-known\/?$/.test(match.pathPrefix ?? match.pathRegex ?? ''))
    report.different(source, 'Flotilla does not load the certificates that certbot renews. Set up docs/acme.md.');
  for (const [name, usual, difference] of [
    ['autoindex', 'off', 'Directories are not listed. Without an index file, they get 403.'],
    ['etag', 'on', 'Files always have an ETag.'],
    ['disable_symlinks', 'off', 'Symbolic links are followed unless they leave the directory.'],
    ['if_modified_since', 'before', 'A file that is not newer than If-Modified-Since gets 304.'],
    ['max_ranges', '', 'Range requests cannot be limited.'],
  ] as const) {
    const statement = scope.use(name);
    if (statement !== undefined && statement.args[0] !== usual) report.different(statement, difference);
  }
  const precompressed = scope.one('gzip_static');
  if (precompressed?.args[0] === 'always')
    report.different(precompressed, 'Clients that do not accept gzip get the uncompressed file, which must exist.');
}

/** Splits the template of a file's path into the fixed directory and the rest. */
function fileAt(path: string): Route {
  const [start = ''] = path.split('%{');
  const end = path.startsWith('%{path}', start.length) ? start.length : start.lastIndexOf('/');
  const rest = path.slice(end);
  return { ...(rest !== '%{path}' && { rewrite: { path: rest } }), files: { root: normalized(path.slice(0, end)) } };
}

const normalized = (directory: string): string => posix.resolve('/', directory);
const rewrittenPath = ({ path }: Branch): string | undefined => path?.replace(/\?.*/, '');

function rootRoute(directory: string, branch: Branch): Route {
  const path = rewrittenPath(branch) ?? '%{path}';
  if (!isConstant(directory)) return fileAt(directory + path);
  return { ...(path !== '%{path}' && { rewrite: { path } }), files: { root: normalized(directory) } };
}

/** An alias replaces the prefix of its location, or the whole path if the location has an expression. */
function aliasRoutes(alias: string, holder: Scope, branch: Branch, { report }: Site): Route[] {
  const { statement } = holder;
  const { match } = branch;
  const prefix = prefixOf(holder);
  if (prefix === null) return [fileAt(alias)];
  const path = rewrittenPath(branch) ?? match.path ?? (prefix === '/' ? '%{path}' : null);
  if (path === '%{path}' && prefix === '/' && alias.endsWith('/')) return [fileAt(alias.slice(0, -1) + path)];
  if (path?.startsWith(prefix)) return [fileAt(alias + path.slice(prefix.length))];
  const isDirectory = alias.endsWith('/') || !prefix.endsWith('/');
  if (path !== null || !isConstant(alias) || !isDirectory || !/^\/[^%\\]*$/.test(prefix))
    throw new Untranslatable(statement, 'unsupported', 'The prefix and its alias must both be fixed directories.');
  const { pathRegex, ...others } = match;
  // A longer prefix of a nested location must still be tested.
  const longer = (match.pathPrefix ?? '').length > prefix.length ? match.pathPrefix : undefined;
  if (typeof longer === 'string')
    return [
      { rewrite: { pathPrefix: posix.join('/', longer.slice(prefix.length)) }, files: { root: normalized(alias) } },
    ];
  const isImplied = pathRegex !== undefined && isDeepStrictEqual(literalStart(pathRegex), { text: prefix, rest: '' });
  const below: Route = {
    match: { ...(isImplied ? others : match), pathPrefix: prefix },
    rewrite: { pathPrefix: '/' },
    files: { root: normalized(alias) },
  };
  if (prefix.endsWith('/')) return [below];
  // `location /robots.txt` is commonly the alias of one file.
  if (FILE_NAME.test(prefix) && !alias.endsWith('/')) {
    const exact = both(match, { path: prefix });
    if (exact !== null && exact !== false) return [{ match: exact, ...fileAt(alias) }, NOT_FOUND];
  }
  report.different(statement, `Only ${prefix} and the paths below it are served. Others such as ${prefix}x get 404.`);
  return [below, NOT_FOUND];
}

/** nginx searches the location of an index file again, so a name is left out if another location decides about it. */
function indexOf(branch: Branch, site: Site): Index {
  const { scope, match } = branch;
  const statements = scope.all('index');
  for (const statement of statements) site.report.translated(statement);
  const cause = statements[0] ?? scope.statement;
  const path = rewrittenPath(branch) ?? match.path ?? undefined;
  const exceptions = new Map<string, string[]>();
  if (path !== undefined && !/[/}]$/.test(path)) return { names: ['index.html'], exceptions };
  const start = (path?.split('%{')[0] ?? match.pathPrefix ?? literalStart(match.pathRegex ?? '').text) || '/';
  const base = start.replace(/\/?$/, '/');
  const literals = locationsOf(site.server).flatMap(({ prefix }) => prefix ?? []);
  // An expression can protect the files below the directory that it names, without matching that directory.
  const inExpressions = locationsOf(site.server).flatMap(({ match: { pathRegex } }) => {
    const anchored = pathRegex?.replace(/^(\(\?i\))?\^?/, '^') ?? '';
    const directory = literalStart(anchored).text.replace(/[^/]*$/, '');
    return directory.startsWith('/') ? [directory, `${directory}x/`] : [];
  });
  const names = statements.length === 0 ? ['index.html'] : statements.flatMap(({ args }) => args);
  const kept = [...new Set(names)].filter((name) => {
    if (/[/$]|^\./.test(name)) {
      site.report.unsupported(cause, `An index must be the plain name of a file, so ${name} is left out.`);
      return false;
    }
    const named = literals.flatMap((literal) => {
      const directory = literal.replace(/[^/]*$/, '');
      return directory !== literal && (directory + name).startsWith(literal) ? directory : [];
    });
    const directories = [...new Set([base, `${base}x/`, ...named, ...inExpressions])].filter((directory) =>
      path !== undefined && isConstant(path)
        ? directory === path
        : path !== undefined || (both(match, { path: directory }) !== false && isServedBy(scope, directory, site)),
    );
    const isClosed = locationsOf(site.server).some((other) =>
      other.problem === undefined
        ? path === undefined && mayTakeUnchecked(other, name, branch)
        : directories.some((directory) => both(other.match, { path: directory + name }) !== false),
    );
    const leaveOut = (where: string, reason: string): void => {
      const result = 'Without another index file, requests get 403, the fallback or the pool.';
      site.report.unsupported(cause, `${reason}, so it is not used as an index in ${where}. ${result}`);
      site.report.omissions.add({ file: cause.file, line: cause.line, text: `${name} as the index of ${where}` });
    };
    const ownRules = `Another location has its own rules for ${name}`;
    if (isClosed) leaveOut('any directory', ownRules);
    return (
      !isClosed &&
      directories.every((directory) => {
        const location = locationFor(site.server, directory + name);
        if (location === null || isWithin(scope, location.scope)) return true;
        const other = location.scope;
        const isAlike = servesAlike(scope, other);
        if (isAlike && agree(scope, other, ['root', 'alias'])) {
          if (!agree(scope, other, ['add_header', 'expires']))
            site.report.different(
              cause,
              `As an index, ${name} gets the headers of its directory's location, not its own.`,
            );
          return true;
        }
        // A location without an expression can take the index file of only one directory that it does not serve.
        const isSingle = path === undefined && location.prefix !== null && !/[%\\]/.test(directory);
        const where = isSingle || directory === path ? directory : 'any directory';
        if (where === directory && deniesAll(other))
          site.report.different(cause, `${directory}${name} is denied, so it is not used as an index.`);
        else leaveOut(where, isAlike ? `nginx looks for ${name} under another root` : ownRules);
        if (isSingle) exceptions.set(directory, [...(exceptions.get(directory) ?? []), name]);
        return isSingle;
      })
    );
  });
  return { names: kept, exceptions };
}

/**
 * The proxy applies the rules of the route that takes an index file, but not if that route also matches the directory,
 * and it never passes the file to a backend. Returns whether a location may be such a case in any directory.
 */
function mayTakeUnchecked(other: Location, name: string, { scope, match }: Branch): boolean {
  if (isWithin(scope, other.scope) || other.match.path !== undefined || both(match, other.match) === false)
    return false;
  if (other.prefix !== null) return ENDS_AT_DIRECTORY.test(match.pathRegex ?? '') && !servesAlike(scope, other.scope);
  const words = other.match.pathRegex?.split(/\W/) ?? [];
  return (
    scope.statement.args[0]?.startsWith('^~') !== true &&
    other.scope.own('proxy_pass').length > 0 &&
    words.includes(name.replace(/.*\./, ''))
  );
}

/** The routes of internal locations whose files other routes may serve. */
const internalFiles = new WeakSet<Route>();

/** Returns the route for clients that request an `internal` location directly. */
export function internalRoute({ scope, match }: Branch, { draft }: Site): Route {
  const route = draft.comment<Route>({ match, respond: { status: 404 } }, 'An internal location.');
  // For a location without an expression, the translation of the index or fallback takes care of the access rules.
  const hasUnknownRules = prefixOf(scope) === null && scope.all(...ACCESS_RULES).length > 0;
  if (!hasUnknownRules && scope.restrictions.length === 0 && !scope.children.some(decides)) internalFiles.add(route);
  return route;
}

/**
 * nginx serves an internal file as an index or fallback, but the proxy would apply the 404 of that file's route there
 * too. Such a route therefore looks up a hidden file instead, which affects only direct requests.
 */
export function withInternalFiles(routes: readonly Route[], { draft }: Site): Route[] {
  const served = routes.flatMap(({ files }) => files ?? []);
  return routes.map((route) => {
    if (!internalFiles.has(route)) return route;
    const { match = {} } = route;
    const directory = (match.path ?? literalStart(match.pathRegex ?? '').text).replace(/\/?[^/]*$/, '');
    const root = served.find(({ index = ['index.html'], fallback }) =>
      [...index.map((name) => `${directory}/${name}`), ...(fallback ? [fallback, directory + fallback] : [])].some(
        (path) => both(match, { path }) !== false,
      ),
    )?.root;
    if (root === undefined) return route;
    const comment = 'An internal location. The hidden name gives direct requests 404, but not an index or fallback.';
    return draft.comment({ match, rewrite: { path: '/.internal' }, files: { root } }, comment);
  });
}

/** nginx tests neither `$request_uri` nor the names in `try_files` again, so it may serve a page that the proxy refuses. */
export function reportRefusedPages(routes: readonly Route[], { report, server }: Site): void {
  const routeOf = (path: string) =>
    routes.find(({ match = {} }) => both(match, { path }) !== false && both(match, { path: '/' }) === false);
  const pages = routes.flatMap(({ files, rewrite, match = {} }) => {
    if (files === undefined || rewrite !== undefined || both(match, { path: '/' }) === false) return [];
    return [...(files.index ?? ['index.html']).map((name) => `/${name}`), ...(files.fallback ? [files.fallback] : [])];
  });
  for (const path of new Set(pages))
    if ((routeOf(path)?.respond?.status ?? 0) >= 400)
      report.different(
        server.statement,
        `The rule that refuses ${path} may refuse it as an index or fallback too. To hide only its URL, use an internal location.`,
      );
}

const deniesAll = (scope: Scope): boolean => scope.children.length === 1 && scope.own('deny')[0]?.args[0] === 'all';

const isWithin = (scope: Scope, location: Scope): boolean =>
  scope.statement === location.statement || (scope.statement.name !== 'location' && scope.parent === location);

const isServedBy = (scope: Scope, path: string, { server }: Site): boolean =>
  isWithin(scope, locationFor(server, path)?.scope ?? server) || scope.statement.args[0]?.startsWith('@') === true;

const agree = (first: Scope, second: Scope, names: readonly string[]): boolean =>
  names.every((name) => {
    const [a, b] = [first, second].map((scope) => scope.all(name).map(({ args }) => args));
    return isDeepStrictEqual(a, b);
  });

const decides = ({ name, children }: Statement): boolean =>
  DECIDES.test(name) || (name === 'if' && (children ?? []).some(decides));

const servesAlike = (scope: Scope, other: Scope): boolean =>
  other.restrictions.length === 0 && !other.children.some(decides) && agree(scope, other, ACCESS_RULES);

/** Translates the media types that a server or location defines. Those of the `http` block are the usual ones. */
function typeFilters(scope: Scope, site: Site): Filter[] {
  const typed = (type: string, when?: Filter['when']): Filter => ({
    type: 'headers',
    ...(when !== undefined && { when }),
    response: { set: { 'Content-Type': type }, statuses: [200, 206] },
  });
  const blocks = scope.all('types').filter((block) => !site.scope.children.includes(block));
  const entries = blocks.flatMap(({ children }) => children ?? []);
  const fallback = scope.use('default_type');
  const type = fallback?.args[0] ?? 'text/plain';
  if (entries.length > TYPES_MAX_COUNT) {
    for (const block of blocks) site.report.different(block, "The list is too long, so Flotilla's own types apply.");
    return [];
  }
  for (const block of blocks) site.report.translated(block);
  for (const block of blocks.filter(({ children }) => (children?.length ?? 0) > 0))
    site.report.different(block, 'These extensions are case-sensitive.');
  if (blocks.length > 0 && entries.length === 0) return [typed(type)];
  const listed = entries.map(({ name, args }) => typed(name, { pathSuffix: args.map((ending) => `.${ending}`) }));
  const isDefault = fallback === undefined || type === 'application/octet-stream';
  return isDefault ? listed : [...listed, typed(type, { pathRegex: '/[^./]+$' })];
}
