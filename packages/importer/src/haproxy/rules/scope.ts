/** What a rule can see: the listener, its section, and what earlier rules have done to the request. */
import type { ImportContext } from '../../translation/context.ts';
import type { Bind, Proxies, Proxy } from '../model.ts';
import type { Statement } from '../parse.ts';
import { type Formula, type Unknown, unknownsOf, Untranslatable } from './formula.ts';
import type { Test } from './patterns.ts';

/** A property of the request as the client sent it. `line` is a header that is not split at commas, and `decoded` a query parameter after `url_dec`. */
export interface RequestValue {
  readonly kind: 'request';
  readonly subject:
    | 'host'
    | 'name'
    | 'sni'
    | 'path'
    | 'method'
    | 'client'
    | 'header'
    | 'line'
    | 'query'
    | 'decoded'
    | 'cookie';
  readonly name: string;
  /** True if only one of several values counts. An ACL tries all of them. */
  readonly isSingle?: boolean;
}

/** The result of a sample expression, in terms of the original request. */
export type Value =
  | RequestValue
  | { readonly kind: 'constant'; readonly text: string | null }
  /** The first case that holds gives the value. With `isDisjoint`, at most one can hold. */
  | { readonly kind: 'cases'; readonly cases: readonly Case[]; readonly otherwise: Value; readonly isDisjoint: boolean }
  /** Any other value. `test` applies a test to it, and `template` writes it with Flotilla's variables. */
  | { readonly kind: 'derived'; readonly test: (test: Test) => Formula; readonly template: string | null };

export type Case = readonly [condition: Formula, value: Value];

export interface Rewrite {
  /** It includes the expression to which the template refers. */
  readonly condition: Formula;
  readonly template: string;
  /** Set if the rewrite only replaces the start of the path. */
  readonly prefix: { readonly from: string; readonly to: string } | null;
  readonly regex?: string | null;
  /**
   * The new path is a fixed text followed by all that comes after a match of this expression. It is set only to find
   * overlapping rewrites, because it adds an expression to each test, for which a route has no room.
   */
  readonly removed?: string | undefined;
  readonly statement: Statement;
}

export interface Scope {
  readonly context: ImportContext;
  readonly proxies: Proxies;
  readonly bind: Bind;
  readonly frontend: Proxy;
  /** The section whose rules are being translated. */
  readonly proxy: Proxy;
  /** Whether these rules run for the response. */
  readonly isResponse?: boolean;
  /** Variables, and headers as `header NAME`. `src` and `method` are present if a rule has changed them. */
  readonly values: Map<string, Value>;
  /** The first rewrite whose condition holds applies. */
  readonly rewrites: Rewrite[];
  /** The requests that have passed a `basic-auth` filter, by the arguments of `http_auth`. */
  readonly verified: Map<string, Formula>;
  /** The requests that each `track-sc` rule counts. */
  readonly tracked: Map<Statement, Formula>;
  /** The networks whose X-Forwarded-For names the client. */
  readonly trustedProxies: string[];
  /** Values to assume for fetches, such as `status` or `nbsrv(app)`. */
  readonly assumed: ReadonlyMap<string, string>;
  /** Collects the fetches that were evaluated and can be assumed. */
  readonly fetched: Set<string>;
}

/** A statement within its scope. */
export interface Site {
  readonly scope: Scope;
  readonly statement: Statement;
}

export function enter(scope: Scope, proxy: Proxy): Scope {
  const { values, rewrites, verified } = scope;
  return { ...scope, proxy, values: new Map(values), rewrites: [...rewrites], verified: new Map(verified) };
}

export const assuming = (scope: Scope, fetch: string, value: string): Scope => ({
  ...scope,
  assumed: new Map([...scope.assumed, [fetch, value]]),
});

export function unknown({ statement }: Site, reason: string, role: Unknown['role'] = 'other'): Unknown {
  return { kind: 'unknown', reason, origin: statement, role };
}

export function differs({ scope, statement }: Site, difference: string): void {
  scope.context.report.different(statement, difference);
}

/** Reports the ACLs that make a formula unknown, and returns their reasons. */
export function blame({ scope, statement }: Site, formula: Formula): string {
  const unknowns = unknownsOf(formula);
  for (const { origin, reason } of unknowns) if (origin !== statement) scope.context.report.unsupported(origin, reason);
  return [...new Set(unknowns.map(({ reason }) => reason))].join(' ');
}

/** Runs `action`, or `recover` with the reason if that has no equivalent. */
export function attempt<T>(action: () => T, recover: (reason: string) => T): T {
  try {
    return action();
  } catch (error) {
    if (error instanceof Untranslatable) return recover(error.message);
    throw error;
  }
}

/** Reads a file that a statement names. */
export function readNamedFile({ scope, statement }: Site, path: string): string {
  const { files } = scope.context;
  const file = files.read(files.resolve(path, statement.file));
  if ('error' in file) throw new Untranslatable(`${path} cannot be read. Copy it to this machine and import again.`);
  return file.text;
}

/** Returns the entries of a pattern or map file. */
export function readEntries(site: Site, path: string): string[] {
  const lines = readNamedFile(site, path).split('\n');
  return lines.filter((line) => !line.startsWith('#') && line.trim() !== '').map((line) => line.trimStart());
}
