/** Turns source files into one tree of statements: expands includes, `nginx -T` dumps and environment variables. */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, matchesGlob, relative } from 'node:path';
import { ImportError } from '../import-error.ts';
import type { ImportContext } from '../translation/context.ts';
import type { SourceFile } from '../input/files.ts';
import { STOCK_TYPES } from './media-types.ts';
import { type Origin, parse, ParseError, type Statement } from './parse.ts';

interface Part extends Omit<Origin, 'base'> {
  /** Identifies the file, for the detection of cycles. */
  readonly id: string;
  readonly text: string;
}

/** A file of the command line, with the files that it includes. */
interface Tree {
  /** The directory of the main file. It is local, except for a dump. */
  readonly directory: string;
  /** The files in the output of `nginx -T`, by their original paths. */
  readonly dump: ReadonlyMap<string, Part> | null;
}

const DUMP_HEADER = /^# configuration file (.+):$/gm;
/** Debian and Red Hat keep their `load_module` lines in these directories. */
const MODULE_LISTS = /(?:modules-enabled|^\/usr\/share\/nginx\/modules)\/\*/;
const USUAL_DIRECTORY = '/etc/nginx';
/** Files that come with nginx or certbot, reduced to the directives that matter here. */
const STOCK_FILES: readonly (readonly [RegExp, string])[] = [
  [/^mime\.types$/, STOCK_TYPES],
  [/^(koi-utf|koi-win|win-utf|(fastcgi|uwsgi|scgi)_params|fastcgi(-php)?\.conf)$/, ''],
  [/^options-ssl-nginx\.conf$/, 'ssl_protocols TLSv1.2 TLSv1.3;'],
  [
    /^proxy_params$/,
    `proxy_set_header Host $http_host; proxy_set_header X-Real-IP $remote_addr;
    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; proxy_set_header X-Forwarded-Proto $scheme;`,
  ],
  [
    /^snakeoil\.conf$/,
    'ssl_certificate /etc/ssl/certs/ssl-cert-snakeoil.pem; ssl_certificate_key /etc/ssl/private/ssl-cert-snakeoil.key;',
  ],
];

/** Returns the top-level statements of each source, without the sources that another one includes. */
export function load(sources: readonly SourceFile[], context: ImportContext): Statement[][] {
  const loader = new Loader(context);
  const trees = sources.map((source) => ({ id: identify(source.path), statements: loader.source(source) }));
  const roots = trees.filter(({ id }) => !loader.included.has(id));
  const kept = (roots.length > 0 ? roots : trees.slice(0, 1)).map(({ statements }) => statements);
  for (const statements of kept) loader.register(statements);
  return kept.map(flatten);
}

/** Replaces each include that could be read by its content. */
function flatten(statements: readonly Statement[]): Statement[] {
  return statements.flatMap((statement) => {
    if (statement.children === null) return [statement];
    statement.children = flatten(statement.children);
    return statement.name === 'include' ? statement.children : [statement];
  });
}

const identify = (path: string): string => (existsSync(path) ? realpathSync(path) : path);

class Loader {
  readonly included = new Set<string>();
  readonly #context: ImportContext;
  readonly #stock = new Set<Statement>();

  constructor(context: ImportContext) {
    this.#context = context;
  }

  source({ path, text }: SourceFile): Statement[] {
    const dump = splitDump(path, text);
    const [main] = dump;
    if (main !== undefined) return this.#expand(main[1], { directory: dirname(main[0]), dump }, []);
    // A site file is usually one level below the main file, to which its paths are relative.
    const isSite = /^(sites-\w+|conf\.d|http\.d)$/.test(basename(dirname(path)));
    const directory = isSite ? dirname(dirname(path)) : dirname(path);
    return this.#expand({ id: identify(path), file: path, firstLine: 1, text }, { directory, dump: null }, []);
  }

