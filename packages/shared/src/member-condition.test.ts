/** Tests the decoding of a member's condition. The texts are literals, because released versions send them. */
import { expect, it } from 'vitest';
import {
  conditionOf,
  type EncodedMember,
  hasProblem,
  isOnlyDrained,
  type MemberCondition,
} from './member-condition.ts';

const STALLED = 'its disk does not respond';
const departure = { id: 'n1', reason: 'leaving the cluster' };

it.each<[string, Partial<EncodedMember>, MemberCondition]>([
  ['a ready member', { ready: true }, 'ready'],
  ['an operational member without listeners', { operational: true }, 'ready'],
  ['a witness', { reasons: ['witness: it votes and carries no traffic'] }, 'unready'],
  ['a dead member that was ready', { alive: false, ready: true }, 'down'],
  ['a member that has just reported a stall', { reasons: [STALLED] }, 'stalled'],
  ['a member that stops during a stall', { alive: false, reasons: [STALLED, 'stopping'] }, 'stalled'],
  ['a member that shuts down', { reasons: ['stopping'] }, 'stopping'],
  ['a member that has shut down', { alive: false, reasons: ['stopping'] }, 'stopped'],
  ['a stored departure', { reasons: ['stopping'], drain: { ...departure, author: 'node:n1' } }, 'leaving'],
  ['a departure in the API', { drain: { ...departure, fence: null } }, 'leaving'],
  ['a dead member that was leaving', { alive: false, drain: departure }, 'down'],
  ["an operator's drain with the text of a departure", { drain: { ...departure, author: 'admin' } }, 'unready'],
  ['a fenced departure', { drain: { ...departure, fence: {} } }, 'unready'],
])('decodes %s', (_, fields, condition) => {
  expect(conditionOf({ alive: true, ready: false, reasons: [], ...fields })).toBe(condition);
});

it.each([
  [[], false, false],
  [['draining'], true, false],
  [['stopping'], false, false],
  [['witness: it votes and carries no traffic', 'draining'], false, false],
  [['draining', 'not caught up with the cluster yet'], false, true],
])('tells planned reasons from problems in %j', (reasons, isDrained, isTroubled) => {
  expect([isOnlyDrained({ reasons }), hasProblem({ reasons })]).toEqual([isDrained, isTroubled]);
});
