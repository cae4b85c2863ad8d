/** `flotilla deploy`: its options, lock and signals. The steps are in `deployment.ts`. */
import { constants } from 'node:os';
import type { Command } from 'commander';
import { EXIT } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { apiCommand, type ApiContext, apiContext, duration, wholeNumber } from '../../command-base/index.ts';
import { examples } from '../../invocation.ts';
import { FAILOVER } from '../../limits.ts';
import { report } from '../../report.ts';
import { timeoutOption } from './backend-state.ts';
import { lockPool } from './deploy-leases.ts';
import { Deployment, type DeployOptions } from './deployment.ts';
import { startWatchdog } from './held-lock.ts';
import { FORWARDED_SIGNALS, SIGNALLED } from './lock-job.ts';

const SPARE_SERVERS_MAX_COUNT = 5;

export function registerDeploy(program: Command): void {
  program.addCommand(
    apiCommand('deploy', 'Take each backend of a pool out of service in turn, and run a command for it')
      .argument('<pool>', 'name of the pool')
      .argument('<command...>', 'command that updates and restarts one backend, after --')
      .option('--min-in-service <count>', 'backends that must stay in service', wholeNumber, 1)
      .option(
        '--drain-timeout <time>',
        'how long to wait for open requests and connections (default: drainDeadlineMs of the pool, or 30s)',
        duration({ plausibleMinMs: 1_000 }),
      )
      .option('--strict', 'stop if any are still open then, instead of running the command')
      .addOption(timeoutOption('how long to wait for a backend to become healthy, or for a node to respond'))
      .option(
        '--only <ids>',
        'comma-separated backends to deploy and enable, even if they are out of service',
        (text) => text.split(','),
      )
      .action(async (pool: string, args: string[], options: DeployOptions, command: Command) => {
        // Exit immediately, so that a pending request to an unresponsive node does not delay the caller.
        process.exit(await deploy(apiContext(command), pool, args, options).then(() => EXIT.clean, report));
      })
      .addHelpText(
        'after',
        `${examples('deploy api -- ./update.sh', `deploy api -- sh -c 'ssh $FLOTILLA_BACKEND_HOST systemctl restart app'`)}
The command gets FLOTILLA_POOL, FLOTILLA_BACKEND, FLOTILLA_BACKEND_ADDRESS, FLOTILLA_BACKEND_HOST and FLOTILLA_BACKEND_PORT.
`,
      ),
  );
}

async function deploy(
  context: ApiContext,
  name: string,
  args: readonly string[],
  options: DeployOptions,
): Promise<void> {
  const { client, format } = context;
  const pool = await client.get('GET /v1/pools/:name', { params: { name }, ...FAILOVER });
  await addSpareServers(context);
  const lock = await lockPool(client, name);
  let interruption: CliError | undefined;
  for (const signal of FORWARDED_SIGNALS)
    process.on(signal, () => {
      if (interruption !== undefined) process.exit(interruption.exitCode);
      interruption = new CliError(SIGNALLED + constants.signals[signal], `interrupted by ${signal}`);
      lock.signal(signal);
    });
  const lost = new CliError(EXIT.unavailable, `lost the lock of pool ${name}`);
  const checkpoint = (): void => {
    if (interruption !== undefined) throw interruption;
    if (lock.isLost) throw lost;
  };
  const runCommand = async (env: NodeJS.ProcessEnv): Promise<number> => {
    // The output of the command must not mix with JSON or YAML.
    const watchdog = await startWatchdog(format === 'table' ? 'inherit' : process.stderr);
    checkpoint();
    const outcome = await lock.run(watchdog, { args, env, leavesBackground: true });
    checkpoint();
    if (outcome.type === 'lost') throw lost;
    if (outcome.type === 'failed') throw new CliError(EXIT.usage, `cannot run the command: ${outcome.reason}`);
    return outcome.code;
  };
  try {
    await new Deployment({ client, format, pool, options, checkpoint, runCommand }).run();
  } finally {
    if (!lock.isLost) await lock.release();
  }
}

/**
 * Lets the deployment outlive the node that it was started with. From this machine, an advertised address may lead
 * nowhere or to another cluster, so each is verified in the background.
 */
async function addSpareServers({ client, clientOf, servers }: ApiContext): Promise<void> {
  const { items } = await client.get('GET /v1/members', FAILOVER);
  const spares = items.filter(({ alive, witness }) => alive && !witness).slice(0, SPARE_SERVERS_MAX_COUNT);
  void Promise.allSettled(
    spares.map(async ({ api, incarnation }) => {
      const { node } = await clientOf(api).once('GET /v1/status');
      if (node.incarnation === incarnation) client.addServer(new URL(`${servers[0]?.protocol}//${api}`));
    }),
  );
}
