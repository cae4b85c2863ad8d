/** The messages between the threads and processes of a node, and the interface of filters. */
export * from './backend-grade.ts';
export * from './server-roles.ts';
export type * from './bgp.ts';
export type * from './explain.ts';
export type * from './filter.ts';
export type * from './kernel.ts';
export * from './limit-usage.ts';
export * from './memory-pressure.ts';
export type * from './ports.ts';
export * from './route.ts';
export * from './routing-update.ts';
export * from './snapshot.ts';
export type * from './steering-needs.ts';
export * from './steering.ts';
export * from './health-overlay.ts';
export * from './stats.ts';
export * from './threads.ts';
export * from './ticket-secret.ts';
