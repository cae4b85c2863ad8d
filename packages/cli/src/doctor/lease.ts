/** Recommends `steering.leaseMs` from the stalls that the nodes have seen. docs/leases.md has the tolerance of each lease. */
import { leaseForLifetimeMs, type MemberStatus } from '@flotilla/shared';
import { LEASE_DEFAULT_MS, LEASE_MIN_MS } from '@flotilla/shared/schema';
import type { ApiClient } from '../client/index.ts';
import { type CheckResult, findings } from './check-result.ts';

/** The next stall may be longer than the longest so far. */
const SAFETY_RATIO = 1.5;
/** The longest stalls that a lease below the default, and the default itself, can survive. */
const SHORT_TOLERANCE_MS = 500;
const DEFAULT_TOLERANCE_MS = 750;

const roundUp = (value: number, step: number): number => Math.ceil(value / step) * step;

export function recommendedLeaseMs(stallMs: number): number {
  const neededMs = stallMs * SAFETY_RATIO;
  // A fifth of a short lease passes between two renewals.
  if (neededMs <= SHORT_TOLERANCE_MS) return Math.max(LEASE_MIN_MS, roundUp((neededMs + 20) / 0.8, 50));
  // From the default on, the lifetime of an address grows in whole seconds.
  const seconds = 1 + Math.ceil((neededMs - DEFAULT_TOLERANCE_MS) / 1_000);
  return LEASE_DEFAULT_MS + roundUp(leaseForLifetimeMs(seconds) - leaseForLifetimeMs(1), 100);
}

export interface LeaseLimit {
  /** No shorter lease is recommended. */
  readonly minMs: number;
  readonly reason: string;
}

/** Returns what rules out a shorter lease, or null if every member was checked and nothing does. */
export async function findLeaseLimit(
  client: ApiClient,
  members: readonly MemberStatus[],
  { leaseMs, stallsMs }: { readonly leaseMs: number; readonly stallsMs: ReadonlyMap<string, number> },
): Promise<LeaseLimit | null> {
  const holders = members.filter(({ witness }) => !witness);
  const unknown = holders.find(({ id }) => !stallsMs.has(id));
  if (unknown !== undefined) return { minMs: leaseMs, reason: `the stalls of ${unknown.id} are unknown` };
  const limit = (reason: string): LeaseLimit => ({ minMs: Math.min(leaseMs, LEASE_DEFAULT_MS), reason });
  if (new Set(members.map(({ version }) => version)).size > 1) return limit('the nodes run different versions');
  for (const { id } of holders) {
    const result = await client.once('GET /v1/steering/short-lease', { query: { node: id } }).catch(() => null);
    if (result === null) return limit(`${id} could not be tested`);
    if (result.problem !== null) return limit(`${id}: ${result.problem}`);
  }
  return null;
}

/** `stallsMs` has the longest stall of each node that reports one. */
export function rateLease(
  leaseMs: number,
  stallsMs: ReadonlyMap<string, number>,
  limit: LeaseLimit | null = null,
): CheckResult[] {
  const [worst] = [...stallsMs].toSorted(([, a], [, b]) => b - a);
  if (worst === undefined) return [];
  const [node, stallMs] = worst;
  const { ok, warning } = findings('lease');
  const advisedMs = recommendedLeaseMs(stallMs);
  const seen = `the longest stall of the last day took ${Math.round(stallMs)} ms, on ${node}`;
  if (advisedMs > leaseMs) {
    const fix = `Set steering.leaseMs to ${advisedMs}, or remove the cause, such as an overloaded host.`;
    return [warning(`${seen}; with a leaseMs of ${leaseMs}, addresses can move needlessly`, fix)];
  }
  const possibleMs = Math.max(advisedMs, limit?.minMs ?? 0);
  const advice = possibleMs < leaseMs ? `, and could be ${possibleMs}` : '';
  const caveat = possibleMs > advisedMs ? `; do not go lower: ${limit?.reason}` : '';
  return [ok(`${seen}; leaseMs is ${leaseMs}${advice}${caveat}`)];
}
