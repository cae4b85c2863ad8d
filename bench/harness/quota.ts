/**
 * Limits threads to a share of a core, so that thread scaling can be measured on a machine that also runs the load
 * generator. Needs root and cgroup v1, which supports per-thread CPU quotas.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';

const ROOT = '/sys/fs/cgroup/cpu';
/** A shorter period would add context switches, and a longer one would noticeably stall connections. */
const PERIOD_US = 10_000;

export function canLimitThreads(): boolean {
  return existsSync(join(ROOT, 'cpu.cfs_quota_us')) && process.getuid?.() === 0;
}

/** Limits the named threads of a process to `share` (0 to 1) of a core and pins them to `cpu`. */
export class ThreadQuota {
  readonly #folder: string;

  constructor(pid: number, thread: string, { share, cpu }: { readonly share: number; readonly cpu: number }) {
    this.#folder = join(ROOT, `flotilla-bench-${pid}-${thread}`);
    mkdirSync(this.#folder);
    writeFileSync(join(this.#folder, 'cpu.cfs_period_us'), String(PERIOD_US));
    writeFileSync(join(this.#folder, 'cpu.cfs_quota_us'), String(Math.round(PERIOD_US * share)));
    const found = threadsOf(pid).filter((tid) => nameOf(pid, tid) === thread);
    if (found.length === 0) throw new Error(`no thread ${thread} in process ${pid}`);
    for (const tid of found) {
      writeFileSync(join(this.#folder, 'tasks'), tid);
      execFileSync('taskset', ['-pc', String(cpu), tid], { stdio: 'ignore' });
    }
  }

  /** Removes the cgroup. Call this after the process has exited. */
  async remove(): Promise<void> {
    await waitFor('the threads to be gone', () => readFileSync(join(this.#folder, 'tasks'), 'utf8') === '');
    rmdirSync(this.#folder);
  }
}

/** Returns the thread ids of a process. */
export function threadsOf(pid: number): string[] {
  return readdirSync(`/proc/${pid}/task`);
}

export function nameOf(pid: number, tid: string): string {
  return readFileSync(`/proc/${pid}/task/${tid}/comm`, 'utf8').trim();
}
