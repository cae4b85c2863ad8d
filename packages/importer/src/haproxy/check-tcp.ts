/** Translates `tcp-check` sequences, and recognizes the one that selects a Redis master or replica. */
import { TEXT_MAX_CHARS, unescapeStep } from '@flotilla/shared/schema';
import type { Pool } from '../translation/draft.ts';
import { convertRegex, escapeRegex, hexEscape, tokensOf } from '../regex/pcre.ts';
import type { Statement } from './parse.ts';
import type { Scope } from './scope.ts';

export type Health = NonNullable<Pool['health']>;
type Step = NonNullable<Health['steps']>[number];

const STEPS_MAX_COUNT = 32;
const ESCAPES: Readonly<Record<string, string>> = { '\r': '\\r', '\n': '\\n', '\t': '\\t', '\\': '\\\\' };
/** In a step, `^` and `$` match on each line. In HAProxy, they match only at the ends of the response. */
const ANCHORS: Readonly<Record<string, string>> = { '^': '\\A', $: '\\n?\\z' };
const REDIS_COMMAND = /^(?:PING|INFO(?: replication)?|QUIT|AUTH (?:(\S+) )?(\S+))\r?\n$/i;
const REDIS_REPLY = /^(?:\+?OK|\+?PONG|role:master|role:slave|master_link_status:up)\s*$/;
/** The options of an `expect` rule that only affect logs. Each has one argument. */
const EXPECT_OPTION = /^(min-recv|comment|(ok|error|tout)-status|on-success|on-error|status-code)$/;

/** Returns the test of a `tcp-check expect` or `http-check expect` rule. */
export function readExpect({ words }: Statement): { negated: boolean; kind: string; pattern: string } {
  const rest = words.slice(2);
  while (EXPECT_OPTION.test(rest[0] ?? '')) rest.splice(0, 2);
  const negated = rest[0]?.startsWith('!') === true;
  const [kind = '', pattern = ''] = rest[0] === '!' ? rest.slice(1) : rest;
  return { negated, kind: kind.replace(/^!/, ''), pattern };
}

/** Converts the expression of an `expect` rule, in which a dot does not match a line end, unlike in Flotilla. */
export function responseRegex(pattern: string): ReturnType<typeof convertRegex> {
  const regex = convertRegex(pattern);
  return 'error' in regex || !pattern.includes('.') ? regex : { ...regex, pattern: `(?-s)${regex.pattern}` };
}

function escapeStep(text: string, source: Statement): string {
  // A byte that was written as an escape must stay one, because steps encode other characters as UTF-8.
  const special = /\\x[89a-f]/i.test(source.text) ? /[\p{Cc}\\\xa0-\xff]/gu : /[\p{Cc}\\]/gu;
  return text.replace(special, (char) => ESCAPES[char] ?? hexEscape(char));
}

export function sendStep(text: string, source: Statement): Step {
  return { send: escapeStep(text, source) };
}

function redisCheck(scope: Scope, rules: readonly Statement[]): Health | null {
  const health: Health = { protocol: 'redis' };
  const replies: string[] = [];
  let login: RegExpExecArray | null = null;
  for (const rule of rules) {
    const command = rule.words[1] === 'send' ? REDIS_COMMAND.exec(rule.words[2] ?? '') : null;
    const { negated, kind, pattern } = readExpect(rule);
    if (command?.[2] !== undefined) login = command;
    if (command !== null) continue;
    if (rule.words[1] !== 'expect' || negated || !/^r?string$/.test(kind) || !REDIS_REPLY.test(pattern)) return null;
    replies.push(pattern.trim());
  }
  const [isMaster, isReplica] = [replies.includes('role:master'), replies.some((reply) => /slave|link/.test(reply))];
  if (isMaster === isReplica && (isMaster || !replies.includes('+PONG'))) return null;
  if (isReplica && !replies.includes('master_link_status:up')) {
    // The role `replica` also requires the link, so all replicas would fail with their master. Steps cannot log in.
    if (login === null) return null;
    for (const rule of rules.filter((each) => readExpect(each).pattern.includes('slave')))
      scope.close(
        rule,
        'Replicas would be down whenever their master is. To accept that, expect master_link_status:up.',
      );
  }
  if (isMaster || isReplica) health.role = isMaster ? 'master' : 'replica';
  if (login !== null) {
    const { draft } = scope.shared.context;
    const value = login[2] ?? '';
    const known = draft.secrets.find((secret) => secret.value === value);
    health.passwordSecret = known?.name ?? draft.names.secrets.take(`${scope.proxy.name}-password`);
    if (known === undefined) draft.secrets.push({ name: health.passwordSecret, value });
    if (login[1] !== undefined) health.user = login[1];
  }
  return health;
}

function stepOf(rule: Statement): Step | string {
  const [, action, data = ''] = rule.words;
  if (action === 'send' && /^(AUTH|PASS) /i.test(data)) return 'The `steps` of a check cannot hold a password.';
  if (action === 'send') return sendStep(data, rule);
  if (action === 'send-binary') return { sendHex: data };
  if (action !== 'expect') return `Health checks have no \`${action}\`.`;
  const { negated, kind, pattern } = readExpect(rule);
  if (negated) return 'A step can only wait for a string. Expect the response of a healthy server instead.';
  if (kind === 'string') return { expect: escapeStep(pattern, rule) };
  if (kind === 'binary') return { expectHex: pattern };
  if (kind !== 'rstring') return `Health checks have no \`expect ${kind}\`. Use \`expectRegex\`.`;
  const regex = responseRegex(pattern);
  if ('error' in regex) return `Rewrite the expression: ${regex.error}.`;
  if (/\(\?[a-z]*m/.test(pattern)) return { expectRegex: regex.pattern };
  const tokens = tokensOf(regex.pattern).map((token) => ANCHORS[token] ?? token);
  return { expectRegex: tokens.join('') };
}

/** Extends a step to the rest of the response, which HAProxy discards when it sends the next request. */
function withRest(step: Step | string): Step | string {
  if (typeof step === 'string') return step;
  const bytes =
    step.expectHex === undefined
      ? unescapeStep(Buffer.from(step.expect ?? '').toString('latin1'))
      : Buffer.from(step.expectHex, 'hex').toString('latin1');
  const expectRegex = `(?:${step.expectRegex ?? escapeRegex(bytes).replace(/[^ -~]/g, hexEscape)}).*`;
  return expectRegex.length > TEXT_MAX_CHARS ? 'The text is too long. Expect a part of it.' : { expectRegex };
}

export function tcpCheck(scope: Scope, all: readonly Statement[]): Health {
  const rules = all.filter(({ words }) => words[1] !== 'connect' && words[1] !== 'comment');
  const redis = redisCheck(scope, rules);
  if (redis !== null) return redis;
  const steps: Step[] = [];
  const lastExpect = rules.findLastIndex(({ words }) => words[1] === 'expect');
  for (const [at, rule] of rules.entries()) {
    const own = at < STEPS_MAX_COUNT ? stepOf(rule) : `A check has at most ${STEPS_MAX_COUNT} steps.`;
    const endsResponse = rule.words[1] === 'expect' && rules[at + 1]?.words[1] !== 'expect';
    const step = endsResponse && at < lastExpect ? withRest(own) : own;
    if (typeof step === 'string') scope.close(rule, step);
    else steps.push(step);
    if (rule.words[1] === 'expect' && rules[at - 1]?.words[1] === 'expect') {
      scope.report.different(rule, 'This text must come after the previous one in the response.');
    }
  }
  return steps.length === 0 ? { protocol: 'tcp' } : { protocol: 'tcp', steps };
}
