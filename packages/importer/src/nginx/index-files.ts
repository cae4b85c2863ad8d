/**
 * Decides which names of the `index` directive a route may use. nginx searches the locations again for the path of an
 * index file, so a name is left out if another location has its own rules for it.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Location, locationFor, locationsOf } from './locations.ts';
import { both, literalStart } from './matches.ts';
import type { Statement } from './parse.ts';
import type { Scope } from './scope.ts';
import { type Branch, rewrittenPath, type Site } from './site.ts';
import { isConstant } from './variables.ts';

export interface Index {
  readonly names: readonly string[];
  /** The names that are left out in single directories, by directory. */
  readonly exceptions: ReadonlyMap<string, readonly string[]>;
}

/** Finds the `/$` or `/?$` of an expression that matches a directory, but not its files. */
const ENDS_AT_DIRECTORY = /\/[)?*+]*\$/;
/** If two blocks agree in these, they serve the same clients. */
export const ACCESS_RULES = ['allow', 'deny', 'satisfy', 'auth_basic', 'auth_basic_user_file', 'auth_request'];
const DECIDES = /^(?:\w+_pass|return|rewrite|limit_except|js_content|content_by_lua\w*)$/;

export function indexOf(branch: Branch, site: Site): Index {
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

  const ownRules = (name: string): string => `Another location has its own rules for ${name}`;
  const leaveOut = (name: string, where: string, reason: string): void => {
    const result = 'Without another index file, requests get 403, the fallback or the pool.';
    site.report.unsupported(cause, `${reason}, so it is not used as an index in ${where}. ${result}`);
    site.report.omissions.add({ file: cause.file, line: cause.line, text: `${name} as the index of ${where}` });
  };
  /** Returns false if the location of the file in `directory` rules the name out for all directories. */
  const keepsName = (name: string, directory: string): boolean => {
    const location = locationFor(site.server, directory + name);
    if (location === null || isWithin(scope, location.scope)) return true;
    const other = location.scope;
    const isAlike = servesAlike(scope, other);
    if (isAlike && agree(scope, other, ['root', 'alias'])) {
      if (!agree(scope, other, ['add_header', 'expires']))
        site.report.different(cause, `As an index, ${name} gets the headers of its directory's location, not its own.`);
      return true;
    }
    // A location without an expression can take the index file of only one directory that it does not serve.
    const isSingle = path === undefined && location.prefix !== null && !/[%\\]/.test(directory);
    const where = isSingle || directory === path ? directory : 'any directory';
    if (where === directory && deniesAll(other))
      site.report.different(cause, `${directory}${name} is denied, so it is not used as an index.`);
    else leaveOut(name, where, isAlike ? `nginx looks for ${name} under another root` : ownRules(name));
    if (isSingle) exceptions.set(directory, [...(exceptions.get(directory) ?? []), name]);
    return isSingle;
  };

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
    if (isClosed) {
      leaveOut(name, 'any directory', ownRules(name));
      return false;
    }
    return directories.every((directory) => keepsName(name, directory));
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

/** True if a directive, or one inside an `if`, can respond with something other than the file. */
export const decides = ({ name, children }: Statement): boolean =>
  DECIDES.test(name) || (name === 'if' && (children ?? []).some(decides));

const servesAlike = (scope: Scope, other: Scope): boolean =>
  other.restrictions.length === 0 && !other.children.some(decides) && agree(scope, other, ACCESS_RULES);
