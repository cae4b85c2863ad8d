/** What a feature reports as wrong. The feature `problems` completes findings, and merges those of all nodes. */
import type { ProblemCode, ProblemSeverity } from '@flotilla/shared';

export interface Finding {
  readonly code: ProblemCode;
  /** With the code, it identifies the problem, so it must not change while that lasts. */
  readonly subject: string;
  /** What is wrong. It gets a period if it has none. */
  readonly summary: string;
  /** These three replace the defaults of the code, which are in `features/problems/defaults.ts`. */
  readonly severity?: ProblemSeverity;
  readonly effect?: string;
  readonly next?: string;
  /** When it began, in log time or on this node's clock. Without either, it is the time of its first report. */
  readonly sinceLogMs?: number;
  readonly sinceMs?: number;
  /** For a condition that planned work also causes: the severity is `planned` until it has lasted this long. */
  readonly graceMs?: number;
  /** The ids of problems that would explain this one. The first that exists is its cause. */
  readonly causeIds?: readonly string[];
  /** The nodes that have seen it, if those are not just the one that reports it. */
  readonly seenOn?: readonly string[];
  readonly awaits?: readonly string[];
  /** Its lines in the field `warnings` of `GET /v1/status`. */
  readonly warnings?: readonly string[];
}

/** Returns one finding for some warnings about the same subject, or nothing if there are none. */
export function findingOf(warnings: readonly string[], fields: Omit<Finding, 'summary' | 'warnings'>): Finding[] {
  const [first] = warnings;
  if (first === undefined) return [];
  return [{ ...fields, summary: warnings.length > 1 ? `${first} (and ${warnings.length - 1} more)` : first, warnings }];
}

export const warningsOf = (findings: readonly Finding[]): string[] => findings.flatMap(({ warnings = [] }) => warnings);

/** A node that restarts is back within this time, and has exchanged its state with its peers. */
export const RESTART_GRACE_MS = 60_000;
/** Planned work on a machine, such as a reboot or a deployment, may take this long. */
export const WORK_GRACE_MS = 300_000;
