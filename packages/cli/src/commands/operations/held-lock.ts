/** Acquires and renews a cluster-wide lock, and runs commands that a watchdog process stops before the lock expires. */
import { type ChildProcess, fork } from 'node:child_process';
import { hostname } from 'node:os';
import { errorText } from '@flotilla/shared';
import { type ApiClient, hasErrorCode, isTransient } from '../../client/index.ts';
import { LOCK_RETRY_MS } from '../../limits.ts';
import { remark } from '../../output/index.ts';
import { waitFor } from '../../wait.ts';
import { Job, monotonicMs, waitForExit } from './lock-job.ts';
import type { Deadlines, JobSpec, WatchdogReport, WatchdogRequest } from './lock-watchdog.ts';

export interface LockOptions {
  readonly ttl: number;
  readonly wait: boolean;
  /** Set by a caller that does not `wait`, but can handle a conflict with its own first attempt. */
  readonly repeatAfterMs?: number;
}

interface Lease {
  readonly name: string;
  readonly ttlMs: number;
  readonly token: number;
  /** Local time at which the lease was requested. The TTL is counted from here, to be safe. */
  readonly atMs: number;
}

/** Fractions of the TTL at which the lease is renewed, the command gets SIGTERM, and the command gets SIGKILL. */
const RENEW_AT = 1 / 4;
const TERMINATE_AT = 2 / 3;
const KILL_AT = 9 / 10;

/** A grant whose response was lost expires by itself, so a waiting caller can safely ask again. */
export function acquire(client: ApiClient, name: string, options: LockOptions): Promise<Lease> {
  const { ttl, wait, repeatAfterMs = wait ? ttl * TERMINATE_AT : undefined } = options;
  const body = { holder: `${hostname()}/${process.pid}`, ttlMs: ttl };
  const call = { params: { name }, body, ...(repeatAfterMs !== undefined && { repeatAfterMs }) };
  let reason: 'held' | 'unavailable' | null = null;
  const request = async (): Promise<Lease> => {
    const atMs = monotonicMs();
    const { body: lease } = await client.call('POST /v1/leases/:name', call);
    const { token } = lease;
    const grantedMs = monotonicMs();
    if (grantedMs - atMs < ttl * RENEW_AT) return { name, ttlMs: ttl, token, atMs };
    // A grant can wait for the previous holder. The first regular renewal would then come too late for the command.
    await renew(client, { name, ttlMs: ttl, token, atMs });
    return { name, ttlMs: ttl, token, atMs: grantedMs };
  };
  return waitFor(request, {
    everyMs: LOCK_RETRY_MS,
    // Wait through outages, except on the first attempt, when the server address may simply be wrong.
    retries: (error) => wait && (isHeld(error) || (reason !== null && isTransient(error))),
    onProgress(pending) {
      const next = isHeld(pending.error) ? 'held' : 'unavailable';
      if (next !== reason) remark(`waiting: ${pending.reason}`);
      reason = next;
    },
  });
}

const renew = (client: ApiClient, { name, token, ttlMs }: Lease) =>
  client.call('PUT /v1/leases/:name', { params: { name }, body: { token }, repeatAfterMs: ttlMs * RENEW_AT });

export const isHeld = (error: unknown): boolean => hasErrorCode(error, 'CONFLICT');

/** Renews a lease until `release` is called. */
export class HeldLock {
  readonly #client: ApiClient;
  readonly #lease: Lease;
  readonly #renewing: NodeJS.Timeout;
  #heldMs: number;
  #isRevoked = false;
  readonly #watchdogs = new Set<Watchdog>();

  constructor(client: ApiClient, lease: Lease, renewEveryMs = lease.ttlMs * RENEW_AT) {
    this.#client = client;
    this.#lease = lease;
    this.#heldMs = lease.atMs;
    this.#renewing = setInterval(() => void this.#renew(), renewEveryMs);
  }

