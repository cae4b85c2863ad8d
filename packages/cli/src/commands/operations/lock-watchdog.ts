/**
 * The process that runs the command of `flotilla lock` and ends it before the lease expires. `flotilla lock` cannot do
 * that itself once it is killed or suspended. This process has its own session, so signals to the process group or the
 * terminal of `flotilla lock` do not reach it.
 */
import { spawn, spawnSync } from 'node:child_process';
import { FORWARDED_SIGNALS, Job, monotonicMs, waitForExit } from './lock-job.ts';

/** Absolute times of `monotonicMs`, so that a delayed message cannot extend the lease. */
export interface Deadlines {
  readonly terminateAtMs: number;
  readonly killAtMs: number;
}

export interface JobSpec {
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** If the command ends by itself, its background processes leave the job. They may be a server that it has started. */
  readonly leavesBackground?: boolean;
}

export type WatchdogRequest =
  | ({ readonly type: 'start' } & JobSpec & Deadlines)
  | ({ readonly type: 'renewed' } & Deadlines)
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals }
  | { readonly type: 'lost' };

/** After `ended`, `lost` and `failed`, no process of the job is left. */
export type WatchdogReport =
  | { readonly type: 'ready' }
  | { readonly type: 'started'; readonly pid: number }
  | { readonly type: 'lingering' }
  | { readonly type: 'ended'; readonly code: number }
  | { readonly type: 'lost' }
  | { readonly type: 'failed'; readonly reason: string };

/** With this prefix, the kernel kills the command even if this process and `flotilla lock` are killed together. */
const SETPRIV_ARGS = ['--pdeathsig', 'KILL', '--'];
const hasSetpriv = spawnSync('setpriv', [...SETPRIV_ARGS, 'true'], { stdio: 'ignore' }).status === 0;

let job: Job | undefined;
let timers: NodeJS.Timeout[] = [];
let isLost = false;
let hasCommandExited = false;
let lastSignal: NodeJS.Signals | undefined;

/** Never rejects: if `flotilla lock` is gone, the job must still be ended. */
function report(message: WatchdogReport): Promise<unknown> {
  return new Promise((resolve) => process.send?.(message, resolve));
}

function terminate(): void {
  isLost = true;
  job?.signal('SIGTERM');
}

function kill(): void {
  isLost = true;
  void job?.untilEnded('SIGKILL');
}

function setDeadlines({ terminateAtMs, killAtMs }: Deadlines): void {
  if (isLost) return;
  for (const timer of timers) clearTimeout(timer);
  const at = (atMs: number, act: () => void) => setTimeout(act, Math.max(0, atMs - monotonicMs()));
  timers = [at(terminateAtMs, terminate), at(killAtMs, kill)];
}

async function run(request: Extract<WatchdogRequest, { type: 'start' }>): Promise<WatchdogReport> {
  if (!process.connected || monotonicMs() >= request.terminateAtMs) return { type: 'lost' };
  setDeadlines(request);
  const [program = '', ...args] = hasSetpriv ? ['setpriv', ...SETPRIV_ARGS, ...request.args] : request.args;
  const child = spawn(program, args, { stdio: 'inherit', env: request.env, detached: true });
  if (child.pid !== undefined) {
    job = new Job(child.pid);
    void report({ type: 'started', pid: child.pid });
  }
  const code = await waitForExit(child);
  if (request.leavesBackground === true && lastSignal === undefined && !isLost) {
    job = undefined;
    return { type: 'ended', code };
  }
  // A shell's background processes ignore SIGINT and SIGQUIT.
  if (lastSignal === 'SIGINT' || lastSignal === 'SIGQUIT') job?.signal('SIGTERM');
  if (lastSignal === undefined && !isLost && job?.signal(0)) void report({ type: 'lingering' });
  hasCommandExited = true;
  await job?.untilEnded(0);
  return isLost ? { type: 'lost' } : { type: 'ended', code };
}

// Under this name, the process survives `pkill -f flotilla` and `killall node`.
process.title = 'lock-watchdog';
// A service manager signals all processes of a unit, and this one must be the last to exit.
for (const signal of FORWARDED_SIGNALS) process.on(signal, () => undefined);
// By default, Node.js answers this signal by opening a debugger that every local user can connect to.
process.on('SIGUSR1', () => undefined);
process.on('disconnect', kill);
process.on('message', (request: WatchdogRequest) => {
  switch (request.type) {
    case 'start':
      void run(request)
        .then(report, (error: Error) => report({ type: 'failed', reason: error.message }))
        .then(() => process.exit());
      break;
    case 'renewed':
      setDeadlines(request);
      break;
    case 'signal':
      lastSignal = request.signal;
      job?.signal(hasCommandExited ? 'SIGTERM' : request.signal);
      break;
    case 'lost':
      kill();
      break;
  }
});
void report({ type: 'ready' });
