/** Runs the node's `acmeDnsHook`, with the arguments that lego's `exec` provider passes. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setPriority } from 'node:os';
import { errorText } from '@flotilla/shared';
import { HOOK_SEQUENCE_GAP_MS, HOOK_TIMEOUT_MS } from '../limits.ts';
import { type DnsHook, providerError, type TextRecord } from './provider.ts';

const OUTPUT_MAX_CHARS = 400;
/** A process that the hook has left behind may keep its output open. */
const OUTPUT_WAIT_MS = 200;

export class HookProvider implements DnsHook {
  readonly sequenceGapMs = HOOK_SEQUENCE_GAP_MS;
  readonly #command: string;
  /** A hook that edits a zone as a whole would lose a record if it ran twice at once. */
  #previous: Promise<unknown> = Promise.resolve();

  constructor(command: string) {
    this.#command = command.trim();
  }

  add(record: TextRecord, signal: AbortSignal): Promise<void> {
    return this.#enqueue('present', record, signal);
  }

  remove(record: TextRecord, signal: AbortSignal): Promise<void> {
    return this.#enqueue('cleanup', record, signal);
  }

  #enqueue(action: string, record: TextRecord, signal: AbortSignal): Promise<void> {
    const result = this.#previous.then(() => this.#run(action, record, signal));
    this.#previous = result.catch(() => undefined);
    return result;
  }

  async #run(action: string, { name, value }: TextRecord, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    // The node's own variables include its secrets.
    const env = Object.fromEntries(Object.entries(process.env).filter(([key]) => !key.startsWith('FLOTILLA_')));
    const args = ['-c', `${this.#command} "$@"`, 'sh', action, `${name}.`, value];
    const child = spawn('/bin/sh', args, { env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    const output = { stdout: '', stderr: '' };
    for (const stream of ['stdout', 'stderr'] as const)
      child[stream].on('data', (chunk) => (output[stream] = `${output[stream]}${chunk}`.slice(-OUTPUT_MAX_CHARS)));
    const closed = new Promise((resolve) => child.once('close', resolve));
    const failure = (reason: string) => providerError(`acmeDnsHook ${action} ${name} ${reason}`);
    const timeout = AbortSignal.timeout(HOOK_TIMEOUT_MS);
    // The child has inherited the raised priority of this process.
    ifRunning(child.pid, (pid) => setPriority(pid, 0));
    try {
      const [code, signalName] = await once(child, 'exit', { signal: AbortSignal.any([signal, timeout]) }).catch(
        (error: unknown) => {
          ifRunning(child.pid, (pid) => process.kill(-pid, 'SIGKILL'));
          throw failure(
            timeout.aborted ? `has not ended in ${HOOK_TIMEOUT_MS / 60_000} minutes` : `failed: ${errorText(error)}`,
          );
        },
      );
      if (code === 0) return;
      await Promise.race([closed, once(AbortSignal.timeout(OUTPUT_WAIT_MS), 'abort')]);
      const text = (output.stderr.trim() || output.stdout.trim()).replace(/\s+/g, ' ');
      throw failure(`ended with ${code === null ? signalName : `status ${code}`}${text === '' ? '' : `: ${text}`}`);
    } finally {
      child.stdout.destroy();
      child.stderr.destroy();
    }
  }
}

function ifRunning(pid: number | undefined, action: (pid: number) => void): void {
  try {
    if (pid !== undefined) action(pid);
  } catch {
    // The process has already exited.
  }
}
