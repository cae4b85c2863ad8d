/** The pure entry of the package: the state machine, and what the simulator, benchmarks and tests read of its features. */
export type { ConfigCommand } from './features/configuration/state/plan-result.ts';
export { previewConfigCommand } from './features/configuration/state/preview.ts';
export { readBackend, readConfig } from './features/configuration/state/reads.ts';
export { findUnsupportedFields } from './features/configuration/state/unsupported-fields.ts';
export { BASELINE_MS, POLL_MS } from './features/guards/state/limits.ts';
export { GuardSupervisor, joinDetails, type Report } from './features/guards/state/index.ts';
export { Autopilot } from './features/membership/state/autopilot.ts';
export { readSession, readSessions } from './features/sessions/state/pin-reads.ts';
export * from './state-machine/index.ts';
export { clusterLevel } from './state/feature-level.ts';
