/** Translates the rules that HAProxy applies to a request, in their order. */
import { strictly } from './doubts.ts';
import { joinValues, parseFormat } from './formats.ts';
import { and, type Formula, not, unknownsOf, Untranslatable, usually } from './formula.ts';
import { editRequestHeader, HEADER_ACTION } from './header-edits.ts';
import { type Plan, settle } from './plan.ts';
import { redirect, returnAction } from './replies.ts';
import { restrict } from './restrictions.ts';
import { rewrite, REWRITE_ACTION } from './rewrites.ts';
import { optionOf, type Rule } from './rule-list.ts';
import { evaluate, parseExpression } from './samples.ts';
import { attempt, blame, differs, unknown, type Value } from './scope.ts';
import { trustProxies } from './trusted-proxies.ts';
import { constant, derived, firstOf, isPresent, opaque, single } from './values.ts';

export const REJECTION = /^(deny|auth|tarpit|reject|silent-drop|close)$/;
const NOT_NEEDED: readonly (readonly [RegExp, string])[] = [
  [/^(capture|set-log-level)$/, 'It only affects the log of HAProxy.'],
  [/^(track-sc\d+|sc-(inc|set|add)-.*)$/, 'It only counts, and no translated rule reads the counter.'],
  [/^(set-nice|strict-mode|wait-for-.*)$/, 'It only tunes HAProxy.'],
];
/** Leaving these out lets no request through that HAProxy rejects. Any other unknown action might. */
const HARMLESS =
  /^(cache-(use|store)|early-hint|set-(fc-|bc-)?(mark|tos)|set-(timeout|status|retries|src-port|bandwidth-limit)|(req|rsp)i?(add|del|rep))$/;
export const noEquivalent = ({ action }: Rule): string => `Flotilla has no equivalent of \`${action}\`.`;

/** Handles the actions that need neither a filter nor a route. Returns false for the others. */
export function applyStateRule(condition: Formula, rule: Rule): boolean {
  const { action, args, scope, statement } = rule;
  const { report } = scope.context;
  const assign = (name: string, value: Value, before: Value): void => {
    scope.values.set(name, firstOf([[condition, value]], before));
  };
  const [, verb, name = '', conditions] =
    /^(set-var|set-var-fmt|unset-var|do-resolve)\(([^,)]+)(,.*)?\)$/.exec(action) ?? [];
  const unneeded = NOT_NEEDED.find(([pattern]) => pattern.test(action));
  if (verb !== undefined) {
    const reason = `Flotilla cannot compute the variable that line ${statement.line} sets.`;
    const compute = (): Value => {
      if (conditions !== undefined) return opaque(reason);
      if (verb === 'set-var-fmt') return joinValues(parseFormat(args[0] ?? '', rule), reason);
      return verb === 'set-var' ? single(evaluate(parseExpression(args[0] ?? ''), rule)) : constant(null);
    };
    const [value, before] = [attempt(compute, opaque), scope.values.get(name)];
    // If the expression has no result, the variable keeps its value.
    const kept = (old: Value): Value => attempt(() => firstOf([[isPresent(value, rule), value]], old), opaque);
    const isPerRequest = scope.frontend.mode === 'http' && !/^(connection|session)$/.test(statement.words[1] ?? '');
    const isLasting = name.startsWith('proc.') || (name.startsWith('sess.') && isPerRequest);
    if (isLasting) differs(rule, 'The variable does not keep its value for later requests.');
    const initial = isLasting ? opaque(`An earlier request may have set ${name}.`) : constant(null);
    assign(name, verb === 'set-var' && before !== undefined ? kept(before) : value, before ?? initial);
    report.translated(statement);
  } else if (action === 'set-src' || action === 'set-method') {
    const fetch = action.slice('set-'.length);
    const reason = `It tests the value that line ${statement.line} changes.`;
    const changed = derived(() => unknown(rule, reason, 'identity'));
    assign(fetch, changed, evaluate([{ name: fetch, args: [] }], rule));
    report.unsupported(
      statement,
      fetch === 'src' ? "List the proxies in front in the listener's `trustedProxies`." : noEquivalent(rule),
    );
  } else if (action === 'wait-for-body') {
    differs(rule, 'Flotilla does not wait for the body. See `buffering` of the routes.');
  } else if (unneeded !== undefined) {
    if (action.startsWith('track-sc')) scope.tracked.set(statement, condition);
    report.notNeeded(statement, unneeded[1]);
    if (action === 'set-log-level' && args[0] === 'silent') differs(rule, 'An access log also has these requests.');
  } else if (action === 'normalize-uri') differs(rule, 'Conditions see the normalized path, but the backend may not.');
  else if (action.startsWith('set-priority-'))
    differs(rule, 'Queued requests are served in the order of their arrival.');
  else if (action === 'disable-l7-retry')
    differs(rule, 'The `retry` of a pool applies to all requests that are safe to repeat.');
  else if (HARMLESS.test(action)) report.unsupported(statement, noEquivalent(rule));
  else return false;
  return true;
}

