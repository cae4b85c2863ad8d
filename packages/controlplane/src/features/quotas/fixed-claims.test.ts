/** Tests the claims that keep older nodes from planning with the share of an upgraded node. */
import { allocateQuotas, openQuotas } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { FixedClaims } from './fixed-claims.ts';
import { decodeNumbers, encodeNumbers } from './messages.ts';

it.each([
  [2, true],
  [3, false],
])('reports a higher demand than a busy older node at a limit of %i on three nodes: %s', (limit, isHigher) => {
  const quotas = openQuotas(allocateQuotas(64));
  quotas.shares.setMembers(3, 0);
  quotas.connections.set(0, 'limit', limit);
  quotas.connections.set(0, 'share', 1);
  const claims = new FixedClaims();
  claims.note(encodeNumbers([0, 1, 1_000]));
  const [slot, claimed, wanted] = decodeNumbers(claims.encode(quotas));
  expect([slot, claimed, wanted! > 1_000]).toEqual([0, 1, isHigher]);
});
