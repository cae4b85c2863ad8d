/** The state that the parts of the nginx translator share, and the routes that stand in for what they cannot translate. */
import type { ImportContext } from '../translation/context.ts';
import type { Match, Route } from '../translation/draft.ts';
import type { Statement } from './parse.ts';
import type { Scope } from './scope.ts';

/** An `http` or `stream` block. */
export interface Section extends ImportContext {
  readonly scope: Scope;
  readonly upstreams: ReadonlyMap<string, Statement>;
  /** The `map` and `geo` blocks, by the name of the variable that they define. */
  readonly maps: ReadonlyMap<string, Statement>;
  /** The names of the pools and secrets that were added, by their content. */
  readonly added: Map<string, string>;
}

/** One `server` on one listener. */
export interface Site extends Section {
  readonly server: Scope;
  readonly port: number;
  readonly isTls: boolean;
  readonly acceptsProxyProtocol: boolean;
  readonly trustedProxies: readonly string[];
  /** The peers whose PROXY header the listener believes. */
  readonly proxyProtocolPeers: readonly string[];
  /** Collects the requests that must be rejected if the server has restrictions. See `rejections.ts`. */
  readonly rejections: Map<string, { readonly match: Match; readonly description: string }>;
}

/** What is known about the requests that have taken one path through the conditions of a server. */
export interface Branch {
  readonly match: Match;
  /** The block whose settings apply. */
  readonly scope: Scope;
  /** Templates by variable name. Null stands for a value that Flotilla cannot compute. */
  readonly variables: ReadonlyMap<string, string | null>;
  /** The template of the path and query after a `rewrite`. */
  readonly path: string | null;
  /** After `rewrite … break`, nginx does not replace the prefix of the location by the URI of `proxy_pass`. */
  readonly ignoresProxyUri?: boolean;
  /** The number of internal redirects so far. */
  readonly redirects: number;
}

export function openSection(scope: Scope, context: ImportContext): Section {
  const byKey = (statements: readonly Statement[]): Map<string, Statement> =>
    new Map(statements.map((statement) => [statement.args.at(-1)?.replace('$', '').toLowerCase() ?? '', statement]));
  const maps = byKey([...scope.own('map'), ...scope.own('geo')]);
  return { ...context, scope, upstreams: byKey(scope.own('upstream')), maps, added: new Map() };
}

/** Thrown if the requests of a branch cannot be served as nginx serves them. */
export class Untranslatable extends Error {
  readonly statement: Statement;
  readonly outcome: 'unsupported' | 'unsafe';

  constructor(statement: Statement, outcome: 'unsupported' | 'unsafe', advice: string) {
    super(advice);
    this.statement = statement;
    this.outcome = outcome;
  }
}

/** Returns the routes that `translate` builds, or else one that keeps its requests from reaching later routes. */
export function orClosed(context: ImportContext, match: Match, translate: () => Route[]): Route[] {
  try {
    return translate();
  } catch (error) {
    if (!(error instanceof Untranslatable)) throw error;
    const { statement, outcome, message } = error;
    const status = outcome === 'unsafe' ? 403 : 501;
    context.report[outcome](statement, `${message} The affected routes respond with ${status}.`);
    const comment = `CLOSED: ${statement.file}:${statement.line}: ${statement.text}`;
    return [context.draft.comment({ match, respond: { status } }, comment)];
  }
}

/** Returns the path of a branch without its query, or undefined if the path was not rewritten. */
export const rewrittenPath = ({ path }: Branch): string | undefined => path?.replace(/\?.*/, '');
