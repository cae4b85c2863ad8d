/** Compares the real requests of two releases. `flotilla deploy` and the guard of a shift use the same rule. */
export { filesCountOf } from './kinds.ts';
export { PoolTraffic } from './pool-traffic.ts';
export * from './traffic-verdict.ts';
export { BAD_RESULTS, Comparison, describeFinding, type Finding } from './comparison.ts';
export { type BadResult, DOUBT_MAX_MS, type Strength } from './worse.ts';
