/** Tests when the leader considers a member alive, including after a leader change. */
import { expect, it } from 'vitest';
import { LIVENESS_TIMEOUT_MS } from '../../limits.ts';
import { LIVENESS_UNLINKED_MS } from './limits.ts';
import { countsAsAlive } from './liveness.ts';

it('declares an unresponsive member dead after a timeout, which is shorter if it is disconnected', () => {
  const alive = { wasAlive: true, leaderForMs: 60_000 };
  expect(countsAsAlive({ ...alive, silentMs: LIVENESS_TIMEOUT_MS - 1, linked: true })).toBe(true);
  expect(countsAsAlive({ ...alive, silentMs: LIVENESS_TIMEOUT_MS, linked: true })).toBe(false);
  expect(countsAsAlive({ ...alive, silentMs: LIVENESS_UNLINKED_MS - 1, linked: false })).toBe(true);
  expect(countsAsAlive({ ...alive, silentMs: LIVENESS_UNLINKED_MS, linked: false })).toBe(false);
});

it('keeps a dead member dead after a leader change until it responds to the new leader', () => {
  const dead = { wasAlive: false, linked: false };
  expect(countsAsAlive({ ...dead, silentMs: 5, leaderForMs: 5 })).toBe(false);
  expect(countsAsAlive({ ...dead, silentMs: 500, leaderForMs: 500 })).toBe(false);
  expect(countsAsAlive({ ...dead, silentMs: 20, leaderForMs: 500 })).toBe(true);
});

it('waits for a response after each stall of the leader, but not for a member that times out while it runs', () => {
  const facts = { wasAlive: true, linked: true, leaderForMs: 60_000, blockedMs: 5_000 };
  expect(countsAsAlive({ ...facts, silentMs: 5_500 })).toBe(true);
  expect(countsAsAlive({ ...facts, silentMs: 5_000 + LIVENESS_TIMEOUT_MS })).toBe(false);
  expect(countsAsAlive({ ...facts, silentMs: 5_500, wasAlive: false })).toBe(false);
  expect(countsAsAlive({ ...facts, silentMs: 5_500, linked: false })).toBe(false);
});