/** A redirect or a fixed response can keep requests from a backend, so it is treated as a restriction. */
function respond(condition: Formula, rule: Rule, plan: Plan): void {
  const { action, args, scope, statement } = rule;
  const isRefusal = action === 'return' && Number(optionOf(args, 'status')) >= 400;
  if (unknownsOf(isRefusal ? condition : usually(condition)).length > 0)
    throw new Untranslatable(blame(rule, condition));
  const known = settle(isRefusal ? strictly(condition, rule) : condition, rule);
  if (action === 'redirect') redirect(known, rule, plan);
  else if (action === 'return') plan.exit(known, returnAction(rule, 200));
  else if (args[0] === 'prometheus-exporter') {
    plan.exit(known, { respond: { status: 404 } });
    return differs(rule, 'These requests get status 404. Each node serves its metrics at /metrics on its API port.');
  } else throw new Untranslatable(`Flotilla has no service \`${args[0]}\`. Write a plugin, or use a backend.`);
  scope.context.report.translated(statement);
}

function apply(condition: Formula, rule: Rule, plan: Plan): void {
  const { action, scope, statement } = rule;
  const { report } = scope.context;
  if (action === 'cache-use') return void plan.cacheRules.push({ condition, rule });
  if (trustProxies(condition, rule, plan) || applyStateRule(condition, rule)) return;
  if (HEADER_ACTION.test(action) || REWRITE_ACTION.test(action)) {
    return attempt(
      () => {
        if (HEADER_ACTION.test(action)) return editRequestHeader(condition, rule, plan);
        rewrite(condition, rule, plan);
        report.translated(statement);
      },
      (reason) => {
        // A rewrite can confine clients to a part of the backend, and a backend may trust a header that is overwritten.
        if (REWRITE_ACTION.test(action) || /^(set|del)-header$/.test(action)) plan.close(condition, rule, reason);
        else report.unsupported(statement, reason);
      },
    );
  }
  if (/^(redirect|return|use-service)$/.test(action)) return respond(condition, rule, plan);
  if (action === 'allow' || action === 'accept') plan.remaining = and(plan.remaining, not(rule.condition()));
  else if (REJECTION.test(action)) restrict(condition, rule, plan);
  else throw new Untranslatable(noEquivalent(rule));
  report.translated(statement);
}

/** `rules` are one list, in which `allow` skips the later rules. */
export function applyRequestRules(rules: readonly Rule[], plan: Plan): void {
  plan.remaining = true;
  for (const rule of rules) {
    const condition = !plan.isFinal && and(rule.condition(), plan.remaining);
    if (condition === false) rule.scope.context.report.notNeeded(rule.statement, 'It never applies.');
    else plan.orClose(condition, rule, () => apply(condition, rule, plan));
  }
}
