/** `flotilla providers`: shows the providers and what was rejected, and removes the resources of one that is gone. */
import type { Command } from 'commander';
import { EXIT, type ProviderStatus } from '@flotilla/shared';
import { CliCommand } from '../../cli-command.ts';
import { CliError } from '../../cli-error.ts';
import { LOCAL_READ } from '../../client/index.ts';
import { apiCommand, apiContext, confirm } from '../../command-base/index.ts';
import { type Column, renderList, show, showDone } from '../../output/index.ts';
import { checkNames } from '../configuration/config.ts';

const COLUMNS: readonly Column<ProviderStatus>[] = [
  { title: 'provider', get: ({ name }) => name },
  { title: 'node', get: ({ node }) => node, isOptional: true },
  { title: 'state', get: ({ state }) => state },
  { title: 'since', get: ({ since }) => new Date(since).toISOString() },
  { title: 'resources', get: ({ resources }) => countsText(resources) },
  { title: 'rejected', get: ({ rejectedCount }) => String(rejectedCount) },
  { title: 'error', get: ({ error }) => error || null, isOptional: true },
];

const REJECTED_COLUMNS: readonly Column<ProviderStatus['rejected'][number] & Pick<ProviderStatus, 'node'>>[] = [
  { title: 'rejected object', get: ({ object }) => object },
  { title: 'node', get: ({ node }) => node, isOptional: true },
  { title: 'kind', get: ({ kind }) => kind, isOptional: true },
  { title: 'reason', get: ({ reason }) => reason },
];

const NO_PROVIDERS = `No provider has reported, so Docker labels and Kubernetes objects have no effect.
Start the nodes with --docker-socket or --kubeconfig. For Compose, see "Labels" in docs/compose.md.`;

function countsText(counts: ProviderStatus['resources']): string {
  const texts = Object.entries(counts).map(([kind, count]) => `${kind}: ${count}`);
  return texts.toSorted().join(', ') || 'none';
}

export function providersCommand(): Command {
  return new CliCommand('providers', 'Show what Kubernetes and Docker have added, and what was rejected')
    .addCommand(listCommand(), { isDefault: true })
    .addCommand(removeCommand())
    .examples('providers', 'providers remove kubernetes');
}

function listCommand(): Command {
  return apiCommand('list', 'Show the providers and their rejected resources (the default)')
    .option('--local', 'show the local state of the queried node, without asking the leader')
    .run(async ({ client, format }, options: { local?: boolean }) => {
      const value = await client.get('GET /v1/providers', { query: options.local ? LOCAL_READ : {} });
      if (format === 'table' && value.items.length === 0) return show(NO_PROVIDERS);
      const table = renderList(format, { value, rows: value.items, columns: COLUMNS });
      const rows = value.items.flatMap(({ node, rejected }) => rejected.map((item) => ({ ...item, node })));
      if (format !== 'table' || rows.length === 0) return show(table);
      show(`${table.trimEnd()}\n\n${renderList(format, { value, rows, columns: REJECTED_COLUMNS })}`);
    })
    .examples('providers list', 'providers list --output json');
}

function removeCommand(): Command {
  return apiCommand('remove', 'Remove all resources of a provider that is gone for good')
    .argument('<name>', 'name of the provider')
    .option('--node <id>', 'the node, for a provider that runs on each node')
    .option('--force', 'remove them even if the provider last reported that it is running')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, options: { node?: string; force?: boolean; yes?: boolean }, command: Command) => {
      const { node, force = false, yes = false } = options;
      checkNames([name]);
      const { client, format } = apiContext(command);
      const provider = `provider ${name}${node === undefined ? '' : ` on ${node}`}`;
      if (!yes) await confirm(`Stop serving everything from ${provider}? A rollback cannot undo this.`);
      const { body } = await client.call('DELETE /v1/providers/:name', { params: { name }, query: { force, node } });
      if (!body.found)
        throw new CliError(EXIT.failure, `there is no ${provider}; "flotilla providers" lists the names and nodes`);
      showDone(format, `${provider} removed, with ${body.removed} resource${body.removed === 1 ? '' : 's'}`, body);
    })
    .examples('providers remove kubernetes', 'providers remove docker --node n2 --yes');
}
