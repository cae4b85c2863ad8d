/** `flotilla deploy`: its options, locks and signals. The steps are in `deployment.ts`. */
import { constants } from 'node:os';
import { type Command, Option } from 'commander';
import { EXIT } from '@flotilla/shared';
import { findApp, findAppIfAny } from '../../../apps/index.ts';
import type { ApiClient } from '../../../client/index.ts';
import { CliError } from '../../../cli-error.ts';
import {
  apiCommand,
  apiContext,
  type ApiContext,
  duration,
  findBackend,
  hasAddress,
  numberBetween,
  showAddresses,
  wholeNumber,
} from '../../../command-base/index.ts';
import { FLOTILLA } from '../../../invocation.ts';
import { FAILOVER } from '../../../limits.ts';
import { withProbeOptions } from '../../../releases/index.ts';
import { report } from '../../../report.ts';
import { timeoutOption } from '../backend-state.ts';
import type { DeployOptions } from './context.ts';
import { Deployment } from './deployment.ts';
import { lockPool } from './locks.ts';
import { openLedger } from './ledger.ts';
import { addSpareServers } from './spare-servers.ts';
import { forget, showStatus } from './status.ts';
import { type HeldLock, startWatchdog } from '../held-lock.ts';
import { FORWARDED_SIGNALS, SIGNALLED } from '../lock-job.ts';

const PARALLEL_MAX_COUNT = 64;

export function deployCommand(): Command {
  const command = apiCommand(
    'deploy',
    'Run a command for each server of a pool in turn, and stop if the new release is worse',
  )
    .argument('<pool>', 'name of the pool, or the name or a host of its app')
    .argument('[command...]', 'command that updates and restarts one backend, after --')
    .option('--min-in-service <count>', 'backends that must stay in service in each pool', wholeNumber, 1)
    .option(
      '--parallel <count>',
      'servers to deploy at a time, after the first',
      numberBetween(1, PARALLEL_MAX_COUNT),
      1,
    )
    .option(
      '--drain-timeout <time>',
      'how long to wait for open requests, connections and sticky sessions (default: drainDeadlineMs of the pool, or 30s)',
      duration({ plausibleMinMs: 1_000 }),
    )
    .option('--strict', 'stop if any are still open then, instead of running the command')
    .addOption(timeoutOption('how long to wait for a backend to become healthy, or for a node to respond'))
    .option('--only <ids>', 'comma-separated backends to deploy and enable, even if they are out of service', (text) =>
      text.split(','),
    )
    .option(
      '--watch <time>',
      'how long the new release must serve before the last old server goes (default: 15s if the pool has traffic)',
      duration({ plausibleMinMs: 1_000 }),
    )
    .option('--require-healthy', 'exit with 1 if the release is deployed, but unproven');
  return withProbeOptions(command)
    .option('--check <command>', 'shell command that must succeed for each new server before it gets clients')
    .addOption(new Option('--status', 'instead of deploying, list the deployments of the pool').conflicts('forget'))
    .option('--forget', 'instead of deploying, end the problem of a failed deployment that you have repaired by hand')
    .action(runDeploy)
    .examples(
      'deploy api -- ./update.sh',
      'deploy api --parallel 3 --probe /cart -- ./update.sh',
      `deploy api -- sh -c 'ssh $FLOTILLA_BACKEND_HOST systemctl restart app'`,
    )
    .notes(
      `The command and that of --check get FLOTILLA_POOL, FLOTILLA_BACKEND, FLOTILLA_BACKEND_ADDRESS, FLOTILLA_BACKEND_HOST and FLOTILLA_BACKEND_PORT.`,
    );
}

