/** Tests what an arbiter does with a report that has been delayed on its way. */
import { expect, it } from 'vitest';
import { Arbiter } from './arbiter.ts';
import { type Message, type Report, TIMEOUT_MS } from './protocol.ts';

const SLOT = 0;
const LIMIT = 2;
const NODES = ['borrower', 'lender'];

/**
 * Two nodes have one permit each. The lender gives up its own in a report that arrives `delayMs` after the order that it
 * confirms, while a request waits at the borrower. Returns the permits granted, and the nodes dismissed.
 */
function lendAfter(delayMs: number) {
  const sent: [to: string, message: Message][] = [];
  const arbiter = new Arbiter({
    session: 'session',
    membership: () => ({ holders: NODES, users: NODES }),
    limitOf: () => LIMIT,
    lastingLoans: () => new Map(),
    send: (to, message) => void sent.push([to, message]),
  });
  function receive(from: string, nowMs: number, fields: Partial<Report>): void {
    const empty = { stay: from, sequence: 0, stampMs: 0, sentMs: 0, needsReply: false, claims: [], demands: [] };
    arbiter.receive(from, { type: 'report', ...empty, ...fields }, nowMs);
  }
  for (const id of NODES) receive(id, 0, { join: { session: 'session', origin: '' } });
  // A node that has exactly its share is not pinged, so it counts as present whenever a report without claims arrives.
  receive('lender', delayMs, {});
  receive('lender', delayMs, { claims: [[SLOT, LIMIT, 0]] });
  const demand = { slots: [SLOT], waitingCount: 1, count: 1, sinceMs: 0, weight: 1 };
  receive('borrower', delayMs, { stampMs: delayMs, demands: [demand] });
  arbiter.tick(delayMs);
  return {
    granted: sent.flatMap(([to, message]) =>
      message.type === 'order' ? message.grants.map(([, count]) => [to, count]) : [],
    ),
    dismissed: sent.flatMap(([to, { type }]) => (type === 'dismiss' ? to : [])),
  };
}

it('passes on a permit that a node has given up within the timeout', () => {
  expect(lendAfter(TIMEOUT_MS)).toEqual({ granted: [['borrower', 1]], dismissed: [] });
});

it('dismisses a node whose claims arrive after the timeout, and does not pass on the share that it may use again', () => {
  expect(lendAfter(TIMEOUT_MS + 1)).toEqual({ granted: [], dismissed: ['lender'] });
});
