/** Translates the settings that become filters or routes although they are not rules, such as `compression`. */
import type { Filter } from '../../translation/draft.ts';
import { escapeRegex } from '../../regex/pcre.ts';
import { allOf, lastOf, type Section, type Statement } from '../parse.ts';
import { compileAcl } from './acl.ts';
import { TOKEN } from './atoms.ts';
import { and, certainly, type Formula, not, or } from './formula.ts';
import { queryAtom } from './lists.ts';
import { filtersFor, type Plan, settle } from './plan.ts';
import { optionOf, ownStatements, rulesOf } from './rule-list.ts';
import { attempt, differs, type Scope } from './scope.ts';

const effective = new WeakMap<Section, Map<string, Statement | null>>();

/** Returns the effective setting, unless a backend only shares it with the frontend. */
function ownSetting(scope: Scope, ...words: string[]): Statement | null {
  const statement = lastOf(scope.proxy.section, ...words);
  if (statement === null || scope.proxy === scope.frontend) return statement;
  const { section } = scope.frontend;
  // A frontend can have thousands of rules and backends, so its result is remembered.
  const inEffect = effective.getOrInsertComputed(section, () => new Map<string, Statement | null>());
  return statement === inEffect.getOrInsertComputed(words.join(), () => lastOf(section, ...words)) ? null : statement;
}

export function compressionFilters(scope: Scope): Filter[] {
  const { report } = scope.context;
  const statements = allOf(scope.proxy.section, 'compression');
  const listed = (name: RegExp): string[] =>
    statements.flatMap(({ words: [, setting = '', ...values] }) => (name.test(setting) ? values : []));
  const isOwn = ownStatements(scope).some(({ words }) => words[0] === 'compression');
  const algorithms = listed(/^algo(-res)?$/).filter((name) => name !== 'identity');
  if (!isOwn || algorithms.length === 0) return [];
  const types = listed(/^type(-res)?$/).map((type) => type.replace(/;.*/, '').replace(/^(\w+)\/?$/, '$1/*'));
  const contentTypes = [...new Set(types)].filter((type) => /^\w[\w.+-]*\/(\*|\w[\w.+-]*)$/.test(type));
  for (const statement of [...statements, ...allOf(scope.proxy.section, 'filter', 'compression')]) {
    const [, setting = ''] = statement.words;
    if (/^(algo(-res)?|type(-res)?|compression)$/.test(setting)) report.translated(statement);
    else
      report.different(statement, 'It is left out. Flotilla compresses responses that the backend has not compressed.');
    if (setting === 'algo')
      report.different(statement, 'Only `contentTypes` are compressed, from 1 KiB and with any status.');
    if (setting === 'algo' && !algorithms.includes('gzip')) report.different(statement, 'Flotilla uses gzip instead.');
  }
  return [{ type: 'compress', encodings: ['gzip'], ...(contentTypes.length > 0 && { contentTypes }) }];
}

/** Adds the headers that HAProxy sets after the rules of a section. */
export function addForwardingHeaders(scope: Scope, plan: Plan): void {
  const { report } = scope.context;
  const set = (statement: Statement, name: string, value: string, when: Formula = true): void => {
    if (!TOKEN.test(name)) return report.unsupported(statement, 'The name of the header is not valid.');
    if (!/^x-(forwarded-for|real-ip|request-id)$/i.test(name))
      plan.add(filtersFor(when, { type: 'headers', request: { set: { [name]: value } } }));
    report.translated(statement);
  };
  const forwardFor = ownSetting(scope, 'option', 'forwardfor');
  if (forwardFor !== null) {
    const site = { scope, statement: forwardFor };
    const name = optionOf(forwardFor.words, 'header') ?? 'X-Forwarded-For';
    // An exception of the frontend also applies to the option of a backend.
    const exempt = [forwardFor, lastOf(scope.frontend.section, 'option', 'forwardfor')].map((statement) => {
      const network = optionOf(statement?.words ?? [], 'except');
      return network !== undefined && compileAcl(['src', network], site);
    });
    set(forwardFor, name, '%{clientIp}', not(certainly(or(exempt))));
    if (!/^x-forwarded-for$/i.test(name))
      differs(
        site,
        `A received ${name} is replaced. The options of a frontend and a backend apply separately, each after the rules of its section.`,
      );
    if (forwardFor.words.includes('except') || forwardFor.words.includes('if-none')) {
      report.different(
        forwardFor,
        "X-Forwarded-For is always sent, and replaces the client's. To keep that of a proxy, set `trustedProxies`.",
      );
    }
  }
  const [idHeader, idFormat] = ['unique-id-header', 'unique-id-format'].map((name) => ownSetting(scope, name));
  if (scope.proxy === scope.frontend && idFormat) {
    report.different(idFormat, 'Request IDs have their own format, and are sent in X-Request-Id.');
    if (idHeader) set(idHeader, idHeader.words[1] ?? '', '%{requestId}');
  }
  for (const statement of [ownSetting(scope, 'option', 'originalto'), ownSetting(scope, 'http-send-name-header')]) {
    if (statement !== null) report.unsupported(statement, 'Flotilla has no variable for the value of this header.');
  }
}

/** HAProxy serves its statistics itself, so their URL must not lead to a backend. Any `stats` line enables them. */
export function hideStatistics(scope: Scope, plan: Plan): void {
  const isStats = ({ words }: Statement): boolean => words[0] === 'stats';
  // The lines of a section replace all those of its defaults.
  const own = scope.proxy.section.statements.filter(isStats);
  const lines = own.length > 0 ? own : scope.proxy.section.inherited.filter(isStats);
  const uri = lines.findLast(({ words }) => words[1] === 'uri');
  const statement = uri ?? lines[0];
  if (statement === undefined) return;
  const { statements, inherited } = scope.frontend.section;
  if (scope.proxy !== scope.frontend && inherited.includes(statement) && !statements.some(isStats)) return;
  const site = { scope, statement };
  const target = uri?.words[2] ?? '/haproxy?stats';
  const [path = '', query] = target.split('?');
  differs(site, `${target} gets status 404. The dashboard and /metrics on the admin port replace the statistics page.`);
  const condition =
    query === undefined
      ? compileAcl(['path_beg', '--', path], site)
      : and(compileAcl(['path', '--', path], site), queryAtom(`^${escapeRegex(query)}`));
  plan.orClose(condition, site, () => plan.exit(condition, { respond: { status: 404 } }));
}

export function addMonitor(scope: Scope, plan: Plan): void {
  const { report } = scope.context;
  const statement = lastOf(scope.proxy.section, 'monitor-uri');
  if (statement === null) return;
  const site = { scope, statement };
  const path = settle(compileAcl(['path', '--', statement.words[1] ?? ''], site), site);
  for (const rule of rulesOf(scope, [/^monitor fail /])) {
    const fetched = new Set<string>();
    const fails = settle(rule.condition({ ...scope, fetched }), rule);
    attempt(
      () => plan.exit(and(path, fails), { respond: { status: 503 } }),
      (reason) => report.unsupported(rule.statement, reason),
    );
    if (fetched.size === 0) report.translated(rule.statement);
    else
      report.unsupported(rule.statement, 'The response does not depend on the servers. Route this path to their pool.');
  }
  plan.exit(path, { respond: { status: 200 } });
  report.different(statement, 'Flotilla also responds if this path has a query. HAProxy forwards such requests.');
}
