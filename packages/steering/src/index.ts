/** Starts the steering agent as a child process, and restarts it if it exits. */
import { type ChildProcess, fork } from 'node:child_process';
import type { FromSteering, SteeringPort, ToSteering } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';

export { kernelChoice } from './kernel/choice.ts';

const ENTRY = new URL('process.ts', import.meta.url);
/** Bounds of the exponential restart backoff. It resets once the process has run for `RESTART_MAX_MS`. */
const RESTART_MIN_MS = 100;
const RESTART_MAX_MS = 10_000;
/**
 * The agent normally stops within milliseconds. After this timeout it is killed,
 * and its addresses expire in the kernel.
 */
const STOP_TIMEOUT_MS = 3_000;
/** The messages that carry state, which a restarted process needs again. */
const REPLAYED = new Set<ToSteering['type']>(['ports', 'view', 'dns', 'challenges', 'flush']);

export interface SteeringProcessOptions {
  /** The node's `addressHook`. */
  readonly hook: string | null;
  readonly log: Logger;
}

export function startSteering(
  { hook, log }: SteeringProcessOptions,
  onMessage: (message: FromSteering) => void,
): SteeringPort {
  let child: ChildProcess | null = null;
  /** The latest message of each type in `REPLAYED`. */
  const last = new Map<ToSteering['type'], ToSteering>();
  let restart: NodeJS.Timeout | undefined;
  let restartMs = RESTART_MIN_MS;
  let isClosed = false;

  const start = (): void => {
    // The child runs detached, so that Ctrl-C and signals to the node's process group do not reach it.
    const env = { ...process.env, FLOTILLA_ADDRESS_HOOK: hook ?? '' };
    const started = (child = fork(ENTRY, [], { detached: true, env, execArgv: ['--max-old-space-size=128'] }));
    const startedMs = performance.now();
    started.on('message', onMessage);
    const onEnd = (reason: string): void => {
      if (child !== started) return;
      child = null;
      if (isClosed) return;
      if (performance.now() - startedMs > RESTART_MAX_MS) restartMs = RESTART_MIN_MS;
      log.error({ reason, restartMs }, 'the steering process ended; starting it again');
      restart = setTimeout(start, restartMs);
      restartMs = Math.min(2 * restartMs, RESTART_MAX_MS);
    };
    // A process that fails to spawn emits no 'exit' event.
    started.on('error', (error) => (started.pid === undefined ? onEnd(error.message) : undefined));
    started.on('exit', (code, signal) => onEnd(signal ?? `exit code ${code}`));
    for (const message of last.values()) started.send(message);
  };

  start();
  return {
    send(message) {
      if (REPLAYED.has(message.type)) last.set(message.type, message);
      if (child?.connected === true) child.send(message);
    },
    async close() {
      isClosed = true;
      clearTimeout(restart);
      const stopping = child;
      if (stopping?.connected !== true) return false;
      const ended = new Promise<boolean>((resolve) => stopping.once('exit', (code) => resolve(code === 0)));
      stopping.send({ type: 'stop' } satisfies ToSteering);
      const killTimer = setTimeout(() => stopping.kill('SIGKILL'), STOP_TIMEOUT_MS);
      return ended.finally(() => clearTimeout(killTimer));
    },
  };
}
