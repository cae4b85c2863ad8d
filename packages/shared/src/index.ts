/**
 * Pure definitions shared by all packages, such as errors and thread messages. Schemas are in `./schema`, I/O in
 * `./runtime`.
 */
export * from './errors.ts';
export type * from './api/index.ts';
export * from './balancing/hash.ts';
export * from './balancing/maglev-table.ts';
export * from './bind-address.ts';
export * from './credentials.ts';
export type * from './contract/explain.ts';
export type * from './contract/dns.ts';
export type * from './contract/filter.ts';
export * from './contract/identity.ts';
export type * from './contract/kernel.ts';
export * from './contract/limit-usage.ts';
export * from './contract/message-text.ts';
export * from './contract/reserved-headers.ts';
export * from './contract/route.ts';
export * from './contract/routing-update.ts';
export * from './contract/snapshot.ts';
export type * from './contract/bgp.ts';
export * from './contract/steering.ts';
export * from './contract/threads.ts';
export * from './contract/ticket-secret.ts';
// Exported here for processes that do not otherwise need the schemas, which are slow to load.
export { canonicalIp, isHostName, isIpv6 } from './schema/address.ts';
export type * from './schema/conditions.ts';
export type * from './schema/config.ts';
export type * from './schema/filters/index.ts';
export type * from './schema/listener.ts';
export type * from './schema/pool.ts';
export type * from './schema/route.ts';
export type * from './schema/steering.ts';
export type * from './schema/steering-bgp.ts';
export type * from './schema/steering-dns.ts';
export * from './dns-selection.ts';
export * from './durations.ts';
export * from './control-characters.ts';
export * from './kinds.ts';
export * from './logins/login-exchange.ts';
export * from './logins/login-table.ts';
export * from './logins/messages.ts';
export * from './net/address-bytes.ts';
export * from './net/host-port.ts';
export * from './net/port-range.ts';
export * from './pins/layout.ts';
export { PIN_RECORD_BYTES } from './pins/pin-capture.ts';
export * from './pins/pin-reader.ts';
export * from './pins/pin-writer.ts';
export { fixedShare, LOAN_RECALL_MS } from './quotas/connection-table.ts';
export * from './quotas/quotas.ts';
export type { BucketKey } from './quotas/rate-cells.ts';
export type { BucketAmount, RateDecision } from './quotas/rate-table.ts';
export { QUOTA_LEASE_MS, sharedClockMs } from './quotas/shares.ts';
export * from './quotas/top-counts.ts';
export * from './stored-texts.ts';
export * from './template.ts';
export { DATA_FILES } from './data-files.ts';
