/** The interface to the threads. The supervisor of the previous release starts them by path, so their files must not move. */
export { setCollectorFlags } from './collector-flags.ts';
export type { ControlThreadData, Inspection, ToControlThread } from './control-thread-data.ts';
export { shrinkMainHeapLater, spawnCompactly } from './startup-memory.ts';
