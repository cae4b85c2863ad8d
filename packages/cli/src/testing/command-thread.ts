/**
 * Runs commands in worker threads that are reused, so that the code is loaded once. A thread has its own environment,
 * output and exit code, but no signals and no standard input.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';

export interface CommandRequest {
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

export interface CommandResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

const idleThreads: Worker[] = [];

export async function runInThread(request: CommandRequest): Promise<CommandResult> {
  const thread = idleThreads.pop() ?? new Worker(new URL('command-thread-main.ts', import.meta.url), { execArgv: [] });
  thread.ref();
  thread.postMessage(request);
  const [result] = (await once(thread, 'message')) as [CommandResult];
  thread.unref();
  idleThreads.push(thread);
  return result;
}
