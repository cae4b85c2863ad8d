/** Commands that operate a running cluster: `drain`, `undrain`, `maintenance`, `transfer` and `backup`. */
import type { Command } from 'commander';
import { type Config, type DrainStatus, errorText, EXIT, oneLine } from '@flotilla/shared';
import { appOption, loadOperateApp } from '../../apps/index.ts';
import { attempting, CliError } from '../../cli-error.ts';
import { type ApiClient, hasErrorCode, mayStop, stopText } from '../../client/index.ts';
import { apiCommand, apiContext, duration, hasAddress, readWithLocalFallback } from '../../command-base/index.ts';
import { replaceUserFile, SECRET_MODE } from '../../files.ts';
import { FLOTILLA } from '../../invocation.ts';
import { DRAIN_POLL_MS } from '../../limits.ts';
import {
  colors,
  jsonText,
  type OutputFormat,
  remark,
  renderValue,
  show,
  showDone,
  showStep,
  writeOut,
} from '../../output/index.ts';
import { poll } from '../../wait.ts';
import { changeBackend, timeoutOption, type WaitOptions } from './backend-state.ts';

/** Parses a drain duration. The API accepts up to one day. */
export const drainMs = duration({ maxMs: 86_400_000, plausibleMinMs: 1_000 });

const isBackend = (target: string): boolean => target.includes('/') || hasAddress(target);

const backendOfAppOption = () => appOption('find the backend, by its id or address, among those of this app');

export function drainCommand(): Command {
  return apiCommand('drain', 'Take a node or a backend out of service gracefully')
    .argument('<target>', 'node (n1) or backend (api/b1 or 10.0.0.11:8082)')
    .addOption(backendOfAppOption())
    .option(
      '--propagation <time>',
      'time for upstream load balancers or DNS to react (nodes only; default: drainPropagationMs)',
      drainMs,
    )
    .option(
      '--deadline <time>',
      'time after which remaining connections are closed (nodes only; default: 30s)',
      drainMs,
    )
    .option('--reason <text>', 'reason to show to other operators (nodes only)')
    .option('--force', 'drain even if that leaves no ready node, no quorum or no BGP route (nodes only)')
    .option('--wait', 'show progress until the node is drained, or no node has work open at the backend')
    .addOption(timeoutOption('how long --wait may take (backends only)'))
    .option('--then-stop', 'wait until the node is drained, then stop it (nodes only)')
    .action(async (target: string, options: DrainOptions, command: Command) => {
      if (isBackend(target) || options.app !== undefined) {
        if (options.deadline !== undefined)
          remark(colors.yellow('--deadline is for nodes; for backends, set drainDeadlineMs of the pool'));
        if (options.thenStop) remark(colors.yellow(`--then-stop is for nodes; ${target} keeps running`));
        return changeBackend(apiContext(command), target, 'draining', options);
      }
      if (command.getOptionValueSource('timeout') === 'cli')
        throw new CliError(EXIT.usage, '--timeout is for backends; for nodes, use --deadline');
      const { client, format } = apiContext(command);
      const params = { id: target };
      const body = { propagationMs: options.propagation, deadlineMs: options.deadline, reason: options.reason };
      const started = await client.call('PUT /v1/members/:id/drain', { params, query: { force: options.force }, body });
      showStep(format, `draining ${target}; to cancel: ${FLOTILLA} undrain ${target}`, started.body);
      if (options.wait || options.thenStop) await followDrain(client, target, format);
      if (options.thenStop !== true) return;
      // Another node may have failed during the drain, and the cluster does not check a repeated drain at all.
      const decision = options.force === true ? null : await mayStop(client, target, 0);
      if (decision?.mayStop === false)
        throw new CliError(
          EXIT.failure,
          `${stopText(target, decision)}\nIt keeps running and stays drained. Repeat this command later or with --force, or run: ${FLOTILLA} undrain ${target}`,
        );
      const stop = await client.call('POST /v1/members/:id/stop', { params });
      const sentence = `${target} is stopping. It remains a member. After you start it again, run: ${FLOTILLA} undrain ${target}`;
      showStep(format, sentence, stop.body);
    })
    .examples(
      'drain n2 --wait --reason "kernel update"',
      'drain n2 --then-stop',
      'drain api/b1',
      'drain --app shop 10.0.0.11:8082',
    );
}

/** Prints the drain phase and the number of remaining connections until the node is drained. */
async function followDrain(client: ApiClient, id: string, format: OutputFormat): Promise<void> {
  let shown = '';
  const read = async (): Promise<DrainStatus> => {
    const drain = await client.get('GET /v1/members/:id/drain', { params: { id } });
    const line = progressText(drain);
    if (line !== shown) showStep(format, line, drain);
    shown = line;
    return drain;
  };
  await poll(read, { until: ({ phase }) => phase === 'drained', everyMs: DRAIN_POLL_MS });
}

function progressText({ phase, connections, waitsFor, addresses }: DrainStatus): string {
  const layers: Readonly<Record<string, string>> = {
    addresses: `waiting for other nodes to take over ${addresses.join(', ')}`,
    routers: 'waiting for routers to use other nodes',
    resolvers: 'waiting for cached DNS answers to expire',
    balancers: 'waiting for upstream load balancers to notice',
  };
  const left = connections === null ? undefined : `${connections} connections left`;
  const text = layers[waitsFor ?? ''] ?? left;
  return text === undefined ? phase : `${phase}: ${text}`;
}

interface DrainOptions extends WaitOptions {
  readonly thenStop?: boolean;
  readonly propagation?: number;
  readonly deadline?: number;
  readonly reason?: string;
  readonly force?: boolean;
}

