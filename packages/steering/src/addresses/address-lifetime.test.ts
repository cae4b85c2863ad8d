/** Tests which leases may keep a virtual address on its interface. */
import { expect, test } from 'vitest';
import { AddressLifetime } from './address-lifetime.ts';

const HOLDING = { nowMs: 0, isPresent: true, wantsHold: true, leaseEndMs: 5_000, hasGate: false };

test("lets the previous token's lease keep an address until the first renewal, but not add it again", () => {
  const lifetime = new AddressLifetime();
  lifetime.observe(HOLDING);
  lifetime.tokenChanged();
  lifetime.observe({ ...HOLDING, nowMs: 100, leaseEndMs: undefined });
  expect([lifetime.hasLeaseEnd, lifetime.isOverdue]).toEqual([true, false]);
  lifetime.observe({ ...HOLDING, nowMs: 200, leaseEndMs: undefined, isPresent: false });
  expect(lifetime.desired(false).extendToMs).toBeNull();
});

test('adds an address again under the lease of the same token', () => {
  const lifetime = new AddressLifetime();
  lifetime.observe(HOLDING);
  lifetime.observe({ ...HOLDING, nowMs: 200, leaseEndMs: undefined, isPresent: false });
  expect(lifetime.desired(false).extendToMs).toBe(HOLDING.leaseEndMs);
});
