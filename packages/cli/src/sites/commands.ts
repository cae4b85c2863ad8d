/** `flotilla sites` with its subcommands `drain` and `undrain`. */
import { type Command, InvalidArgumentError } from 'commander';
import { EXIT } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import type { ApiClient } from '../client/index.ts';
import { apiCommand, durationOption, withSubcommands } from '../command-base/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { showDone, showStep } from '../output/index.ts';
import { follow } from './follow.ts';
import { sitesText } from './text.ts';

const DEADLINE_DEFAULT_MS = 300_000;
/** After this timeout, a drain or undrain request goes to the next server. Both requests are safe to repeat. */
const WRITE_TIMEOUT_MS = 15_000;
const NO_SITES = 'no locations are configured; they are defined in steering.dns.sites (docs/sites.md)';

interface WaitOptions {
  readonly wait: boolean;
  readonly deadline: number;
}

interface DrainOptions extends WaitOptions {
  readonly reason?: string;
  readonly force?: boolean;
  readonly below?: number;
}

export function sitesCommand(): Command {
  const sites = apiCommand('sites', 'Show the locations, which are clusters behind one DNS name, or evacuate one');
  return withSubcommands(sites, drainCommand(), undrainCommand())
    .run(async ({ client, format }) => {
      const status = await client.get('GET /v1/sites');
      showDone(format, status.site === null ? NO_SITES : sitesText(status), status);
    })
    .examples('sites', 'sites drain fra --reason "power work"', 'sites undrain fra');
}

async function requireSite(client: ApiClient, site: string): Promise<void> {
  const names = (await client.get('GET /v1/sites')).sites.map(({ name }) => name);
  if (names.length === 0) throw new CliError(EXIT.failure, NO_SITES);
  if (!names.includes(site))
    throw new CliError(EXIT.failure, `there is no location "${site}"; the locations are ${names.join(', ')}`);
}

const changeCommand = (name: string, description: string) =>
  apiCommand(name, description)
    .argument('<location>', 'name of the location; it need not be that of the queried cluster')
    .option('--no-wait', 'return as soon as the queried cluster has stored the change')
    .addOption(
      durationOption(
        '--deadline <time>',
        'time after which the command fails; the change stays in effect',
        DEADLINE_DEFAULT_MS,
      ),
    );

function parseRate(text: string): number {
  if (!/^\d+(\.\d+)?(\/s)?$/.test(text)) throw new InvalidArgumentError('must be a rate per second, such as 20 or 0.5');
  return Number.parseFloat(text);
}

function drainCommand(): Command {
  return changeCommand(
    'drain',
    'Take a location out of the DNS answers of all locations, and wait for its traffic to fall',
  )
    .option('--reason <text>', 'reason to show to other operators')
    .option('--force', 'drain even the last location that serves a name, and do not wait for unreachable locations')
    .option(
      '--below <rate>',
      'requests per second that may remain (default: 5 % of the rate before the drain, at least 1)',
      parseRate,
    )
    .run(async (context, site: string, options: DrainOptions) => {
      await requireSite(context.client, site);
      const { body } = await context.client.call('PUT /v1/sites/:name/drain', {
        params: { name: site },
        query: { force: options.force },
        body: { reason: options.reason },
        repeatAfterMs: WRITE_TIMEOUT_MS,
      });
      const started = body.changed ? `draining ${site}` : `the drain of ${site} has already started`;
      showStep(context.format, `${started}; to cancel: ${FLOTILLA} sites undrain ${site}`, body);
      if (options.wait) await follow(context, { ...options, site, isDrain: true }, options.deadline);
    })
    .examples('sites drain fra --reason "power work"', 'sites drain fra --below 20 --deadline 15m')
    .notes(`The command waits until all locations have confirmed, then for the TTL, then for the traffic to fall. It closes no
connections. If you interrupt it, the location stays drained, and you can repeat the command.`);
}

function undrainCommand(): Command {
  return changeCommand('undrain', 'End the drain of a location, and show which names it serves')
    .run(async (context, site: string, options: WaitOptions) => {
      await requireSite(context.client, site);
      const { body } = await context.client.call('DELETE /v1/sites/:name/drain', {
        params: { name: site },
        repeatAfterMs: WRITE_TIMEOUT_MS,
      });
      showStep(context.format, body.changed ? `ending the drain of ${site}` : `${site} has no drain to end`, body);
      if (options.wait) await follow(context, { site, isDrain: false }, options.deadline);
    })
    .examples('sites undrain fra');
}
