/** Helpers for tests and benchmarks outside this package. */
export * from './geoip-writer.ts';
export { bucketsOf } from '../kernel/buckets.ts';
