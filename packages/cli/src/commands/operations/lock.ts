/**
 * `flotilla lock`: runs a command on one machine at a time, under a lease. If the lease cannot be renewed, a watchdog
 * process stops the command before the lease expires.
 */
import type { Command } from 'commander';
import { EXIT } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { apiCommand, durationOption } from '../../command-base/index.ts';
import { remark } from '../../output/index.ts';
import { acquire, HeldLock, type LockOptions, startWatchdog, type Watchdog } from './held-lock.ts';
import { FORWARDED_SIGNALS } from './lock-job.ts';

export function lockCommand(): Command {
  return apiCommand('lock', 'Run a command while holding a cluster-wide lock')
    .argument('<name>', 'name of the lock')
    .argument('<command...>', 'command and its arguments, after --')
    .addOption(
      durationOption('--ttl <time>', 'how long the lock stays held after this machine fails', 10_000, {
        minMs: 1_500,
        maxMs: 3_600_000,
      }),
    )
    .option('--no-wait', 'exit with 1 if another machine holds the lock')
    .run(async ({ client }, name: string, args: string[], options: LockOptions) => {
      // The watchdog starts first, so that its startup does not use up the lease.
      const watchdog = await startWatchdog();
      const lease = await acquire(client, name, options).catch((error: unknown) => {
        watchdog.child.kill('SIGKILL');
        throw error;
      });
      // Exit immediately, so that a pending request to an unresponsive node does not delay the caller.
      process.exit(await runWith(new HeldLock(client, lease), name, watchdog, args));
    })
    .examples('lock nightly-report -- /usr/local/bin/report', 'lock importer --ttl 30s -- ./import.sh')
    .notes(`The environment variable FLOTILLA_LOCK_TOKEN contains the fencing token. It increases each time the lock changes hands, so that
storage can reject writes of a previous holder.`);
}

async function runWith(lock: HeldLock, name: string, watchdog: Watchdog, args: readonly string[]): Promise<number> {
  for (const signal of FORWARDED_SIGNALS) process.on(signal, () => lock.signal(signal));
  const outcome = await lock.run(watchdog, { args, env: {} });
  if (outcome.type === 'lost') {
    remark(`flotilla: lost the lock ${name}; the command was terminated`);
    return EXIT.unavailable;
  }
  await lock.release();
  if (outcome.type === 'failed') throw new CliError(EXIT.usage, `cannot run the command: ${outcome.reason}`);
  return outcome.code;
}
