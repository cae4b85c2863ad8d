/** Translates the rules that change the headers of requests. */
import { RESERVED_HEADERS } from '@flotilla/shared';
import type { Filter } from '../../translation/draft.ts';
import { ANY_REST, TOKEN } from './atoms.ts';
import { isEdited, readsEditedHeader } from './doubts.ts';
import { joinValues, parseFormat, templateOf } from './formats.ts';
import { and, type Formula, or, possibly, substitute, unknownsOf, Untranslatable, usually } from './formula.ts';
import { filtersFor, type Plan, settle } from './plan.ts';
import { optionOf, type Rule } from './rule-list.ts';
import { headerValue } from './samples.ts';
import { attempt, blame, differs, unknown, type Value } from './scope.ts';
import { constant, derived, firstOf, opaque, testValue } from './values.ts';

export const HEADER_ACTION = /^((set|add|del|replace)-header|replace-value)$/;

export function checkedHeaderName(name: string): string {
  if (!TOKEN.test(name) || name.includes('%')) throw new Untranslatable('The name of a header must be fixed.');
  if (RESERVED_HEADERS.includes(name.toLowerCase())) throw new Untranslatable(`Flotilla manages ${name} itself.`);
  return name;
}

/** Returns false, after reporting it, for an edit of a header that belongs to one connection. */
export function isEditable({ args: [name = '', ...rest], action, scope, statement }: Rule): boolean {
  if (action === 'del-header' && (optionOf(rest, '-m') ?? 'str') !== 'str') {
    throw new Untranslatable('Headers can only be removed by name. List them in a `headers` filter.');
  }
  if (action === 'replace-value')
    scope.context.report.different(statement, 'The values in a comma-separated list are not replaced one by one.');
  if (!RESERVED_HEADERS.includes(name.toLowerCase())) return checkedHeaderName(name) !== '';
  scope.context.report.different(statement, `It is left out, because Flotilla manages ${name} itself.`);
  return false;
}

/** The values that Flotilla sends by itself, in place of those of the client. */
function ownValue(name: string, { scope }: Rule): string | undefined {
  return new Map([
    ['x-forwarded-for', '%{clientIp}'],
    ['x-real-ip', '%{clientIp}'],
    ['x-forwarded-host', '%{authority}'],
    ['x-forwarded-proto', scope.bind.tls ? 'https' : 'http'],
    ['x-request-id', '%{requestId}'],
  ]).get(name.toLowerCase());
}

/** Records the new value for the conditions of later rules. */
function remember(rule: Rule, condition: Formula, value: Value): void {
  const [name = ''] = rule.args;
  const before = headerValue(rule, name);
  const both = derived((test) => or([testValue(before, test, rule), testValue(value, test, rule)]));
  const after = firstOf([[condition, rule.action === 'add-header' ? both : value]], before);
  rule.scope.values.set(`header ${name.toLowerCase()}`, after);
}

/** Returns when a replacement applies, and its format. Only a group that contains the whole value can be used. */
function replacement(rule: Rule): [Formula, string] {
  const [name = '', regex = '', format = ''] = rule.args;
  const isWhole = ANY_REST.test(regex.replace(/^(\(\?i\))?\^?/, ''));
  const test = { method: isWhole ? 'found' : 'reg', patterns: [regex], ignoresCase: false };
  if (/\\\d/.test(isWhole ? format.replace(/\\[01]/g, '') : format)) {
    throw new Untranslatable('Flotilla cannot replace a part of a header.');
  }
  return [testValue(headerValue(rule, name, false), test, rule), format.replace(/\\[01]/g, `%[req.fhdr(${name})]`)];
}

