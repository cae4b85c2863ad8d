/** Entry point of the threads of `runInThread`. Runs one command at a time. */
import { parentPort } from 'node:worker_threads';
import { buildProgram } from '../program.ts';
import { report } from '../report.ts';
import type { CommandRequest, CommandResult } from './command-thread.ts';

const output = { stdout: '', stderr: '' };
for (const name of ['stdout', 'stderr'] as const) {
  process[name].write = (text: string | Uint8Array): boolean => {
    output[name] += text.toString();
    return true;
  };
}

async function run({ args, env }: CommandRequest): Promise<CommandResult> {
  process.env = env;
  process.exitCode = 0;
  output.stdout = output.stderr = '';
  try {
    await buildProgram().parseAsync(args, { from: 'user' });
  } catch (error) {
    process.exitCode = report(error);
  }
  return { code: Number(process.exitCode), ...output };
}

parentPort?.on('message', (request: CommandRequest) => {
  void run(request).then((result) => parentPort?.postMessage(result));
});
