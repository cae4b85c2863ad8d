/** The response schemas of the HTTP API, and their types. Clients import only the types, so they do not load TypeBox. */
export type * from './acme.ts';
export type * from './backends.ts';
export type * from './busiest.ts';
export type * from './certificates.ts';
export type * from './cluster.ts';
export type * from './configuration.ts';
export { type AuditEntry, type ClusterEvent, EVENT_KINDS, WATCH_EVENTS, type WatchChange } from './events.ts';
export type * from './explain.ts';
export type * from './guards.ts';
export type * from './journal.ts';
export { NAMED_SCHEMAS } from './names.ts';
export type * from './providers.ts';
export type * from './rate-limits.ts';
export * from './responses.ts';
export type * from './sites.ts';
export type * from './steering.ts';
export type * from './topology.ts';
export type * from './traffic.ts';
