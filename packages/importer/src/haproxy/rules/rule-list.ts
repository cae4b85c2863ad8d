/** Lists the rules of a section in the order in which HAProxy evaluates them, with the old syntax converted. */
import { allOf, type Statement } from '../parse.ts';
import { compileAcl, compileCondition } from './acl.ts';
import { and, type Formula } from './formula.ts';
import { modernize } from './old-syntax.ts';
import type { Scope, Site } from './scope.ts';

export interface Rule extends Site {
  readonly action: string;
  readonly args: readonly string[];
  /** Compiles the condition, which depends on what the rules before it have changed. */
  condition(scope?: Scope): Formula;
}

/** A rule with the requests or connections to which it applies. The condition can have unknown parts. */
export interface AppliedRule {
  readonly condition: Formula;
  readonly rule: Rule;
}

export const CONNECTION_RULES = [/^tcp-request connection /, /^tcp-request session /, /^tcp-request content /];
export const REQUEST_RULES = [/^block /, /^http-request /, /^req(?!add)/, /^reqadd /];
export const REDIRECT_RULES = [/^redirect /];
export const RESPONSE_RULES = [/^http-response /, /^rsp(?!add)/, /^rspadd /];
export const AFTER_RESPONSE_RULES = [/^http-after-response /];

/** The statements of a section. A backend does not repeat those that it shares with the frontend. */
export function ownStatements({ proxy, frontend }: Scope): Statement[] {
  if (proxy === frontend) return allOf(proxy.section);
  return allOf(proxy.section).filter((statement) => !frontend.section.inherited.includes(statement));
}

function parseRule(statement: Statement, scope: Scope): Rule {
  const { words } = statement;
  const at = words.findIndex((word) => word === 'if' || word === 'unless');
  const [head, tail] = at < 0 ? [words, []] : [words.slice(0, at), words.slice(at)];
  const [keyword = ''] = head;
  const start = keyword.startsWith('tcp-') ? 2 : keyword.startsWith('http-') ? 1 : 0;
  const {
    words: [action = '', ...args],
    acl,
  } = modernize(head) ?? { words: head.slice(start) };
  const condition = (current = scope): Formula => {
    const site = { scope: current, statement };
    return and(compileCondition(tail, site), acl === undefined || compileAcl(acl, site));
  };
  return { scope, statement, action, args, condition };
}

/** Returns the rules that match the first pattern, then those that match the second, and so on. */
export function rulesOf(scope: Scope, phases: readonly RegExp[]): Rule[] {
  const statements = ownStatements(scope);
  return phases
    .flatMap((phase) => statements.filter(({ words }) => phase.test(`${words.slice(0, 2).join(' ')} `)))
    .map((statement) => parseRule(statement, scope));
}

/** Returns the word after an option's name. */
export function optionOf(args: readonly string[], ...names: string[]): string | undefined {
  const at = args.findIndex((word) => names.includes(word));
  return at < 0 ? undefined : args[at + 1];
}