  get identity(): { name: string; token: number } {
    return { name: this.#lease.name, token: this.#lease.token };
  }

  get isLost(): boolean {
    return this.#isRevoked || monotonicMs() >= this.#deadlines().terminateAtMs;
  }

  /** Runs a command, which may be one of several at a time. Its `env` is added to the environment of this process. */
  run(watchdog: Watchdog, job: JobSpec): Promise<Outcome> {
    const { name, token } = this.#lease;
    const env = { ...process.env, ...job.env, FLOTILLA_LOCK: name, FLOTILLA_LOCK_TOKEN: String(token) };
    this.#watchdogs.add(watchdog);
    this.#send({ type: 'start', ...job, env, ...this.#deadlines() }, [watchdog]);
    return watchdog.outcome.finally(() => this.#watchdogs.delete(watchdog));
  }

  /** Forwards a signal to the running commands. */
  signal(signal: NodeJS.Signals): void {
    this.#send({ type: 'signal', signal });
  }

  async release(): Promise<void> {
    clearInterval(this.#renewing);
    const { name, token, ttlMs } = this.#lease;
    await this.#client
      .call('DELETE /v1/leases/:name', { params: { name }, query: { token }, repeatAfterMs: ttlMs * RENEW_AT })
      .catch((error: unknown) =>
        remark(`cannot release the lock, which expires within ${ttlMs} ms: ${errorText(error)}`),
      );
  }

  async #renew(): Promise<void> {
    const atMs = monotonicMs();
    try {
      await renew(this.#client, this.#lease);
      this.#heldMs = Math.max(this.#heldMs, atMs);
      this.#send({ type: 'renewed', ...this.#deadlines() });
    } catch (error) {
      if (!isHeld(error)) return;
      this.#isRevoked = true;
      this.#send({ type: 'lost' });
    }
  }

  #deadlines(): Deadlines {
    const { ttlMs } = this.#lease;
    return { terminateAtMs: this.#heldMs + ttlMs * TERMINATE_AT, killAtMs: this.#heldMs + ttlMs * KILL_AT };
  }

  /** Sending fails only if the watchdog has exited, which its `outcome` reports. */
  #send(request: WatchdogRequest, watchdogs: Iterable<Watchdog> = this.#watchdogs): void {
    for (const { child } of watchdogs) child.send(request, () => undefined);
  }
}

type Outcome = Exclude<WatchdogReport, { type: 'ready' | 'started' | 'lingering' }>;

export interface Watchdog {
  readonly child: ChildProcess;
  /** Resolves once no process of the job is left, even if the watchdog is killed. */
  readonly outcome: Promise<Outcome>;
}

export async function startWatchdog(stdout: 'inherit' | NodeJS.WriteStream = 'inherit'): Promise<Watchdog> {
  const child = fork(new URL('./lock-watchdog.ts', import.meta.url), {
    detached: true,
    stdio: ['inherit', stdout, 'inherit', 'ipc'],
    execArgv: ['--disable-sigusr1'],
  });
  let job: Job | undefined;
  let reported: Outcome | undefined;
  child.on('message', (report: WatchdogReport) => {
    if (report.type === 'started') job = new Job(report.pid);
    else if (report.type === 'lingering')
      remark('the command has exited; holding the lock until its background processes end');
    else if (report.type !== 'ready') reported = report;
  });
  const outcome = waitForExit(child).then(
    async (code): Promise<Outcome> => {
      if (reported !== undefined) return reported;
      if (job === undefined) return { type: 'failed', reason: `lock-watchdog exited with code ${code}` };
      await job.untilEnded('SIGKILL');
      remark(`flotilla: lock-watchdog exited with code ${code}; the command was killed`);
      return { type: 'ended', code };
    },
    (error: unknown): Outcome => ({ type: 'failed', reason: errorText(error) }),
  );
  await Promise.race([new Promise((resolve) => child.once('message', resolve)), outcome]);
  return { child, outcome };
}
