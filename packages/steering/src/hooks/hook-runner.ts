/**
 * Runs the node's `addressHook` in the background when it gains or loses an address.
 *
 * At most one command runs per address, and only the latest event counts. A `gained` command that is still running when
 * the address is lost is killed, because it could take a cloud address back from the next holder.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { setPriority } from 'node:os';
import { errorText } from '@flotilla/shared';
import { parseCidr } from '../system/ip.ts';
import {
  HOOK_OUTPUT_MAX_CHARS,
  HOOK_RETRY_MAX_MS,
  HOOK_RETRY_MIN_MS,
  HOOK_TIMEOUT_MS,
  HOOKS_RUNNING_MAX_COUNT,
  LOST_ATTEMPTS_COUNT,
} from './limits.ts';

/**
 * Runs the command in $1 after a line on standard input, and kills the process group when that input ends. A `gained`
 * command thus cannot outlive a killed steering process, whose address goes to another node.
 *
 * Signals to the group, as from `kill 0`, are left to the command. The second trap keeps it from inheriting them as
 * ignored.
 */
const SUPERVISOR_SCRIPT = `read -r _ || exit
exec 3<&0 </dev/null
trap '' HUP INT QUIT TERM USR1 USR2
{ read -r _ <&3; kill -KILL 0; } &
trap : HUP INT QUIT TERM USR1 USR2
/bin/sh -c "$1" 3<&-
status=$?
{ kill -KILL $!; wait $!; } 2>/dev/null
exit $status`;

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

/** The addresses that will need a `lost` event. The node passes them on to the next steering process. */
export interface HookState {
  readonly type: 'hook-state';
  readonly held: readonly HeldAddress[];
}

export interface HookOptions {
  /** The command, which is run by `/bin/sh -c`. */
  readonly command: string;
  readonly node: string;
  readonly onStatus: () => void;
  /** Called when the addresses change, before their commands start. */
  readonly onHeld: (held: readonly HeldAddress[]) => void;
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
  /** The latest job and the running command, by IP address. Jobs start in the order of this map. */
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

  /** Takes over the addresses of a previous process. The next `update` runs `gained` or `lost` for each of them. */
  inherit(addresses: readonly HeldAddress[]): void {
    for (const address of addresses) {
      const held = { ...address, addedMs: Number.NaN };
      this.#jobs.set(parseCidr(held.address).ip, {
        event: 'gained',
        held,
        state: 'done',
        failuresCount: 0,
        error: null,
      });
    }
  }

  /** Queues the hook for each address that was gained or lost. `held`: all addresses that the node has now. */
  update(held: readonly HeldAddress[]): void {
    const current = new Map(held.map((address) => [parseCidr(address.address).ip, address]));
    const lost = [...this.#jobs].filter(([ip, { event }]) => event === 'gained' && !current.has(ip));
    const gained = [...current].filter(([ip, address]) => {
      const job = this.#jobs.get(ip);
      return job?.event !== 'gained' || !isSame(job.held, address);
    });
    for (const [ip, job] of lost) this.#enqueue(ip, 'lost', job.held);
    for (const [ip, address] of gained) this.#enqueue(ip, 'gained', address);
    if (lost.length + gained.length > 0) this.#options.onHeld(held);
  }

  /** Starts the outstanding `lost` commands, which outlive this process. They are not retried. */
  close(): void {
    this.update([]);
    clearImmediate(this.#starting);
    for (const [ip, job] of this.#jobs) {
      try {
        const child = job.state === 'running' ? discardOutput(this.#running.get(ip)) : this.#spawn(ip, job, 'ignore');
        child?.on('error', () => undefined).unref();
      } catch {
        // The rest of the shutdown must continue if the kernel refuses another process.
      }
    }
    this.#jobs.clear();
  }

  #enqueue(ip: string, event: Job['event'], held: HeldAddress): void {
    this.#jobs.delete(ip);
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
      // `gained` hooks go first and have a slot reserved, because clients are waiting for them.
      const next = waiting.find(([, { event }]) => event === 'gained') ?? waiting[0];
      const reservedCount = next?.[1].event === 'lost' ? 1 : 0;
      if (next === undefined || this.#running.size >= HOOKS_RUNNING_MAX_COUNT - reservedCount) return;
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
    const isSupervised = event === 'gained';
    const child = spawn('/bin/sh', ['-c', ...(isSupervised ? [SUPERVISOR_SCRIPT, 'sh'] : []), this.#options.command], {
      env,
      detached: true,
      stdio: [isSupervised ? 'pipe' : 'ignore', 'ignore', stderr],
    });
    try {
      // Reset the raised priority that the child inherits from this process.
      if (child.pid !== undefined) setPriority(child.pid, 0);
    } catch {
      // The child has exited, or its priority is already lower.
    }
    // The command starts only now, so that it inherits the normal priority.
    child.stdin?.on('error', () => undefined).write('\n');
    return child;
  }

  #run(ip: string, job: Job): void {
    let child: ChildProcess;
    try {
      child = this.#spawn(ip, job, 'pipe');
    } catch (error) {
      // Node.js throws some errors, such as ENOMEM, instead of emitting them.
      return this.#finish(ip, job, errorText(error));
    }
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
        if (this.#jobs.get(ip) !== job) return;
        // A retry goes to the end of the queue, or commands that keep failing could occupy all slots.
        this.#jobs.delete(ip);
        this.#jobs.set(ip, job);
        job.state = 'waiting';
        this.#scheduleStart();
      };
      setTimeout(retry, Math.min(HOOK_RETRY_MIN_MS * 2 ** (job.failuresCount - 1), HOOK_RETRY_MAX_MS)).unref();
    }
    this.#options.onStatus();
  }
}

function isSame(a: HeldAddress, b: HeldAddress): boolean {
  return a.token === b.token && a.addedMs === b.addedMs && a.name === b.name && a.address === b.address;
}

/** Gives a command's standard error a reader that outlives this process. Without one, a write would raise SIGPIPE. */
function discardOutput(child: ChildProcess | undefined): ChildProcess | null {
  const output = child?.stderr;
  return output?.readable === true ? spawn('cat', { detached: true, stdio: [output, 'ignore', 'ignore'] }) : null;
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // The process group has already exited.
  }
}
