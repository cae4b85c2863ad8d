/** The interface to the threads. Supervisors of earlier releases start them by path, so their files must not move. */
export { setCollectorFlags } from './collector-flags.ts';
export type { ControlThreadData, Inspection, ToControlThread } from './control-thread-data.ts';
export { shrinkMainHeapLater, spawnCompactly } from './startup-memory.ts';
