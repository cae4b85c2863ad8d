/** Cluster-wide rate limits and connection limits in shared memory. */
export { PERMIT_RECOVERY_MAX_MS, RELEASE, TICKET_PRIORITY_MS } from './connection-table.ts';
export * from './quotas.ts';
export type { BucketKey } from './rate-cells.ts';
export type { BucketAmount, RateDecision } from './rate-table.ts';
export { QUOTA_LEASE_MS, sharedClockMs } from './shares.ts';
export * from './top-counts.ts';
export * from './client-counts.ts';
