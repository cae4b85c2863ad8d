/**
 * The entry point of the steering agent's process. It outlives its node just long enough to remove the node's addresses
 * and notify the peers. If it dies itself, the kernel removes the addresses when their lifetimes expire.
 */
import { flushCompileCache } from 'node:module';
import { releaseFreeMemory } from '@flotilla/native';
import type { ToSteering } from '@flotilla/shared';
import { NICENESS, setThreadNiceness } from '@flotilla/shared/thread-priority';
import { SteeringAgent } from './agent.ts';
import type { HookState } from './hooks/hook-runner.ts';

// Reset the priority: this process inherits it from the control thread, which lowers its own during long tasks.
setThreadNiceness(NICENESS.control);

const agent = new SteeringAgent({
  hook: process.env['FLOTILLA_ADDRESS_HOOK'] || null,
  geoipFile: process.env['FLOTILLA_GEOIP_FILE'] || null,
  nowMs: () => Number(process.hrtime.bigint() / 1_000n) / 1_000,
  send: (message) => void (process.connected && process.send?.(message, () => undefined)),
});

let stopping: Promise<never> | undefined;

function stop(isNodeDead: boolean): void {
  stopping ??= agent.stop(isNodeDead).then(() => process.exit(0));
}

// Signals to the whole group are meant for the node, which then stops this process.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => undefined);
// By default, Node.js answers this signal by opening a debugger that every local user can connect to.
process.on('SIGUSR1', () => undefined);
process.on('disconnect', () => stop(true));
process.on('message', (message: ToSteering | HookState | 'ping') => {
  if (message === 'ping') process.send?.('pong', () => undefined);
  else if (message.type === 'stop') stop(false);
  else agent.receive(message);
});

// Node.js would otherwise hold a copy of all compiled code until the process exits.
flushCompileCache();
releaseFreeMemory();
