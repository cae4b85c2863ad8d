/** All kinds of faults and operator actions that a schedule can contain. */
export const FAULT_KINDS = [
  // Processes.
  'crash',
  'crash-all',
  'pause',
  'freeze',
  'stop-cleanly',
  'wall-clock-step',
  // Network.
  'partition-halves',
  'partition-isolate',
  'partition-one-way',
  'partition-ring',
  'diverge',
  'clog',
  'reset-link',
  'break-snapshot',
  // Disks.
  'disk-stall',
  'disk-error',
  'disk-full',
  'rot-log',
  'rot-hard-state',
  'rot-snapshot',
  'wipe-disk',
  'old-backup',
  // Operators.
  'transfer',
  'add-learner',
  'promote',
  'remove',
  'replace',
  'change-jointly',
  'take-snapshot',
  'upgrade',
  // Clients.
  'burst',
  // Targeted faults, which wait for a specific event.
  'figure-8',
  'lost-candidacy',
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

/** One scheduled fault. `dice` seeds its random choices, so that they do not change when other faults are removed. */
export interface Fault {
  readonly atMs: number;
  readonly kind: FaultKind;
  readonly dice: number;
  readonly durationMs: number;
}
