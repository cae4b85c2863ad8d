/** Builds the routes of a listener in TCP mode, which can depend only on the server name. */
import type { Listener, Route } from '../../translation/draft.ts';
import { type Access, accessLists, limitConnections, rejectionsOf, testsOnlyClients } from './connections.ts';
import { failoverPools } from './failover.ts';
import {
  and,
  type Atom,
  certainly,
  type Formula,
  leavesOf,
  not,
  or,
  possibly,
  substitute,
  unknownsOf,
} from './formula.ts';
import { settle } from './plan.ts';
import {
  AFTER_RESPONSE_RULES,
  type AppliedRule,
  REDIRECT_RULES,
  REQUEST_RULES,
  RESPONSE_RULES,
  rulesOf,
} from './rule-list.ts';
import { assuming, blame, differs, enter, type Scope, type Site, unknown } from './scope.ts';
import { type Choice, choicesOf } from './selection.ts';

/** A null pool refuses the connection. The condition tests only the server name. */
interface Target {
  readonly condition: Formula;
  readonly pool: string | null;
}

const isName = (leaf: ReturnType<typeof leavesOf>[number]): leaf is Atom =>
  leaf.kind === 'atom' && leaf.subject === 'host';

/** Routes cannot test the client's address, so such tests become unknown. */
const byNameOnly = (formula: Formula, site: Site): Formula =>
  substitute(formula, (leaf) =>
    leaf.kind === 'unknown' || isName(leaf)
      ? leaf
      : unknown(site, 'Routes of TCP listeners cannot test the client.', 'identity'),
  );

function close(condition: Formula, site: Site): Formula {
  if (unknownsOf(condition).length === 0) return condition;
  const advice =
    'All connections to which the rule may apply are refused. Correct `deny` or the routes of the listener.';
  site.scope.context.report.unsafe(site.statement, `${blame(site, condition)} ${advice}`);
  return possibly(condition);
}

/** Returns what a backend rejects. One in HTTP mode applies its HTTP rules even behind a frontend in TCP mode. */
function backendRejections(scope: Scope): AppliedRule[] {
  if (scope.proxy === scope.frontend) return [];
  const rules =
    scope.proxy.mode === 'tcp'
      ? []
      : rulesOf(scope, [...REQUEST_RULES, ...REDIRECT_RULES, ...RESPONSE_RULES, ...AFTER_RESPONSE_RULES]);
  const reason = 'HTTP rules need an `http` listener. Set `mode http` in the frontend and import again.';
  const edits = rules.filter(({ action }) => /-header$|^(set-var|capture)/.test(action));
  for (const { statement } of edits) scope.context.report.unsupported(statement, reason);
  const others = rules.filter((rule) => !edits.includes(rule));
  return [...rejectionsOf(scope), ...others.map((rule) => ({ condition: unknown(rule, reason), rule }))];
}

function targetsOf(choice: Choice, rejections: readonly AppliedRule[], failover: string | undefined): Target[] {
  const { backend, site } = choice;
  const { proxies, context } = site.scope;
  const proxy = proxies.backends.get(backend ?? '');
  const pool = failover ?? (backend === null ? null : proxies.poolOf(backend));
  const condition = byNameOnly(choice.condition, site);
  const mustClose =
    pool === null || rejections.length > 0 || unknownsOf(condition).some(({ role }) => role === 'identity');
  const known = mustClose ? certainly(condition) : settle(condition, site);
  const refused = rejections.map(({ condition: own, rule }) => ({
    condition: and(known, close(byNameOnly(own, rule), rule)),
    pool: null,
  }));
  const rules = proxy === undefined || pool === null ? [] : rulesOf(enter(site.scope, proxy), [/^use-server /]);
  const servers = rules.flatMap((rule) => {
    const own = proxies.poolOfServer(backend ?? '', rule.args[0] ?? '');
    if (own === null)
      context.report.unsupported(rule.statement, 'Name a server of this backend, or use routes and pools.');
    else context.report.translated(rule.statement);
    return own === null ? [] : [{ condition: and(known, settle(byNameOnly(rule.condition(), rule), rule)), pool: own }];
  });
  const doubtful =
    mustClose && unknownsOf(condition).length > 0 ? [{ condition: close(condition, site), pool: null }] : [];
  return [...refused, ...servers, { condition: known, pool }, ...doubtful];
}

/** `name` is a server name or a wildcard. `*` is any other name, and '' is none. */
function holds(formula: Formula, name: string): boolean {
  if (typeof formula === 'boolean') return formula;
  if (formula.kind === 'unknown') return false;
  if (formula.kind === 'not') return !holds(formula.part, name);
  if (formula.kind !== 'atom')
    return formula.parts[formula.kind === 'and' ? 'every' : 'some']((part) => holds(part, name));
  const { host = '' } = formula.fields;
  return host.startsWith('*') ? name !== '' && name.endsWith(host.slice(1)) : name === host;
}

