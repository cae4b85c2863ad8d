/**
 * `flotilla lock`: runs a command on one machine at a time, under a lease. If the lease cannot be renewed, a watchdog
 * process stops the command before the lease expires.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import { errorText, EXIT } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, ApiError, UnreachableError } from '../../client/index.ts';
import { apiCommand, apiContext, duration } from '../../command-base/index.ts';
import { examples } from '../../invocation.ts';
import { LOCK_RETRY_MS } from '../../limits.ts';
import { remark } from '../../output/index.ts';
import { FORWARDED_SIGNALS, Job, monotonicMs, waitForExit } from './lock-job.ts';
import type { Deadlines, WatchdogReport, WatchdogRequest } from './lock-watchdog.ts';

interface LockOptions {
  readonly ttl: number;
  readonly wait: boolean;
}

interface Lease {
  readonly token: number;
  /** Local time at which the lease was requested. The TTL is counted from here, to be safe. */
  readonly atMs: number;
}

/** Fractions of the TTL at which the lease is renewed, the command gets SIGTERM, and the command gets SIGKILL. */
const RENEW_AT = 1 / 4;
const TERMINATE_AT = 2 / 3;
const KILL_AT = 9 / 10;

export function registerLock(program: Command): void {
  program.addCommand(
    apiCommand('lock', 'Run a command while holding a cluster-wide lock')
      .argument('<name>', 'name of the lock')
      .argument('<command...>', 'command and its arguments, after --')
      .addOption(
        new Option('--ttl <time>', 'how long the lock stays held after this machine fails')
          .default(10_000, '10s')
          .argParser(duration({ minMs: 1_500, maxMs: 3_600_000 })),
      )
      .option('--no-wait', 'exit with 1 if another machine holds the lock')
      .action(async (name: string, args: string[], options: LockOptions, command: Command) => {
        const { client } = apiContext(command);
        // The watchdog starts first, so that its startup does not use up the lease.
        const watchdog = await startWatchdog();
        const lease = await acquire(client, name, options).catch((error: unknown) => {
          watchdog.child.kill('SIGKILL');
          throw error;
        });
        // Exit immediately, so that a pending request to an unresponsive node does not delay the caller.
        process.exit(await runWith(client, { lease, ttlMs: options.ttl, name }, watchdog, args));
      })
      .addHelpText(
        'after',
        `${examples('lock nightly-report -- /usr/local/bin/report', 'lock importer --ttl 30s -- ./import.sh')}
The environment variable FLOTILLA_LOCK_TOKEN contains the fencing token. It increases each time the lock changes hands, so that
storage can reject writes of a previous holder.
`,
      ),
  );
}

/** A grant whose response was lost expires by itself, so a waiting caller can safely ask again. */
async function acquire(client: ApiClient, name: string, { ttl, wait }: LockOptions): Promise<Lease> {
  const body = { holder: `${hostname()}/${process.pid}`, ttlMs: ttl };
  const call = { params: { name }, body, ...(wait && { repeatAfterMs: ttl * TERMINATE_AT }) };
  let reason: 'held' | 'unavailable' | null = null;
  for (;;) {
    const atMs = monotonicMs();
    try {
      const { body: lease } = await client.call('POST /v1/leases/:name', call);
      const { token } = lease;
      const grantedMs = monotonicMs();
      if (grantedMs - atMs < ttl * RENEW_AT) return { token, atMs };
      // A grant can wait for the previous holder. The first regular renewal would then come too late for the command.
      await client.call('PUT /v1/leases/:name', { params: { name }, body: { token }, repeatAfterMs: ttl * RENEW_AT });
      return { token, atMs: grantedMs };
    } catch (error) {
      // Wait through outages, except on the first attempt, when the server address may simply be wrong.
      if (!wait || !(isHeld(error) || (reason !== null && isOutage(error)))) throw error;
      const next = isHeld(error) ? 'held' : 'unavailable';
      if (next !== reason) remark(`waiting: ${errorText(error)}`);
      reason = next;
      await sleep(LOCK_RETRY_MS);
    }
  }
}

function isOutage(error: unknown): boolean {
  return error instanceof UnreachableError || (error instanceof ApiError && [503, 504].includes(error.status));
}

function isHeld(error: unknown): boolean {
  return error instanceof ApiError && error.code === 'CONFLICT';
}

interface Held {
  readonly lease: Lease;
  readonly ttlMs: number;
  readonly name: string;
}

async function runWith(client: ApiClient, held: Held, watchdog: Watchdog, args: readonly string[]): Promise<number> {
  const { lease, ttlMs, name } = held;
  // Sending fails only if the watchdog has exited, which `outcome` reports.
  const send = (request: WatchdogRequest): void => void watchdog.child.send(request, () => undefined);
  const repeatAfterMs = ttlMs * RENEW_AT;
  let heldMs = lease.atMs;
  const deadlines = (): Deadlines => ({
    terminateAtMs: heldMs + ttlMs * TERMINATE_AT,
    killAtMs: heldMs + ttlMs * KILL_AT,
  });
  for (const signal of FORWARDED_SIGNALS) process.on(signal, () => send({ type: 'signal', signal }));
  const env = { ...process.env, FLOTILLA_LOCK: name, FLOTILLA_LOCK_TOKEN: String(lease.token) };
  send({ type: 'start', args, env, ...deadlines() });
  const renewing = setInterval(() => {
    const atMs = monotonicMs();
    client
      .call('PUT /v1/leases/:name', { params: { name }, body: { token: lease.token }, repeatAfterMs })
      .then(() => {
        heldMs = Math.max(heldMs, atMs);
        return send({ type: 'renewed', ...deadlines() });
      })
      .catch((error: unknown) => isHeld(error) && send({ type: 'lost' }));
  }, ttlMs * RENEW_AT);
  const outcome = await watchdog.outcome;
  clearInterval(renewing);
  if (outcome.type === 'lost') {
    remark(`flotilla: lost the lock ${name}; the command was terminated`);
    return EXIT.unavailable;
  }
  await client
    .call('DELETE /v1/leases/:name', { params: { name }, query: { token: lease.token }, repeatAfterMs })
    .catch((error: unknown) => {
      remark(`cannot release the lock, which expires within ${ttlMs} ms: ${errorText(error)}`);
    });
  if (outcome.type === 'failed') throw new CliError(EXIT.usage, `cannot run the command: ${outcome.reason}`);
  return outcome.code;
}

type Outcome = Exclude<WatchdogReport, { type: 'ready' | 'started' | 'lingering' }>;

interface Watchdog {
  readonly child: ChildProcess;
  /** Resolves once no process of the job is left, even if the watchdog is killed. */
  readonly outcome: Promise<Outcome>;
}

async function startWatchdog(): Promise<Watchdog> {
  const child = fork(new URL('./lock-watchdog.ts', import.meta.url), {
    detached: true,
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
