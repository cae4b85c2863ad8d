/**
 * Pure definitions shared by all packages, such as errors and thread messages. Schemas are in `./schema`, I/O in
 * `./runtime`.
 */
import './get-or-insert.ts';

export * from './accepted-probes.ts';
export type * from './api/index.ts';
export * from './balancing/index.ts';
export * from './blocks/index.ts';
export * from './bounded-map.ts';
export * from './busiest.ts';
export * from './contract/index.ts';
export * from './control-characters.ts';
export * from './credentials.ts';
export * from './data-files.ts';
export * from './deploy-leases.ts';
export * from './shared-server.ts';
export * from './dns/index.ts';
export * from './durations.ts';
export * from './errors.ts';
export * from './nodejs-flaws.ts';
export * from './failure-kinds.ts';
export * from './feature-levels.ts';
export * from './http/index.ts';
export * from './is-object.ts';
export * from './load/index.ts';
export * from './logins/index.ts';
export * from './member-condition.ts';
export * from './merge.ts';
export * from './net/index.ts';
export * from './evidence.ts';
export * from './outcomes.ts';
export * from './pins/index.ts';
export * from './problems.ts';
export * from './rejections.ts';
export * from './responses/index.ts';
export * from './quotas/index.ts';
export * from './schema/light.ts';
export * from './splice.ts';
export { UNIT_ADVICE } from './remedies/index.ts';
export * from './stored-texts.ts';
export * from './upgrade-hold.ts';
export * from './route-order/index.ts';
