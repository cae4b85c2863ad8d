/** Translates `internal` locations, whose files nginx serves as an index or fallback, but not to direct requests. */
import type { Route } from '../translation/draft.ts';
import { prefixOf } from './files.ts';
import { ACCESS_RULES, decides } from './index-files.ts';
import { both, literalStart } from './matches.ts';
import type { Branch, Site } from './site.ts';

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
