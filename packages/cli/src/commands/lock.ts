/**
 * `flotilla lock`: runs a command on one machine at a time. The lease behind it ends by itself, so the command is ended before that
 * when the lease cannot be renewed.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { EXIT, errorText } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { type ApiClient, ApiError, UnreachableError } from '../client/api-client.ts';
import { LOCK_RETRY_MS } from '../limits.ts';
import { examples } from '../invocation.ts';
import { remark } from '../output/terminal.ts';
import { apiCommand, apiContext } from './api-command.ts';
import { duration } from './duration.ts';

interface LockOptions {
  readonly ttl: number;
  readonly wait: boolean;
}

interface Lease {
  readonly token: number;
  /** When it was asked for: it lasts from then on, by this machine's clock. */
  readonly atMs: number;
}

/** Of the time that a lease lasts: when it is renewed, when the command is asked to end, and when it is killed. */
const RENEW_AT = 1 / 4;
const END_AT = 2 / 3;
const KILL_AT = 9 / 10;
/** What a shell answers for a command that a signal ended. */
const SIGNALLED = 128;

export function registerLock(program: Command): void {
  program.addCommand(
    apiCommand('lock', 'Run a command while no other machine runs it under the same lock')
      .argument('<name>', 'name of the lock')
      .argument('<command...>', 'command with its arguments, after --')
      .option(
        '--ttl <time>',
        'time until another machine can take over after this one failed',
        duration({ minMs: 1_500, maxMs: 3_600_000 }),
        10_000,
      )
      .option('--no-wait', 'exit with 1 if another machine has the lock')
      .action(async (name: string, args: string[], options: LockOptions, command: Command) => {
        const { client } = apiContext(command);
        const path = `/v1/leases/${encodeURIComponent(name)}`;
        const lease = await take(client, path, options);
        // At once: what was asked of a node that does not answer must not hold up whoever waits for the command.
        process.exit(await runWith(client, { path, lease, ttlMs: options.ttl, name }, args));
      })
      .addHelpText(
        'after',
        `${examples('lock nightly-report -- /usr/local/bin/report', 'lock importer --ttl 30s -- ./import.sh')}
The environment variable FLOTILLA_LOCK_TOKEN contains the fencing token. It increases each time the lock changes hands, so that
storage can reject writes of a former holder.
`,
      ),
  );
}

/** A grant whose response was lost expires by itself, so a waiting caller can safely ask again. */
async function take(client: ApiClient, path: string, { ttl, wait }: LockOptions): Promise<Lease> {
  const body = { holder: `${hostname()}/${process.pid}`, ttlMs: ttl };
  const call = { method: 'POST', path, body, ...(wait && { repeatAfterMs: ttl * END_AT }) };
  let reason: 'held' | 'unavailable' | null = null;
  for (;;) {
    const atMs = performance.now();
    try {
      const { body: lease } = await client.call<{ token: number }>(call);
      return { token: lease.token, atMs };
    } catch (error) {
      // An outage ends only the first attempt, where it may be a wrong address.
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
  readonly path: string;
  readonly lease: Lease;
  readonly ttlMs: number;
  readonly name: string;
}

async function runWith(client: ApiClient, held: Held, args: readonly string[]): Promise<number> {
  const { path, lease, ttlMs, name } = held;
  const child = start(args, { FLOTILLA_LOCK: name, FLOTILLA_LOCK_TOKEN: String(lease.token) });
  const repeatAfterMs = ttlMs * RENEW_AT;
  let heldMs = lease.atMs;
  let isLost = false;
  const guard = setInterval(() => {
    const ageMs = performance.now() - heldMs;
    if (!isLost && ageMs < ttlMs * END_AT) return;
    signalAll(child, ageMs < ttlMs * KILL_AT && !isLost ? 'SIGTERM' : 'SIGKILL');
  }, ttlMs / 50);
  const renewing = setInterval(() => {
    const atMs = performance.now();
    client
      .call({ method: 'PUT', path, body: { token: lease.token }, repeatAfterMs })
      .then(() => (heldMs = Math.max(heldMs, atMs)))
      .catch((error: unknown) => (isLost ||= isHeld(error)));
  }, ttlMs * RENEW_AT);
  const code = await ended(child);
  const isOver = (): boolean => isLost || performance.now() - heldMs >= ttlMs * END_AT;
  // What the command started goes on with its work, unless it is ended, too.
  while (isOver() && performance.now() - heldMs < ttlMs && signalAll(child, 0)) await sleep(ttlMs / 50);
  clearInterval(guard);
  clearInterval(renewing);
  if (isOver()) {
    remark(`flotilla: the lock ${name} could not be kept; the command was ended`);
    return EXIT.unavailable;
  }
  await client
    .call({ method: 'DELETE', path: `${path}?token=${lease.token}`, repeatAfterMs })
    .catch((error: unknown) => {
      remark(`the lock is free in ${ttlMs} ms: it could not be released: ${errorText(error)}`);
    });
  return code;
}

/** Ends with this process, where the system offers it: a command that nobody watches would outlive its lock. */
function start(args: readonly string[], more: Readonly<Record<string, string>>): ChildProcess {
  const bound = spawnSync('setpriv', ['--pdeathsig', 'KILL', 'true'], { stdio: 'ignore' }).status === 0;
  const [program = '', ...rest] = bound ? ['setpriv', '--pdeathsig', 'KILL', '--', ...args] : args;
  // In a group of its own, so that what it starts can be ended with it.
  const child = spawn(program, rest, { stdio: 'inherit', env: { ...process.env, ...more }, detached: true });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => signalAll(child, signal));
  return child;
}

/** To the command and all that it started; false where nothing of it is left. */
function signalAll({ pid }: ChildProcess, signal: NodeJS.Signals | 0): boolean {
  if (pid === undefined) return false;
  try {
    return process.kill(-pid, signal);
  } catch {
    // Nobody is there any more.
    return false;
  }
}

function ended(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.on('error', (error) => reject(new CliError(EXIT.usage, `cannot run the command: ${error.message}`)));
    child.on('close', (code, signal) => resolve(code ?? SIGNALLED + (signal === 'SIGKILL' ? 9 : 15)));
  });
}
