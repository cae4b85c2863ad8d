/** Finds and signals the processes of a command that runs under `flotilla lock`. */
import type { ChildProcess } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { poll } from '../../wait.ts';

export const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;
/** Shells report death by a signal as this value plus the signal number. */
export const SIGNALLED = 128;
const POLL_MS = 100;

/** Unlike `performance.now()`, this clock is the same in all processes of a machine. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/**
 * The session of a command, and the sessions that its descendants have started. One process group would not be enough,
 * because programs such as `timeout` create their own. Without /proc, only the command's own group is known.
 */
export class Job {
  readonly #pid: number;
  #sessions: ReadonlySet<number>;

  /** `pid` must be the leader of a session. */
  constructor(pid: number) {
    this.#pid = pid;
    this.#sessions = new Set([pid]);
  }

  /** Returns false if no process is left. The signal 0 only checks that. */
  signal(signal: NodeJS.Signals | 0): boolean {
    if (!existsSync('/proc/self/stat')) return signalGroup(this.#pid, signal);
    const all = listProcesses();
    const members = new Set(all.filter(({ session }) => this.#sessions.has(session)));
    for (const { pid, session } of members)
      for (const other of all) if (other.parent === pid || other.session === session) members.add(other);
    // Empty sessions are forgotten, because the kernel reuses their IDs.
    if (members.size > 0) this.#sessions = new Set([...members].map(({ session }) => session));
    for (const id of new Set([...members].map(({ group }) => group))) signalGroup(id, signal);
    return members.size > 0;
  }

  /** Repeats the signal until no process is left. */
  async untilEnded(signal: 'SIGKILL' | 0): Promise<void> {
    // A process that forks and exits during a scan of /proc hides its child from that scan, so a second one confirms.
    await poll(() => this.signal(signal) || this.signal(signal), { until: (isLeft) => !isLeft, everyMs: POLL_MS });
  }
}

function listProcesses(): Record<'pid' | 'parent' | 'group' | 'session', number>[] {
  return readdirSync('/proc').flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const stat = readFileSync(`/proc/${name}/stat`, 'latin1');
      const [state, parent, group, session] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      // In a container without an init process, zombies stay forever.
      if (state === 'Z' || !(Number(group) > 1)) return [];
      return [{ pid: Number(name), parent: Number(parent), group: Number(group), session: Number(session) }];
    } catch {
      // The process has exited since the directory was read.
      return [];
    }
  });
}

function signalGroup(group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-group, signal);
  } catch {
    // The group no longer exists, or belongs to another user.
    return false;
  }
}

/** Resolves to the exit code of a process, as a shell would report it. Rejects if the process cannot be started. */
export function waitForExit(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code, signal) => resolve(signal === null ? (code ?? 1) : SIGNALLED + constants.signals[signal]));
  });
}
