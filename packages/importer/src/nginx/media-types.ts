/** Finds the media type that nginx gives to the text of a `return`: that of the path's extension, or `default_type`. */
import { hasAlternatives } from '../regex/pcre.ts';
import { parse, type Statement } from './parse.ts';
import type { Branch, Site } from './site.ts';

/** The entries of nginx's `mime.types` for text formats. Files do not need the others, because they get Flotilla's types. */
export const STOCK_TYPES = `types { text/html html htm shtml; text/css css; text/xml xml; text/plain txt;
  application/javascript js; application/json json; application/atom+xml atom; application/rss+xml rss;
  application/xhtml+xml xhtml; image/svg+xml svg; application/vnd.apple.mpegurl m3u8;
  application/x-x509-ca-cert pem crt; }`;

/** Returns an empty string if the path has no extension, and undefined if that depends on the request. */
function extensionOf({ path, match }: Branch): string | undefined {
  const known = path?.replace(/\?.*/, '') ?? match.path;
  if (typeof known === 'string' && known !== '%{path}')
    return /\}[^./]*$/.test(known) ? undefined : (/[^/]\.([^./]+)$/.exec(known)?.[1] ?? '');
  const { pathRegex = '' } = match;
  // A prefix such as `location /settings.js` also matches longer paths, but stands for that file.
  return hasAlternatives(pathRegex) ? undefined : /\.(\w+)\$?$/.exec(match.path ?? pathRegex)?.[1];
}

export function returnedType(statement: Statement, branch: Branch, { report }: Site): string | undefined {
  const fallback = branch.scope.value('default_type');
  const extension = extensionOf(branch)?.toLowerCase();
  if (extension === undefined) {
    if (/\\\.[^/]*$/.test(branch.match.pathRegex ?? ''))
      report.different(statement, 'All extensions get default_type. Write one location for each extension.');
    return fallback;
  }
  const blocks = branch.scope.all('types');
  for (const block of blocks) report.translated(block);
  // A site's file is often imported without the main file, which includes `mime.types`.
  const tables = blocks.length > 0 ? blocks : parse(STOCK_TYPES, { ...statement, firstLine: statement.line });
  const type = tables
    .flatMap(({ children }) => children ?? [])
    .findLast(({ args }) => args.some((listed) => listed.toLowerCase() === extension))?.name;
  if (blocks.length === 0 && type !== undefined && type !== (fallback ?? 'text/plain'))
    report.different(statement, `The files have no types, so ${type} is assumed, as in the stock mime.types.`);
  return type ?? fallback;
}
