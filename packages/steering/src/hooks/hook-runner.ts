/**
 * Runs the node's `addressHook` in the background when it gains or loses an address.
 *
 * At most one command runs per address, and only the latest event counts. A `gained` command that is still running when
 * the address is lost is killed, because it could take a cloud address back from the next holder.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { setPriority } from 'node:os';
import { parseCidr } from '../system/ip.ts';
import {
  HOOK_OUTPUT_MAX_CHARS,
  HOOK_RETRY_MAX_MS,
  HOOK_RETRY_MIN_MS,
  HOOK_TIMEOUT_MS,
  HOOKS_RUNNING_MAX_COUNT,
  LOST_ATTEMPTS_COUNT,
} from './limits.ts';

export interface HeldAddress {
  readonly name: string;
  /** In CIDR notation, such as 10.0.0.100/24. */
  readonly address: string;
  readonly mode: string;
  readonly interface: string;
  readonly token: number;
  /**
   * When the address was added. Re-adding it runs the hook again, because any routes that the hook created are gone.
   */
  readonly addedMs: number;
}

export interface HookOptions {
  /** The command, which is run by `/bin/sh -c`. */
  readonly command: string;
  readonly node: string;
  readonly onStatus: () => void;
}

interface Job {
  readonly event: 'gained' | 'lost';
  readonly held: HeldAddress;
  state: 'waiting' | 'running' | 'backoff' | 'done';
  failuresCount: number;
  error: string | null;
}

export class HookRunner {
  readonly #options: HookOptions;
  /** The latest job and the running command, by IP address. */
  readonly #jobs = new Map<string, Job>();
  readonly #running = new Map<string, ChildProcess>();
  #starting: NodeJS.Immediate | undefined;

  constructor(options: HookOptions) {
    this.#options = options;
  }

  get errors(): string[] {
    return [...this.#jobs.values()].flatMap(({ event, held, error }) =>
      error === null ? [] : [`addressHook failed for ${held.name} (${event}): ${error}`],
    );
  }

  /** Queues the hook for each address that was gained or lost. `held`: all addresses that the node has now. */
  update(held: readonly HeldAddress[]): void {
    const current = new Map(held.map((address) => [parseCidr(address.address).ip, address]));
    for (const [ip, job] of this.#jobs)
      if (job.event === 'gained' && !current.has(ip)) this.#enqueue(ip, 'lost', job.held);
    for (const [ip, address] of current) {
      const job = this.#jobs.get(ip);
      const isKnown =
        job?.event === 'gained' && job.held.token === address.token && job.held.addedMs === address.addedMs;
      if (!isKnown) this.#enqueue(ip, 'gained', address);
    }
  }

  /** Starts the outstanding `lost` commands, which outlive this process. They are not retried. */
  close(): void {
    this.update([]);
    clearImmediate(this.#starting);
    for (const [ip, job] of this.#jobs)
      if (job.state === 'waiting' || job.state === 'backoff')
        this.#spawn(ip, job, 'ignore')
          .on('error', () => undefined)
          .unref();
    this.#jobs.clear();
  }

  #enqueue(ip: string, event: Job['event'], held: HeldAddress): void {
    this.#jobs.set(ip, { event, held, state: 'waiting', failuresCount: 0, error: null });
    const running = this.#running.get(ip);
    if (running !== undefined) killGroup(running);
    this.#scheduleStart();
  }

  /** Starts one command per event loop iteration, because spawning a process takes milliseconds. */
  #scheduleStart(): void {
    this.#starting ??= setImmediate(() => {
      this.#starting = undefined;
      const waiting = [...this.#jobs].filter(([ip, { state }]) => state === 'waiting' && !this.#running.has(ip));
      // `gained` hooks go first, because clients are waiting for them.
      const next = waiting.find(([, { event }]) => event === 'gained') ?? waiting[0];
      if (next === undefined || this.#running.size >= HOOKS_RUNNING_MAX_COUNT) return;
      this.#run(...next);
      this.#scheduleStart();
    });
  }

  #spawn(ip: string, { event, held }: Job, stderr: 'pipe' | 'ignore'): ChildProcess {
    // Do not pass on FLOTILLA_* variables, which include the node's secrets.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('FLOTILLA_'));
    const env = {
      ...Object.fromEntries(inherited),
      FLOTILLA_EVENT: event,
      FLOTILLA_NODE_ID: this.#options.node,
      FLOTILLA_ADDRESS: ip,
      FLOTILLA_ADDRESS_PREFIX: String(parseCidr(held.address).prefix),
      FLOTILLA_ADDRESS_NAME: held.name,
      FLOTILLA_ADDRESS_MODE: held.mode,
      FLOTILLA_INTERFACE: held.interface,
      FLOTILLA_FENCING_TOKEN: String(Math.max(0, held.token)),
    };
    const child = spawn('/bin/sh', ['-c', this.#options.command], {
      env,
      detached: true,
      stdio: ['ignore', 'ignore', stderr],
    });
    try {
      // Reset the raised priority that the child inherits from this process.
      if (child.pid !== undefined) setPriority(child.pid, 0);
    } catch {
      // The child has exited, or its priority is already lower.
    }
    return child;
  }

  #run(ip: string, job: Job): void {
    const child = this.#spawn(ip, job, 'pipe');
    job.state = 'running';
    this.#running.set(ip, child);
    let output = '';
    child.stderr
      ?.setEncoding('utf8')
      .on('data', (text: string) => (output = (output + text).slice(-HOOK_OUTPUT_MAX_CHARS)));
    let isTimedOut = false;
    const timeout = setTimeout(() => {
      isTimedOut = true;
      killGroup(child);
    }, HOOK_TIMEOUT_MS);
    const end = (error: string | null): void => {
      clearTimeout(timeout);
      if (this.#running.get(ip) !== child) return;
      this.#running.delete(ip);
      if (this.#jobs.get(ip) === job) this.#finish(ip, job, error);
      this.#scheduleStart();
    };
    child.on('error', (error) => end(error.message));
    // Use 'exit' instead of 'close': a daemon started by the command would keep stderr open.
    child.on('exit', (code, signal) =>
      setImmediate(() => {
        const cause = isTimedOut ? `no result after ${HOOK_TIMEOUT_MS / 1_000} s` : (signal ?? `exit code ${code}`);
        const lastLine = output.trim().split('\n').at(-1) ?? '';
        end(code === 0 ? null : lastLine === '' ? cause : `${cause}: ${lastLine.replace(/\p{Cc}/gu, ' ')}`);
      }),
    );
  }

  #finish(ip: string, job: Job, error: string | null): void {
    // Report only the first error: each report adds a Raft log entry, and cloud API errors differ on every attempt.
    job.error = error === null ? null : (job.error ?? error);
    job.state = error === null ? 'done' : 'backoff';
    if (error !== null) job.failuresCount++;
    if (job.event === 'lost' && (error === null || job.failuresCount >= LOST_ATTEMPTS_COUNT)) this.#jobs.delete(ip);
    else if (error !== null) {
      const retry = (): void => {
        job.state = 'waiting';
        this.#scheduleStart();
      };
      setTimeout(retry, Math.min(HOOK_RETRY_MIN_MS * 2 ** (job.failuresCount - 1), HOOK_RETRY_MAX_MS)).unref();
    }
    this.#options.onStatus();
  }
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // The process group has already exited.
  }
}