export function undrainCommand(): Command {
  return apiCommand('undrain', 'Return a node or a backend to service')
    .argument('<target>', 'node (n1) or backend (api/b1 or 10.0.0.11:8082)')
    .addOption(backendOfAppOption())
    .option('--wait', 'wait until all nodes use the backend (backends only)')
    .addOption(timeoutOption('how long --wait may take'))
    .action(async (target: string, options: WaitOptions, command: Command) => {
      if (isBackend(target) || options.app !== undefined)
        return changeBackend(apiContext(command), target, 'enabled', options);
      if (options.wait) throw new CliError(EXIT.usage, '--wait is for backends, such as api/b1');
      const { client, format } = apiContext(command);
      const result = await endDrain(client, target);
      if (result === null) showDone(format, `${target} has no drain to end`, { changed: false });
      else showDone(format, `${target} is no longer drained`, result.body);
    })
    .examples('undrain n2', 'undrain api/b1 --wait');
}

/**
 * Ends the drain of a node, or returns null if it has none. The API responds with NOT_FOUND both for a node without a
 * drain and for an unknown name, so the list of members must tell the two apart.
 */
async function endDrain(client: ApiClient, id: string): Promise<{ readonly body: object } | null> {
  try {
    return await client.call('DELETE /v1/members/:id/drain', { params: { id } });
  } catch (error) {
    if (!hasErrorCode(error, 'NOT_FOUND')) throw error;
    const { items } = await client.get('GET /v1/members');
    if (!items.some((member) => member.id === id)) throw error;
    return null;
  }
}

export function maintenanceCommand(): Command {
  return apiCommand('maintenance', 'Stop all requests to a backend or an app, including those of sticky sessions')
    .argument('[target]', 'backend (api/b1 or 10.0.0.11:8082) or host of an app')
    .addOption(appOption('respond to all requests of this app with 503 and a page').conflicts(['wait', 'timeout']))
    .option('--end', 'return the backend or the app to service')
    .option('--wait', 'wait until no node has work open at the backend, or with --end, until all use it')
    .addOption(timeoutOption('how long --wait may take'))
    .action(async (target: string | undefined, options: WaitOptions & { end?: boolean }, command: Command) => {
      const { app, end } = options;
      const name = app ?? target;
      if (name === undefined || (app !== undefined && target !== undefined))
        throw new CliError(EXIT.usage, 'name either a backend as POOL/BACKEND, or an app');
      if (app === undefined && isBackend(name))
        return changeBackend(apiContext(command), name, end === true ? 'enabled' : 'maintenance', options);
      // A pool or a node can have the name of an app, and a forgotten `/b1` must not close a site.
      if (app === undefined && !name.includes('.'))
        throw new CliError(EXIT.usage, `name a backend as POOL/BACKEND, or an app with --app ${oneLine(name)}`);
      if (options.wait) throw new CliError(EXIT.usage, '--wait is for backends, which are named as POOL/BACKEND');
      return (await loadOperateApp()).setAppMaintenance(apiContext(command), name, end !== true);
    })
    .examples(
      'maintenance api/b1 --wait',
      'maintenance api/b1 --end',
      'maintenance --app shop',
      'drain api/b1   # keeps its sessions',
    );
}

export function transferCommand(): Command {
  return apiCommand('transfer', 'Transfer leadership to another node')
    .argument('[node]', 'new leader (default: the most up-to-date node)')
    .run(async ({ client, format }, node: string | undefined) => {
      const { body: leader } = await client.call('POST /v1/leader/transfer', { body: { to: node } });
      showDone(format, `${leader.id} is the leader (${leader.api})`, leader);
    })
    .examples('transfer', 'transfer n3');
}

function omittedText({
  keysLeftOut,
  config,
}: {
  readonly keysLeftOut: number;
  readonly config: Partial<Config>;
}): string {
  const secretsCount = config.secrets?.length ?? 0;
  const counted = (count: number, noun: string) =>
    count === 0 ? [] : count === 1 ? `the ${noun}` : `the ${count} ${noun}s`;
  return [counted(keysLeftOut - secretsCount, 'private key'), counted(secretsCount, 'secret')].flat().join(' and ');
}

export function backupCommand(): Command {
  return apiCommand(
    'backup',
    'Save the state of the cluster: configuration, history, sessions, backend health, audit trail',
  )
    .argument('<file>', 'file to write, or - for standard output')
    .option('--secrets', 'include private keys and secrets; keep the file secret')
    .option('--local', 'save the state of the queried node, without asking the leader')
    .run(async ({ client, format }, file: string, options: { secrets?: boolean; local?: boolean }) => {
      const body = await readWithLocalFallback(
        (call) => client.call('GET /v1/backup', call),
        { secrets: options.secrets },
        options.local === true,
      );
      const text = `${jsonText(body)}\n`;
      if (file === '-') {
        process.stdout.once('error', (error) => {
          remark(`flotilla: cannot write the backup: ${errorText(error)}`);
          process.exitCode = EXIT.disk;
        });
        return writeOut(text);
      }
      attempting(EXIT.disk, 'cannot write the backup', () => replaceUserFile(file, text, SECRET_MODE));
      if (format !== 'table')
        show(renderValue(format, { file, revision: body.revision, keysLeftOut: body.keysLeftOut }));
      if (body.keysLeftOut === 0) return remark(`saved to ${file}; to restore it: ${FLOTILLA} restore ${file}`);
      const keys = omittedText(body);
      const remedy = `for a restorable backup, run: ${FLOTILLA} backup ${file} --secrets`;
      return remark(colors.yellow(`saved to ${file} without ${keys}, so it cannot be restored; ${remedy}`));
    })
    .examples('backup flotilla-backup.json', 'backup --secrets - | gpg -c > backup.gpg');
}
