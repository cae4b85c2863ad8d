/** Translates `tcp-request` rules into the listener's lists of allowed and denied clients. */
import { CLIENT_NETWORKS_MAX_COUNT } from '@flotilla/shared/schema';
import type { Listener } from '../../translation/draft.ts';
import { and, type Formula, leavesOf, not, or, possibly, substitute, unknownsOf } from './formula.ts';
import { complement, networksOf, type Ranges, rangesOf, withAllEmbeddedForms } from './networks.ts';
import { applyStateRule, noEquivalent, REJECTION } from './request-rules.ts';
import { assume } from './restrictions.ts';
import { type AppliedRule, CONNECTION_RULES, type Rule, rulesOf } from './rule-list.ts';
import { differs, type Scope, unknown } from './scope.ts';

export type Access = Pick<Listener, 'allow' | 'deny' | 'maxConnectionsPerClient' | 'maxConnectionsPerClientScope'>;

export const testsOnlyClients = (formula: Formula): boolean =>
  leavesOf(formula).every((leaf) => leaf.kind === 'atom' && leaf.subject === 'client');

/** `tcp-request connection` runs before the PROXY header is read, but a listener checks the client in that header. */
function conditionOf(rule: Rule): Formula {
  if (!rule.scope.bind.acceptsProxy || rule.statement.words[1] !== 'connection') return rule.condition();
  const reason = 'It tests the peer that sends the PROXY header. Use `proxyProtocol.trusted` and a firewall.';
  return substitute(rule.condition(), (leaf) =>
    leaf.kind === 'atom' && leaf.subject === 'client' ? unknown(rule, reason, 'identity') : leaf,
  );
}

function rejectionsOfList(rules: readonly Rule[]): AppliedRule[] {
  const rejections: AppliedRule[] = [];
  let remaining: Formula = true;
  for (const rule of rules) {
    const { action, scope, statement } = rule;
    const condition = and(conditionOf(rule), remaining);
    if (action === 'accept') {
      remaining = and(remaining, not(conditionOf(rule)));
      scope.context.report.translated(statement);
    } else if (action === 'expect-proxy') {
      const reason = "These peers must send a PROXY header. List them in the listener's `proxyProtocol.trusted`.";
      rejections.push({ condition: and(condition, unknown(rule, reason)), rule });
    } else if (REJECTION.test(action)) {
      scope.context.report.translated(statement);
      if (action === 'silent-drop')
        differs(rule, 'The client is notified of the rejection, instead of being left waiting.');
      if (statement.words[0] === 'tcp-response') differs(rule, 'The client is rejected before it reaches a server.');
      rejections.push({ condition, rule });
    } else if (!applyStateRule(condition, rule)) {
      rejections.push({ condition: and(condition, unknown(rule, noEquivalent(rule))), rule });
    }
  }
  return rejections.filter(({ condition }) => condition !== false);
}

export function rejectionsOf(scope: Scope): AppliedRule[] {
  return [...CONNECTION_RULES, /^tcp-response content /].flatMap((phase) => rejectionsOfList(rulesOf(scope, [phase])));
}

/** Moves the limits on concurrent connections from the rejections to the listener. */
export function limitConnections(rejections: readonly AppliedRule[], access: Access): AppliedRule[] {
  return rejections.map(({ condition, rule }) => {
    const counts = unknownsOf(condition).flatMap(({ limit }) => (limit?.type === 'connections' ? [limit.count] : []));
    if (counts.length === 0) return { condition, rule };
    access.maxConnectionsPerClient = Math.min(access.maxConnectionsPerClient ?? Infinity, ...counts);
    access.maxConnectionsPerClientScope = 'node';
    differs(rule, 'The limit applies to all clients, and separately on each node.');
    return { condition: assume(condition, ({ limit }) => (limit?.type === 'connections' ? false : null)), rule };
  });
}

/** Returns the shorter of the two lists that can express which clients are rejected. */
function shorterList(rejected: Ranges): Access {
  const [deny, allow] = [networksOf(rejected), networksOf(complement(rejected))];
  if (deny.length === 0) return {};
  return allow.length > 0 && allow.length <= deny.length ? { allow } : { deny };
}

export function accessLists(rejected: readonly Formula[], { context, frontend }: Scope): Access {
  const ranges = rangesOf(possibly(or(rejected)));
  const fits = ({ allow, deny }: Access): boolean => (allow ?? deny ?? []).length <= CLIENT_NETWORKS_MAX_COUNT;
  const exact = shorterList(ranges);
  if (fits(exact)) return exact;
  const stricter = shorterList(withAllEmbeddedForms(ranges));
  if (!fits(stricter)) return exact;
  const difference = 'All 6to4 and IPv4-compatible clients are rejected, because the exact list would be too long.';
  context.report.different(frontend.section.header, difference);
  return stricter;
}
