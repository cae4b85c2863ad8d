/** `flotilla failures`: recent failed requests, connections and attempts, on all nodes. */
import type { Command } from 'commander';
import type { ApiResponse } from '@flotilla/shared';
import { backendId } from '@flotilla/shared/yaml';
import { appOption, findApp, findAppIfAny, remarkIfAppName } from '../../apps/index.ts';
import { type ApiClient, LOCAL_READ, type Query } from '../../client/index.ts';
import {
  apiCommand,
  backendsAt,
  hasAddress,
  numberBetween,
  periodOf,
  type PeriodOptions,
  showAddresses,
} from '../../command-base/index.ts';
import { colors, describeRequest, localTime, remark, renderValue, show } from '../../output/index.ts';

/** The parameters of `GET /v1/failures`. */
type Filters = Exclude<Query, string>;
type Options = PeriodOptions & Filters & Partial<Record<'app' | 'host' | 'backend', string>>;

export function failuresCommand(): Command {
  return apiCommand('failures', 'Search recent failed requests and connections, on all nodes')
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
    .run(async (context, requestId: string | undefined, options: Options) => {
      const { client, format } = context;
      const { client: address, host, path, pool, status, limit } = options;
      const backend = options.backend && (await idOf(client, options.backend));
      const app = options.app === undefined ? undefined : (await findApp(client, options.app, LOCAL_READ)).name;
      const { since, until } = periodOf(options);
      const query = { requestId, client: address, host, path, pool, status, limit, backend, app, since, until };
      const found = await search(client, query);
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
    .examples(
      'failures',
      'failures --app shop',
      'failures 3f9a1c0b7d2e4a6800000a1c',
      'failures --pool api --status 502',
      'failures --since 22:00 --until 22:30',
    );
}

/** The failures of a backend outlast its removal. */
async function idOf(client: ApiClient, backend: string): Promise<string> {
  if (!hasAddress(backend)) return backend;
  return (await backendsAt(client, backend, LOCAL_READ))[0]?.id ?? backendId(backend);
}

/** A request id that finds nothing may be the name or host of an app. */
async function search(client: ApiClient, query: Filters): Promise<ApiResponse<'GET /v1/failures'>> {
  const { requestId, app } = query;
  const found = await client.get('GET /v1/failures', { query });
  const { items, connections = [], retried = [] } = found;
  if (requestId === undefined || app !== undefined || items.length + connections.length + retried.length > 0)
    return found;
  const named = await findAppIfAny(client, String(requestId));
  return named === undefined ? found : search(client, { ...query, requestId: undefined, app: named.name });
}
