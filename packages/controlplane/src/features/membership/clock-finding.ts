/** Reports that this node's clock and the cluster's time disagree. Only the other nodes can show which one is wrong. */
import type { Finding } from '../../node/finding.ts';

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];

/** `logTimeMs` must be current. */
export function clockFindings(nodeId: string, logTimeMs: number, wallMs: number): Finding[] {
  const aheadMs = logTimeMs - wallMs;
  const distanceMs = Math.abs(aheadMs);
  if (distanceMs < 2 * MINUTE_MS) return [];
  const distance =
    distanceMs < 2 * HOUR_MS
      ? `${Math.round(distanceMs / MINUTE_MS)} minutes`
      : `${Math.round(distanceMs / HOUR_MS)} hours`;
  const remedy =
    aheadMs > 0
      ? "If that clock is right, the cluster's time returns by itself, by 6 minutes per hour"
      : 'If that clock is right, stop all nodes and start them again';
  const summary = `The cluster's time is ${distance} ${aheadMs > 0 ? 'ahead of' : 'behind'} the clock of node ${nodeId}. ${remedy}`;
  return [{ code: 'clock-wrong', subject: nodeId, summary }];
}
