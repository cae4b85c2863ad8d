/** Tests what a holder sends to a voter that does not respond. */
import { expect, it } from 'vitest';
import { Holder } from './holder.ts';

it('names no lease to an unresponsive voter, and relies on it again only after a new keep-alive', () => {
  const sent: string[] = [];
  const renewedUntilMs: number[] = [];
  const holder = new Holder('n1', {
    send: (_, { sentMs, tokens }) => sent.push(`${sentMs}:${tokens.join()}`),
    propose: () => undefined,
    renewed: (_, untilMs) => renewedUntilMs.push(untilMs),
  });
  const wanted = { voters: ['n2'], ackCount: 1, ttlMs: 1_500, limitMs: 0 };
  const keepAlive = { ...wanted, epoch: 1, round: 1, votes: [] };
  const leases = [{ name: 'web', token: 7, holder: 'n1', keepAlive, silenceMs: 1_520, isUnlogged: false }];
  const own = [{ token: 7, loggedMs: 0 }];
  holder.update({ index: 7, reachedToken: 7, isCaughtUp: true, leases, own, wanted, renewEveryMs: 250 });

  for (const nowMs of [0, 500, 1_000]) holder.renew(nowMs);
  holder.acknowledged({ type: 'ack', from: 'n2', sentMs: 1_000, tokens: [], lost: [] }, 1_001);
  holder.acknowledged({ type: 'ack', from: 'n2', sentMs: 1_001, tokens: [7], lost: [] }, 1_002);

  expect(sent).toEqual(['0:7', '500:7', '1000:', '1001:7']);
  expect(renewedUntilMs).toEqual([2_501]);
});
