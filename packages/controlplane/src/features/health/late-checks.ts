/**
 * Decides what a check means that times out on the port of the traffic. It waits for a worker like any request, so it
 * counts as a pass if the whole pool is that busy, and the backend's workers still respond to this node's requests. Taking
 * such a backend out would only move its load to the others. state/verdict-rule.ts lets that pass outweigh the timeouts
 * of nodes that have no traffic.
 */
import type { ProbeResult, ProbeTarget } from './target.ts';

export interface LateMemory {
  readonly target: ProbeTarget;
  readonly opinion: { readonly ok: boolean; readonly isLate?: true } | null;
  /** How many checks in a row have passed in time. */
  passedCount: number;
  /** True if a check has failed other than by a timeout since the last pass. */
  hasOtherFailure: boolean;
  /** For how many more checks a pass is reported as late. */
  lateChecksCount: number;
}

export interface WeighedResult extends ProbeResult {
  /** See `ObservationInput.isLate`. */
  readonly isLate?: true;
  /**
   * Set for a timeout that counts as a pass. The excuse may end at any time, and the backend must then go down as soon as
   * it would have without it. So the check is repeated early, and counts toward `unhealthyAfter`.
   */
  readonly isExcused?: true;
}

/**
 * After an overload, the other nodes need `healthyAfter` passes to withdraw their timeouts, and the backend would go down
 * if this node were faster. The margin covers a check that they still have outstanding, and the jitter.
 */
const RECOVERY_MARGIN_COUNT = 2;
/** For this many checks after a backend has come up, its busy peers may still work off their backlogs. */
const SETTLING_COUNT = 4;

/** `sinceResponseMs` returns the time since this node's last good response from the backend, or Infinity. */
export function weighLateness(
  memory: LateMemory,
  result: ProbeResult,
  code: string | undefined,
  sinceResponseMs: () => number,
): WeighedResult {
  const wasLate = memory.lateChecksCount > 0;
  if (wasLate) memory.lateChecksCount--;
  if (result.ok || !isMereTimeout(memory.target, result, code)) {
    memory.hasOtherFailure = !result.ok;
    return result.ok && wasLate ? { ...result, isLate: true } : result;
  }
  const { intervalMs, timeoutMs, healthyAfter } = memory.target.health;
  // A backend that has refused its checks or reported a failure must pass a real one to come up.
  const mustPass = memory.opinion?.ok === false && memory.opinion.isLate !== true;
  const quietMs = mustPass ? Infinity : sinceResponseMs();
  if (quietMs > intervalMs + timeoutMs) return memory.hasOtherFailure ? result : { ...result, isLate: true };
  memory.hasOtherFailure = false;
  memory.lateChecksCount = healthyAfter + RECOVERY_MARGIN_COUNT;
  const detail = `${result.detail}, but it serves requests`;
  return { ...result, ok: true, detail, isLate: true, isExcused: true };
}

/**
 * True if most of the other backends pass their checks. A timeout is then the fault of this one. A backend that has just
 * come up passes only because it has not had its share yet, so it does not count.
 */
export function doPeersPass(own: LateMemory, pool: Iterable<LateMemory>): boolean {
  const peers = [...pool].filter((memory) => memory !== own);
  const passing = peers.filter(({ passedCount, target }) => passedCount > target.health.healthyAfter + SETTLING_COUNT);
  return 2 * passing.length > peers.length;
}

/** A check that waits for certain bytes also times out if it has received the wrong ones. */
function isMereTimeout({ isTrafficPort, health }: ProbeTarget, { response }: ProbeResult, code?: string): boolean {
  if (code !== 'ETIMEDOUT' || isTrafficPort !== true || response !== undefined) return false;
  return health.protocol === 'tcp' ? health.steps === undefined : ['http', 'grpc'].includes(health.protocol);
}
