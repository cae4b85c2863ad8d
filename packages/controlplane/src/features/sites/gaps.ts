/**
 * Keeps short gaps out of a site's own report. All nodes are unready at once while they open a new listener, and a
 * virtual address has no holder while it moves. Such a gap ends before clients could follow a new answer.
 */
import { canonicalIp } from '@flotilla/shared';
import type { SiteReport } from './message.ts';
import { FAMILIES, inFamily } from './families.ts';

export class GapFilter {
  #last: { readonly report: SiteReport; readonly leavingCount: number } | null = null;
  #gapSinceMs: number | null = null;

  /** `leavingCount` is the number of nodes that drain or stop. They will not be back soon, so a rise is never hidden. */
  apply(report: SiteReport, leavingCount: number, nowMs: number, gapMs: number): SiteReport {
    const last = this.#last;
    if (last !== null && leavingCount <= last.leavingCount) {
      const bridged = { ...report, readyNodes: last.report.readyNodes, withdrawn: last.report.withdrawn };
      if (servedCount(report) < servedCount(bridged) && nowMs - (this.#gapSinceMs ??= nowMs) < gapMs) return bridged;
    }
    this.#last = { report, leavingCount };
    this.#gapSinceMs = null;
    return report;
  }
}

/** Counts the pairs of a name and an address family that a ready node serves. */
function servedCount({ readyNodes, names, withdrawn }: SiteReport): number {
  const isServed = (address: string): boolean => readyNodes > 0 && !withdrawn.includes(canonicalIp(address) ?? '');
  return Object.values(names).flatMap(({ addresses }) =>
    FAMILIES.filter((family) => inFamily(addresses, family).some(isServed)),
  ).length;
}
