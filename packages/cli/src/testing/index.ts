/** Runs commands and sample backends in threads of a test, which is several times cheaper than a process for each. */
export { BackendThread } from './backend-thread.ts';
export { type CommandResult, runInThread } from './command-thread.ts';

/** Loads the steps of `expose` on demand, because most tests do not need the schemas that it imports. */
export const loadExpose = () => import('./expose.ts');
