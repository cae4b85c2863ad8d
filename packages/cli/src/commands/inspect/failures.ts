/** `flotilla failures`: recent failed requests, connections and attempts, on all nodes. */
import type { Command } from 'commander';
import { type ApiResponse, EXIT } from '@flotilla/shared';
import { backendId } from '@flotilla/shared/yaml';
import { appOption, findApp, findAppIfAny, remarkIfAppName } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, ApiError, hasErrorCode, LOCAL_READ } from '../../client/index.ts';
import {
  apiCommand,
  apiContext,
  backendsAt,
  hasAddress,
  numberBetween,
  periodOf,
  type PeriodOptions,
  showAddresses,
} from '../../command-base/index.ts';
import { examples } from '../../invocation.ts';
import { colors, describeRequest, localTime, remark, renderValue, show } from '../../output/index.ts';

const FILTERS = ['client', 'host', 'path', 'pool', 'status', 'limit'] as const;

interface Options extends PeriodOptions {
  readonly app?: string;
  readonly host?: string;
  readonly backend?: string;
  readonly [filter: string]: unknown;
}

export function registerFailures(program: Command): void {
  program.addCommand(
    apiCommand('failures', 'Search recent failed requests and connections, on all nodes')
      .argument('[request-id]', 'X-Request-Id of the request or its response; or an app')
      .addOption(appOption('filter by app'))
      .option('--client <address>', 'filter by client IP address')
      .option('--host <host>', 'filter by Host header')
      .option('--path <prefix>', 'filter by path prefix')
      .option('--pool <name>', 'filter by pool')
      .option('--backend <id>', 'filter by backend (id or address)')
      .option('--status <code>', 'filter by status code', numberBetween(500, 999))
      .option('--since <time>', 'show only failures since this time, e.g. 10m, 22:00 or 2026-01-31T09:00Z')
      .option('--until <time>', 'show only failures before this time')
      .option('--limit <n>', 'maximum number of results of each kind (default: 100)', numberBetween(1, 1_000))
      .action(async (requestId: string | undefined, options: Options, command: Command) => {
        const context = apiContext(command);
        const { client, format } = context;
        const query = new URLSearchParams(requestId === undefined ? {} : { requestId });
        for (const name of FILTERS) if (options[name] !== undefined) query.set(name, String(options[name]));
        if (options.backend !== undefined) query.set('backend', await idOf(client, options.backend));
        if (options.app !== undefined) query.set('apps', (await findApp(client, options.app, LOCAL_READ)).name);
        const { since, until } = periodOf(options);
        if (since !== undefined) query.set('since', since);
        if (until !== undefined) query.set('until', until);
        const found = await search(client, query).catch(explainRefusal);
        if (since !== undefined && since < found.since)
          remark(colors.yellow(`failures before ${localTime(found.since)} may no longer be stored`));
        for (const { id, error } of found.nodes)
          if (error !== null) remark(colors.yellow(`${id} was not searched: ${error}`));
        if (format !== 'table') return show(renderValue(format, found));
        const { items, connections = [], retried = [] } = found;
        await showAddresses(context);
        // What clients saw comes last, so that it stays on the screen.
        const lists = [retried, connections, items].filter((list) => list.length > 0);
        if (options.host !== undefined) await remarkIfAppName(client, options.host);
        if (lists.length === 0) return remark('none found; each node keeps its last 10,000 failures until it restarts');
        return show(lists.map((list) => list.toReversed().map(describeRequest).join('\n')).join('\n\n'));
      })
      .addHelpText(
        'after',
        examples(
          'failures',
          'failures --app shop',
          'failures 3f9a1c0b7d2e4a6800000a1c',
          'failures --pool api --status 502',
          'failures --since 22:00 --until 22:30',
        ),
      ),
  );
}

/** The failures of a backend outlast its removal. */
async function idOf(client: ApiClient, backend: string): Promise<string> {
  if (!hasAddress(backend)) return backend;
  return (await backendsAt(client, backend, LOCAL_READ))[0]?.id ?? backendId(backend);
}

/** A request id that finds nothing may be the name or host of an app. */
async function search(client: ApiClient, query: URLSearchParams): Promise<ApiResponse<'GET /v1/failures'>> {
  const read = () => client.get('GET /v1/failures', { query: query.toString() });
  const found = await read().catch((error: unknown) => {
    // The API limits a token for apps to those apps, and lets it choose no others.
    if (!(hasErrorCode(error, 403) && query.has('apps'))) throw error;
    query.delete('apps');
    remark('this token searches all its apps at once; to narrow the search, add --host');
    return read();
  });
  const { items, connections = [], retried = [] } = found;
  const requestId = query.get('requestId');
  if (requestId === null || query.has('apps') || items.length + connections.length + retried.length > 0) return found;
  const app = await findAppIfAny(client, requestId);
  if (app === undefined) return found;
  query.delete('requestId');
  query.set('apps', app.name);
  return search(client, query);
}

function explainRefusal(error: unknown): never {
  if (error instanceof ApiError && error.status === 400 && /\b(since|until)\b/.test(error.message))
    throw new CliError(EXIT.failure, "this node's version cannot filter by time. Use an upgraded node with --server");
  throw error;
}
