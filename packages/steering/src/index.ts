/** Starts the process that steers clients to a node, and starts it again where it ends. */
import { type ChildProcess, fork } from 'node:child_process';
import type { StartSteering, SteeringPort, ToSteering } from '@flotilla/shared';

export { kernelChoice } from './kernel/choice.ts';

const ENTRY = new URL('process.ts', import.meta.url);
const RESTART_AFTER_MS = 500;
/** It takes the addresses away and ends within milliseconds; the kernel does the same where it does not. */
const END_MAX_MS = 3_000;

export const startSteering: StartSteering = (onMessage): SteeringPort => {
  let child: ChildProcess | null = null;
  /** The last of each kind that says how things are. */
  const last = new Map<ToSteering['type'], ToSteering>();
  let restart: NodeJS.Timeout | undefined;
  let isClosed = false;

  const start = (): void => {
    // In a session of its own: Ctrl-C and signals to the node's group do not reach it.
    const started = (child = fork(ENTRY, [], { detached: true, execArgv: ['--max-old-space-size=128'] }));
    started.on('message', onMessage);
    const onEnd = (): void => {
      if (child !== started) return;
      child = null;
      if (!isClosed) restart = setTimeout(start, RESTART_AFTER_MS);
    };
    // One that could not be started never exits.
    started.on('error', () => (started.pid === undefined ? onEnd() : undefined));
    started.on('exit', onEnd);
    for (const message of last.values()) started.send(message);
  };

  start();
  return {
    send(message) {
      if (message.type === 'view' || message.type === 'dns') last.set(message.type, message);
      if (child?.connected === true) child.send(message);
    },
    async close() {
      isClosed = true;
      clearTimeout(restart);
      const ending = child;
      if (ending?.connected !== true) return false;
      const ended = new Promise<boolean>((resolve) => ending.once('exit', (code) => resolve(code === 0)));
      ending.send({ type: 'stop' } satisfies ToSteering);
      const late = setTimeout(() => ending.kill('SIGKILL'), END_MAX_MS);
      return ended.finally(() => clearTimeout(late));
    },
  };
};
