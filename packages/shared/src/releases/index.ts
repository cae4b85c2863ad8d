/** Compares the real requests of two releases. `flotilla deploy` and the guard of a shift use the same rule. */
export { filesCountOf } from './kinds.ts';
export { PoolTraffic } from './pool-traffic.ts';
export * from './traffic-verdict.ts';
