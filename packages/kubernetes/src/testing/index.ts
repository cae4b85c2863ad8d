/** Test helpers: manifests, and their translation without an API server. */
export { membershipOf } from '../membership.ts';
export { gatewayApi } from './gateway.ts';
export * from './ingress.ts';
