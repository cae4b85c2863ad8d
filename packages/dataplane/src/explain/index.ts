/** The side-effect-free part of the data plane, which explains routing decisions. Used by the API and the importer. */
export { CLIENT_DENIED } from '../base/access-list.ts';
export { ERROR } from '../message/errors.ts';
export { canonicalAddress } from '../routing/address.ts';
export { Conditions } from '../routing/conditions.ts';
export { normalizedPath } from '../routing/path-normalization.ts';
export type { RouteQuery } from '../routing/readings.ts';
export type { ListenerTable, RouteTable } from '../routing/table.ts';
export * from './decide.ts';
export { explain } from './explain.ts';
export { hostRoutes } from './host-routes.ts';