/** Evaluates the rules for each name that they mention, from the most to the least specific one. */
function poolsByName(targets: readonly Target[]): Map<string, string | null> {
  // A map can have thousands of names, so a target that tests one exact name is looked up instead of evaluated.
  const byName = Map.groupBy(targets.entries(), ([, { condition }]) =>
    typeof condition === 'object' && condition.kind === 'atom' ? condition.values?.[0] : undefined,
  );
  const poolFor = (name: string): string | null => {
    const [general, exact] = [
      byName.get(undefined)?.find(([, { condition }]) => holds(condition, name)),
      byName.get(name)?.[0],
    ];
    return (exact !== undefined && exact[0] < (general?.[0] ?? Infinity) ? exact : general)?.[1].pool ?? null;
  };
  const names = new Set(
    targets.flatMap(({ condition }) =>
      leavesOf(condition)
        .filter(isName)
        .map(({ fields }) => fields.host ?? ''),
    ),
  );
  const rank = (name: string): number => (name.startsWith('*') ? name.length : Number.MAX_SAFE_INTEGER);
  return new Map(
    [...new Set([...names, '*', ''])].sort((a, b) => rank(b) - rank(a)).map((name) => [name, poolFor(name)]),
  );
}

function routesOf(targets: readonly Target[], scope: Scope): Route[] {
  const { draft, report } = scope.context;
  const pools = poolsByName(targets);
  const [unnamed, other] = [pools.get('') ?? null, pools.get('*') ?? null];
  if (unnamed !== other) {
    report.different(
      scope.frontend.section.header,
      'Connections without a server name are treated like those with an unknown one.',
    );
    if (unnamed === null)
      report.unsafe(
        scope.frontend.section.header,
        'Connections without a server name cannot be refused alone, so those with an unknown name are refused too.',
      );
  }
  const fallback = unnamed === null ? null : other;
  const named = [...pools].filter(([name]) => name !== '' && name !== '*');
  const wildcards = named.filter(([name]) => name.startsWith('*'));
  const inherited = (name: string): string | null => {
    const parent = wildcards.find(([wildcard]) => wildcard !== name && name.endsWith(wildcard.slice(1)));
    return parent === undefined ? fallback : parent[1];
  };
  let closed: string | undefined;
  const closedPool = (): string => {
    const name = draft.names.pools.take(`${scope.frontend.name}-refused`);
    draft.pools.push(
      draft.comment({ name, backends: [] }, 'CLOSED: this pool has no backends, so its connections are refused.'),
    );
    return name;
  };
  const routes = named
    .filter(([name, pool]) => pool !== inherited(name))
    .map(([sni, pool]) => ({ match: { sni }, pool: pool ?? (closed ??= closedPool()) }));
  return fallback === null ? routes : [...routes, { pool: fallback }];
}

/** A `tls` listener refuses other protocols, which HAProxy can tell apart and send elsewhere. */
function reportOtherProtocols(choices: readonly Choice[], scope: Scope): void {
  const [plain] = choicesOf(assuming(scope, 'hello', '0'));
  if (plain === undefined || plain.backend === null) return;
  const isForTlsToo = choices.some(({ site }) => site.statement === plain.site.statement);
  if (isForTlsToo) differs(plain.site, 'Clients that do not begin with a TLS handshake are refused.');
  else
    scope.context.report.unsupported(
      plain.site.statement,
      'A port cannot serve both TLS and other protocols. Use a second port.',
    );
}

export function translateStream(scope: Scope): Access & { routes: Route[] } & Partial<Pick<Listener, 'protocol'>> {
  const access: Access = {};
  const rejections = limitConnections(rejectionsOf(scope), access);
  const own = { ...scope, fetched: new Set<string>() };
  const choices = choicesOf(own);
  const failovers = failoverPools(choices, own);
  const cache = new Map<string | null, AppliedRule[]>();
  for (const { backend, site } of choices) {
    const proxy = scope.proxies.backends.get(backend ?? '');
    if (!cache.has(backend)) cache.set(backend, proxy === undefined ? [] : backendRejections(enter(scope, proxy)));
    scope.context.report.translated(site.statement);
  }
  // With one backend, its rules and the conditions that select it only decide which clients may connect.
  const used = choices.filter(({ backend }) => backend !== null);
  const [only] = used;
  const isSingle =
    only !== undefined &&
    used.length >= choices.length - 1 &&
    choices.slice(0, -1).every(({ backend }) => backend !== null) &&
    used.every(({ backend, condition }) => backend === only.backend && testsOnlyClients(condition));
  const all = [...rejections, ...(isSingle ? (cache.get(only.backend) ?? []) : [])];
  const [listed, named] = [false, true].map((wanted) =>
    all.filter(({ condition }) => leavesOf(condition).some(isName) === wanted),
  );
  const rejected = (listed ?? []).map(({ condition, rule }) => close(condition, rule));
  if (isSingle) rejected.push(not(or(used.map(({ condition }) => condition))));
  const targets = [
    ...(named ?? []).map(({ condition, rule }) => ({
      condition: close(byNameOnly(condition, rule), rule),
      pool: null,
    })),
    ...(isSingle
      ? targetsOf({ ...only, condition: true }, [], failovers.get(only))
      : choices.flatMap((choice) => targetsOf(choice, cache.get(choice.backend) ?? [], failovers.get(choice)))),
  ];
  const routes = routesOf(targets, scope);
  const requiresTls = rejectionsOf(assuming(scope, 'hello', '0')).length > rejections.length;
  const passesTls =
    !scope.bind.tls && (requiresTls || own.fetched.has('hello') || routes.some(({ match }) => match !== undefined));
  if (passesTls && !requiresTls) reportOtherProtocols(choices, scope);
  return { ...(passesTls && { protocol: 'tls' }), ...access, ...accessLists(rejected, scope), routes };
}
