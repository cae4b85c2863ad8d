/** Starts the steering agent as a child process, and restarts it if it exits or hangs. */
import { type ChildProcess, fork } from 'node:child_process';
import type { CheckSteering, FromSteering, SteeringPort, SteeringReport, ToSteering } from '@flotilla/shared';
import { alignedInterval, type Logger } from '@flotilla/shared/runtime';
import type { CheckedNode } from './check-needs.ts';
import type { HookState } from './hooks/hook-runner.ts';
import { isBusy, PING_EVERY_MS, UNRESPONSIVE_PINGS_COUNT, Watchdog } from './watchdog.ts';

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
/** The messages that carry state, which a restarted process needs again, in this order. */
const REPLAYED = new Set<ToSteering['type']>(['ports', 'view', 'regions', 'dns', 'challenges', 'flush']);

/** Loads the checks on demand, because most nodes never need them. */
export function checkSteering(node: CheckedNode): CheckSteering {
  return async (needs) => (await import('./check-needs.ts')).checkNeeds(node, needs);
}

export interface SteeringProcessOptions {
  /** The node's `addressHook`. */
  readonly hook: string | null;
  /** The node's `geoipFile`. */
  readonly geoipFile?: string | null;
  readonly log: Pick<Logger, 'error'>;
  readonly pingEveryMs?: number;
}

/** An error that starts with "cannot" keeps all addresses away from this node. */
function unresponsiveReport(last: SteeringReport): SteeringReport {
  const addresses = last.addresses.map((address) => ({ ...address, held: false }));
  const faults = ['cannot hold addresses or serve DNS: the steering process does not respond'];
  return { ...last, isUnresponsive: true, addresses, faults, neighbors: [] };
}

export function startSteering(
  { hook, geoipFile, log, pingEveryMs = PING_EVERY_MS }: SteeringProcessOptions,
  onMessage: (message: FromSteering) => void,
): SteeringPort {
  let child: ChildProcess | null = null;
  /** The latest message of each type in `REPLAYED`. */
  const last = new Map<ToSteering['type'], ToSteering>();
  let hookState: HookState | null = null;
  let restart: NodeJS.Timeout | undefined;
  let restartMs = RESTART_MIN_MS;
  let isClosed = false;
  let watchdog = new Watchdog();
  let report: { readonly from: ChildProcess; readonly status: SteeringReport } | null = null;
  /** Pings since the last message. A restart does not reset this, so it also covers a process that cannot start. */
  let pingsCount = 0;

  const receive = (from: ChildProcess, message: FromSteering | HookState | 'pong'): void => {
    // The process reports only changes, so it would not correct the report that was made in its place.
    if (pingsCount > UNRESPONSIVE_PINGS_COUNT && report?.from === from) onMessage(report.status);
    pingsCount = 0;
    watchdog.responded();
    if (message === 'pong') return;
    if (message.type === 'hook-state') {
      hookState = message;
      return;
    }
    if (message.type === 'status') report = { from, status: message };
    onMessage(message);
  };

  const send = (message: ToSteering | 'ping'): void => {
    if (child?.connected === true && !child.killed) child.send(message);
  };

  const stopPings = alignedInterval(pingEveryMs, () => {
    const missedCount = pingsCount++;
    if (missedCount === UNRESPONSIVE_PINGS_COUNT && report !== null) onMessage(unresponsiveReport(report.status));
    if (missedCount > 0 && child?.killed === false && watchdog.missed(isBusy(child.pid))) {
      log.error({ missedCount }, 'the steering process does not respond; killing it');
      // Its successor starts only after the exit, so two processes never change the addresses at once.
      child.kill('SIGKILL');
    }
    send('ping');
  });

  const start = (): void => {
    // The child runs detached, so that Ctrl-C and signals to the node's process group do not reach it.
    const env = { ...process.env, FLOTILLA_ADDRESS_HOOK: hook ?? '', FLOTILLA_GEOIP_FILE: geoipFile ?? '' };
    // The launcher of a clone preloads the loader of its bundles.
    const loader = process.execArgv.filter(
      (flag) => flag.endsWith('/use-bundles.mjs') && flag.startsWith('--require='),
    );
    const execArgv = [...loader, '--max-old-space-size=128', '--disable-sigusr1'];
    const started = (child = fork(ENTRY, [], { detached: true, env, execArgv }));
    const startedMs = performance.now();
    watchdog = new Watchdog();
    started.on('message', (message: FromSteering | HookState | 'pong') => receive(started, message));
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
    if (hookState !== null) started.send(hookState);
    for (const type of REPLAYED) {
      const message = last.get(type);
      if (message !== undefined) started.send(message);
    }
  };

  start();
  return {
    send(message) {
      if (REPLAYED.has(message.type)) last.set(message.type, message);
      send(message);
    },
    async close() {
      isClosed = true;
      stopPings();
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