function setHeader(given: Formula, rule: Rule, plan: Plan): void {
  const { action, args, scope, statement } = rule;
  const [name = '', plain = ''] = args;
  const [applies, format] = action.startsWith('replace-') ? replacement(rule) : [true, plain];
  const condition = settle(and(given, applies), rule);
  const template = templateOf(parseFormat(format, rule, true));
  if (/^(%\{(query|header\.|cookie\.)[^}]*\})*$/.test(template))
    differs(rule, 'If the value is empty, the header is left out.');
  const own = ownValue(name, rule);
  if (own === template && !scope.values.has(`header ${name.toLowerCase()}`)) {
    scope.context.report.notNeeded(statement, `Flotilla sets ${name} by itself.`);
  } else {
    const appends = action === 'add-header' && own === undefined && !/^host$/i.test(name);
    const request = appends ? { append: { [name]: template } } : { set: { [name]: template } };
    plan.add(filtersFor(condition, { type: 'headers', request }, appends || template.includes('%{header.')));
    scope.context.report.translated(statement);
  }
  const reason = `It tests a header that line ${statement.line} changes, but conditions see the original request.`;
  remember(rule, condition, joinValues(parseFormat(format, rule), reason));
}

/**
 * A filter can test the current value of an edited header. Tests of its previous value, which reach a rule through a
 * variable, another header or the `allow` rules in `remaining`, become unknown.
 */
function withoutLostValues(condition: Formula, remaining: Formula, rule: Rule): Formula {
  if (!readsEditedHeader(condition, rule)) return condition;
  const lost = unknown(rule, 'It depends on the value that a header had before an earlier rule changed it.');
  const hide = (formula: Formula, hides: (subject: string) => boolean): Formula =>
    substitute(formula, (leaf) => (leaf.kind === 'atom' && hides(leaf.subject) ? lost : leaf));
  const values = new Map(rule.scope.values);
  for (const [key, value] of rule.scope.values) {
    if (key.startsWith('header '))
      values.set(
        key,
        derived((test) => hide(testValue(value, test, rule), (subject) => subject === key)),
      );
  }
  const indirect = and(rule.condition({ ...rule.scope, values }), remaining);
  return readsEditedHeader(indirect, rule) ? hide(condition, (subject) => isEdited(subject, rule)) : condition;
}

export function editRequestHeader(given: Formula, rule: Rule, plan: Plan): void {
  const { action, args, scope, statement } = rule;
  const [name = ''] = args;
  if (!isEditable(rule)) return;
  const variable = /^cookie$/i.test(name) ? '%{cookie.' : `%{header.${name.toLowerCase()}}`;
  const reader = scope.rewrites.find(({ template }) => template.includes(variable));
  if (reader !== undefined)
    throw new Untranslatable(`Line ${reader.statement.line} reads this header, but Flotilla rewrites paths last.`);
  const condition = withoutLostValues(given, plan.remaining, rule);
  if (/^authorization$/i.test(name)) scope.verified.clear();
  const remove = (when: Formula): void => {
    if (/^host$/i.test(name)) return;
    const filter: Filter = { type: 'headers', request: { remove: [name] } };
    plan.add(
      attempt(
        () => filtersFor(when, filter),
        () => [filter],
      ),
    );
  };
  const isUncertain = unknownsOf(usually(condition)).length > 0;
  if (action === 'del-header') {
    // Flotilla has already replaced what the client sent, and HAProxy adds its own header after the rules.
    if (/^x-forwarded-for$/i.test(name)) scope.context.report.notNeeded(statement, `Flotilla replaces ${name}.`);
    else {
      settle(condition, rule);
      remove(possibly(condition));
      scope.context.report.translated(statement);
      if (/^host$/i.test(name)) differs(rule, 'Host cannot be removed.');
    }
    return remember(rule, condition, constant(null));
  }
  // A backend may trust this header, so the value of the client must not reach it.
  if (action === 'set-header' && isUncertain) remove(possibly(condition));
  // Host cannot be removed, and the client's value could select another site of the backend.
  const setsHost = action === 'set-header' && /^host$/i.test(name);
  if (setsHost && isUncertain) throw new Untranslatable(blame(rule, condition));
  attempt(
    () => setHeader(condition, rule, plan),
    (reason) => {
      if (setsHost) throw new Untranslatable(reason);
      const isRemoved = action === 'set-header' && ownValue(name, rule) === undefined;
      if (isRemoved) remove(possibly(condition));
      remember(rule, condition, opaque(`It tests a header that line ${statement.line} changes.`));
      scope.context.report.unsupported(statement, isRemoved ? `${reason} The header is removed instead.` : reason);
    },
  );
}