async function runDeploy(
  target: string,
  args: string[],
  options: DeployOptions & { readonly status?: boolean; readonly forget?: boolean },
  command: Command,
): Promise<void> {
  const deploys = options.status !== true && options.forget !== true;
  if (deploys && args.length === 0) command.error("error: missing required argument 'command'");
  if (!deploys && args.length > 0) command.error('error: --status and --forget take no command');
  const context = apiContext(command);
  const pool = await findPool(context, target);
  await showAddresses(context);
  if (!deploys) return (options.status === true ? showStatus : forget)(context, pool);
  const hasOwnTimeout = command.getOptionValueSource('timeout') !== 'default';
  const only = options.only && (await Promise.all(options.only.map((name) => idIn(context, pool, name))));
  // Exit immediately, so that a pending request to an unresponsive node does not delay the caller.
  process.exit(
    await deploy(context, pool, args, { ...options, ...(only && { only }), hasOwnTimeout }).then(
      () => EXIT.clean,
      report,
    ),
  );
}

/** The name of a pool keeps its meaning. An app stands for a pool only if it sends all requests there, and owns it. */
async function findPool({ client }: ApiContext, target: string): Promise<string> {
  const app = await (target.includes('.') ? findApp : findAppIfAny)(client, target);
  if (app === undefined || app.pools.includes(target) || (await isPool(client, target))) return target;
  const { name, pools, routedPools } = app;
  const [pool, ...others] = routedPools;
  if (pool !== undefined && others.length === 0 && pools.includes(pool)) return pool;
  const hint = pool === undefined ? `see: ${FLOTILLA} get app ${name}` : `app ${name} uses ${routedPools.join(', ')}`;
  throw new CliError(EXIT.usage, `name the pool to deploy; ${hint}`);
}

async function isPool(client: ApiClient, name: string): Promise<boolean> {
  return (await client.get('GET /v1/topology')).pools.some((pool) => pool.name === name);
}

async function idIn({ client }: ApiContext, pool: string, backend: string): Promise<string> {
  return hasAddress(backend) ? (await findBackend(client, `${pool}/${backend}`)).slice(pool.length + 1) : backend;
}

async function deploy(
  context: ApiContext,
  name: string,
  own: readonly string[],
  options: DeployOptions,
): Promise<void> {
  const { client, format } = context;
  await client.get('GET /v1/pools/:name', { params: { name }, ...FAILOVER });
  const { items: members } = await client.get('GET /v1/members', FAILOVER);
  void addSpareServers(context, members);
  const locks = new Map<string, HeldLock>();
  let interruption: CliError | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (interruption !== undefined) process.exit(interruption.exitCode);
    interruption = new CliError(SIGNALLED + constants.signals[signal], `interrupted by ${signal}`);
    locks.get(name)?.signal(signal);
  };
  const lost = (pool: string): CliError => new CliError(EXIT.unavailable, `lost the lock of pool ${pool}`);
  const checkpoint = (): void => {
    if (interruption !== undefined) throw interruption;
    for (const [pool, { isLost }] of locks) if (isLost) throw lost(pool);
  };
  const lock = async (pools: readonly string[]): Promise<void> => {
    for (const pool of pools) {
      if (locks.has(pool)) continue;
      checkpoint();
      locks.set(pool, await lockPool(client, pool, pool === name));
      // Until there is something to clean up, a signal may end the process at once.
      if (locks.size === 1) for (const signal of FORWARDED_SIGNALS) process.on(signal, () => onSignal(signal));
    }
  };
  const open = (pools: readonly string[]) =>
    openLedger(client, { pool: name, pools, lock: (locks.get(name) as HeldLock).identity });
  const runCommand = async (env: NodeJS.ProcessEnv, onRun: () => void, args = own): Promise<number> => {
    // The output of the command must not mix with JSON or YAML.
    const watchdog = await startWatchdog(format === 'table' ? 'inherit' : process.stderr);
    checkpoint();
    const outcome = await (locks.get(name) as HeldLock).run(watchdog, { args, env, leavesBackground: true });
    if (outcome.type === 'failed') throw new CliError(EXIT.usage, `cannot run the command: ${outcome.reason}`);
    onRun();
    if (outcome.type === 'lost') throw lost(name);
    // A command that a signal has ended may exit with 0 although it is incomplete.
    if (interruption !== undefined) throw interruption;
    return outcome.code;
  };
  try {
    await Deployment.run({ client, format, pool: name, options, checkpoint, lock, runCommand, openLedger: open });
  } finally {
    await Promise.all([...locks.values()].filter(({ isLost }) => !isLost).map((held) => held.release()));
  }
}
