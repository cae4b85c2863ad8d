/** Compares the pages of two releases, for `deploy` and `shift`. */
export { judgeProbes, type ProbeVerdict } from './app-probes.ts';
export * as pages from './pages.ts';
export { acceptAdvice, type ProbeOptions, withProbeOptions } from './probe-options.ts';
export { inChunks, Prober } from './prober.ts';
export { describeWorsePaths } from './shift-paths.ts';
export { probeShift } from './shift-probes.ts';
export { storedReason } from './stored-reason.ts';
