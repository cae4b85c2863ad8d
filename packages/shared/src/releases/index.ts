/** Decides from real requests whether a release or change is worse. See README.md. */
export { encodeServedPaths } from './added-paths.ts';
export { ACCEPTABLE, BAD_RESULTS, Comparison, describeFinding, type Finding } from './comparison.ts';
export { describeCoverage } from './coverage.ts';
export { PoolTraffic } from './pool-traffic.ts';
export { decide, hasEnough, hasOldFailed, inspect, type LastOld, type Regression } from './step.ts';
export { type BadResult, DOUBT_MAX_MS, errorLimitOf, looksWorse, type Strength } from './worse.ts';