  register(statements: readonly Statement[]): void {
    const { report } = this.#context;
    for (const statement of statements) {
      report.expect(statement);
      if (this.#stock.has(statement)) report.different(statement, 'The file is missing. Its stock content is assumed.');
      else if (statement.name === 'include' && statement.children !== null) report.translated(statement);
      // The entries of `types` are data, not directives.
      if (statement.name !== 'types') this.register(statement.children ?? []);
    }
  }

  #expand(part: Part, tree: Tree, ancestors: readonly string[]): Statement[] {
    const base = tree.dump === null ? relative(dirname(part.file), tree.directory) : tree.directory;
    const visit = (statements: Statement[]): Statement[] => {
      for (const statement of statements) {
        if (statement.name === 'include') statement.children = this.#include(statement, tree, [...ancestors, part.id]);
        else visit(statement.children ?? []);
      }
      return statements;
    };
    try {
      return visit(parse(this.#substitute(part.text), { ...part, base }));
    } catch (error) {
      if (!(error instanceof ParseError)) throw error;
      throw new ImportError('input', `${part.file}:${error.line}: ${error.message}. Check the file with nginx -t.`);
    }
  }

  /** Like the Docker image's envsubst. Names in lower case are left to nginx, even if the environment has them. */
  #substitute(text: string): string {
    const { environment } = this.#context;
    return text.replace(/\$(?:\{([A-Z_][A-Z\d_]*)\}|([A-Z_][A-Z\d_]*)\b)/g, (whole, braced?: string, bare?: string) => {
      return environment[braced ?? bare ?? ''] ?? whole;
    });
  }

  /** Returns null if the content is unknown. */
  #include(statement: Statement, tree: Tree, ancestors: readonly string[]): Statement[] | null {
    const [pattern = ''] = statement.args;
    const parts = tree.dump === null ? this.#readFiles(statement, tree) : findInDump(pattern, tree);
    if (parts === null) {
      const [, text] = STOCK_FILES.find(([name]) => name.test(basename(pattern))) ?? [];
      if (text === '' || MODULE_LISTS.test(pattern)) return [];
      if (text === undefined) return null;
      if (text !== STOCK_TYPES) this.#stock.add(statement);
      // All directives are reported at the line of the include.
      return parse(text.replaceAll('\n', ' '), { ...statement, firstLine: statement.line });
    }
    return parts.flatMap((part) => {
      if (ancestors.includes(part.id)) {
        const location = `${statement.file}:${statement.line}`;
        throw new ImportError('input', `${location}: ${pattern} includes itself. Remove one of the includes.`);
      }
      this.included.add(part.id);
      return this.#expand(part, tree, ancestors);
    });
  }

  #readFiles({ args: [pattern = ''] }: Statement, { directory }: Tree): Part[] | null {
    const { files } = this.#context;
    const main = join(directory, 'nginx.conf');
    const inUsual = isAbsolute(pattern) ? relative(USUAL_DIRECTORY, pattern) : pattern;
    // The directory may be a copy from another machine. Its files then take precedence over those of this machine.
    const candidates = inUsual.startsWith('..') ? [pattern] : [inUsual, join(USUAL_DIRECTORY, inUsual)];
    const found = candidates.map((path) => files.glob(path, main)).find(({ length }) => length > 0);
    if (found === undefined) {
      // A pattern may match nothing. But if its directory is missing too, the files were probably not copied.
      const directories = candidates.map(fixedPart).filter((path) => path !== '.' || !isAbsolute(pattern));
      return /[*?[]/.test(pattern) && directories.some((path) => existsSync(files.resolve(path, main))) ? [] : null;
    }
    const parts: Part[] = [];
    for (const path of found) {
      const file = files.read(path);
      if ('error' in file) return null;
      parts.push({ id: identify(path), file: path, firstLine: 1, text: file.text });
    }
    return parts;
  }
}

/** The directory above the first wildcard. */
const fixedPart = (pattern: string): string => dirname(pattern.replace(/[*?[].*/, 'x'));

function splitDump(file: string, text: string): Map<string, Part> {
  const headers = [...text.matchAll(DUMP_HEADER)];
  const parts = new Map<string, Part>();
  if (!/^(?:\s|nginx: .*)*$/.test(text.slice(0, headers[0]?.index))) return parts;
  let firstLine = text.slice(0, headers[0]?.index).split('\n').length;
  for (const [at, { index, 1: id = '' }] of headers.entries()) {
    const content = text.slice(index, headers[at + 1]?.index);
    parts.set(id, { id, file, firstLine, text: content.replace(/^nginx: .*$/gm, '') });
    firstLine += content.split('\n').length - 1;
  }
  return parts;
}

function findInDump(pattern: string, { directory, dump }: Tree): Part[] | null {
  const path = isAbsolute(pattern) ? pattern : join(directory, pattern);
  const parts = [...(dump?.values() ?? [])].filter(({ id }) => matchesGlob(id, path));
  return parts.length === 0 && !/[*?[]/.test(pattern) ? null : parts.sort((a, b) => (a.id < b.id ? -1 : 1));
}
